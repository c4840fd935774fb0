import org.apache.kafka.common.protocol.Errors;

/** Prints the code and the name of each error that Kafka's client library knows. */
public class ListErrors {
  public static void main(String[] args) {
    for (Errors error : Errors.values()) System.out.println(error.code() + " " + error.name());
  }
}
