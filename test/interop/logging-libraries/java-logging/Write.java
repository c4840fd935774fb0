import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.logging.FileHandler;
import java.util.logging.Formatter;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Logs each line of the input by java.util.logging. MODE: the name of the files, with or without %g. */
class Write {
    public static void main(String[] args) throws Exception {
        String files = System.getenv("LOGS") + "/" + System.getenv("MODE");
        int bytes = Integer.parseInt(System.getenv("BYTES"));
        int keep = Integer.parseInt(System.getenv("KEEP"));
        FileHandler handler = new FileHandler(files, bytes, keep);
        handler.setFormatter(new Formatter() {
            @Override
            public String format(LogRecord record) {
                return record.getMessage() + "\n";
            }
        });
        Logger log = Logger.getLogger("app");
        log.setUseParentHandlers(false);
        log.addHandler(handler);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) log.log(Level.INFO, line);
        handler.close();
    }
}
