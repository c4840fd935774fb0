import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs each line of the input by logback. MODE.xml beside it configures that. */
class Write {
    public static void main(String[] args) throws Exception {
        System.setProperty("logback.configurationFile", System.getenv("PROGRAM") + "/" + System.getenv("MODE") + ".xml");
        Logger log = LoggerFactory.getLogger("app");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) log.info(line);
    }
}
