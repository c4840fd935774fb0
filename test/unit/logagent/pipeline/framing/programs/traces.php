<?php
// Logs what goes wrong in the ways that PHP has. Behind each record stands a line with the record separator.
ini_set('log_errors', '1');
ini_set('display_errors', '0');
if (PHP_SAPI !== 'cli' || ini_get('error_log') !== '') ini_set('error_log', '/dev/stdout');
const LINES = "no connection\nof two lines\n\nselect 1";

function finish(): void { echo "\x1e\n"; }
function fail(string $message): void { throw new RuntimeException($message); }
function wrap(): void {
  try { fail(LINES); } catch (Exception $error) { throw new LogicException("behind it\nof two lines", 0, $error); }
}
$troubles = [fn() => fail('no connection'), fn() => fail(LINES), fn() => wrap(), fn() => intdiv(1, 0), fn() => strlen([])];
if (isset($argv[1])) $troubles[$argv[1]]();
foreach ($troubles as $trouble) {
  try {
    $trouble();
  } catch (Throwable $error) {
    error_log($error); finish();
    error_log("request failed: $error"); finish();
    error_log("request failed\n" . $error->getTraceAsString()); finish();
    // As Laravel's logs have it.
    echo '[2030-01-02 03:04:05] production.ERROR: request failed {"exception":"[object] (', get_class($error), '(code: 0): ',
      $error->getMessage(), ' at ', $error->getFile(), ':', $error->getLine(), ")\n[stacktrace]\n", $error->getTraceAsString(), "\n\"} \n"; finish();
  }
}
trigger_error("a warning\nof two lines", E_USER_WARNING); finish();
foreach (array_keys($troubles) as $each) {
  passthru(PHP_BINARY . ' ' . escapeshellarg(__FILE__) . " $each"); finish();
}
echo "\x1d\n";
foreach (array_keys($troubles) as $each) {
  passthru(PHP_BINARY . ' -d error_log= ' . escapeshellarg(__FILE__) . " $each 2>&1"); finish();
}
