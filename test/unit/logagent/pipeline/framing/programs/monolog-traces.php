<?php
// Logs by Monolog, as Laravel does. Behind each record stands a line with the record separator. The folder with its classes is the argument.
spl_autoload_register(function (string $class) use ($argv): void {
    require $argv[1] . '/' . str_replace('\\', '/', $class) . '.php';
});
use Monolog\{Formatter\LineFormatter, Handler\StreamHandler, Logger};

function fail(string $text): never { throw new RuntimeException($text); }
function chained(string $text): never {
    try {
        fail($text);
    } catch (RuntimeException $error) {
        throw new LogicException('behind it', 0, $error);
    }
}
$handler = new StreamHandler('php://stdout');
$handler->setFormatter(new LineFormatter(null, 'Y-m-d H:i:s', true, true, true));
$log = new Logger('production', [$handler]);
foreach (['fail', 'chained'] as $trouble) {
    foreach (['no connection', "select 1\n  from t\n\nwhere a"] as $text) {
        try {
            $trouble($text);
        } catch (Exception $error) {
            $log->error($error->getMessage(), ['exception' => $error]);
            echo "\x1e\n";
        }
    }
}
