import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.Logger;

/** Logs each line of the input by log4j2. MODE.xml beside it configures that. */
class Write {
    public static void main(String[] args) throws Exception {
        System.setProperty("log4j2.configurationFile", System.getenv("PROGRAM") + "/" + System.getenv("MODE") + ".xml");
        Logger log = LogManager.getLogger("app");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) log.info(line);
        LogManager.shutdown();
    }
}
