import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;

/** Runs the statements of a file in a Flink within this process, and prints the rows of the last one. */
public class RunSql {
  public static void main(String[] args) throws Exception {
    var settings = new Configuration();
    settings.setString("parallelism.default", "1");
    for (var name : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host"}) {
      settings.setString(name, "127.0.0.1");
    }
    var flink = TableEnvironment.create(settings);
    TableResult result = null;
    for (var statement : Files.readString(Path.of(args[0])).strip().split(";")) result = flink.executeSql(statement);
    result.collect().forEachRemaining(row -> System.out.println(row.getField("pos") + " " + row.getField("line")));
  }
}
