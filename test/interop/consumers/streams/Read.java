import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.Record;

/** Prints `pos` and the value of each record, by Kafka Streams. */
public class Read {
  public static void main(String[] args) {
    var builder = new StreamsBuilder();
    builder.stream("app", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray())).process(() -> new Printer());
    var settings = Map.of("bootstrap.servers", "localhost:9092", "application.id", "my-reader");
    new KafkaStreams(builder.build(), new StreamsConfig(settings)).start();
  }

  static class Printer implements Processor<byte[], byte[], Void, Void> {
    @Override
    public void process(Record<byte[], byte[]> record) {
      System.out.print(new String(record.headers().lastHeader("pos").value()) + " ");
      System.out.writeBytes(record.value());
      System.out.println();
    }
  }
}
