import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Kafka's Java consumer for the given broker. It reads one command per line, and ends each response with an empty line.
 *
 * <pre>
 * committed TOPIC   the records that are new for read_committed: partition, header path and value, with tabs between them
 * all TOPIC         how many records are new for read_uncommitted
 * open TOPIC        how many partitions have a transaction that has not ended
 * outcomes          the transactions that have ended since the last call: "commit" or "abort", a tab, and the transactional id
 * version NUMBER    lowers the cluster's feature transaction.version
 * </pre>
 */
public class ReadCommitted {
  /** Values of TransactionStatus in Kafka's TransactionLogValue.json. */
  static final Map<Byte, String> OUTCOMES = Map.of((byte) 4, "commit", (byte) 5, "abort");
  /** The status follows the version, the producer's id, its epoch and the timeout. */
  static final int STATUS_AT = 2 + 8 + 2 + 4;
  /** The transactional id follows the key's version and its own length. */
  static final int ID_AT = 2 + 2;
  static final PrintStream out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16), false, ISO_8859_1);

  public static void main(String[] args) throws Exception {
    var committed = new Reader(args[0], "read_committed");
    var all = new Reader(args[0], "read_uncommitted");
    var commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      String[] words = line.split(" ");
      switch (words[0]) {
        case "committed" -> committed.read(words[1], ReadCommitted::printLine);
        case "all" -> out.println(all.read(words[1], record -> {}));
        case "open" -> {
          var stable = committed.ends(words[1]).entrySet();
          out.println(all.ends(words[1]).entrySet().stream().filter(end -> !stable.contains(end)).count());
        }
        case "outcomes" -> all.read("__transaction_state", ReadCommitted::printOutcome);
        case "version" -> lowerVersion(args[0], Short.parseShort(words[1]));
        default -> throw new IllegalArgumentException(line);
      }
      out.println();
      out.flush();
    }
  }

  static void printLine(ConsumerRecord<byte[], byte[]> record) {
    String path = new String(record.headers().lastHeader("path").value(), ISO_8859_1);
    out.println(record.partition() + "\t" + path + "\t" + new String(record.value(), ISO_8859_1));
  }

  static void printOutcome(ConsumerRecord<byte[], byte[]> record) {
    String outcome = record.value() == null ? null : OUTCOMES.get(record.value()[STATUS_AT]);
    int length = ByteBuffer.wrap(record.key()).getShort(2);
    if (outcome != null) out.println(outcome + "\t" + new String(record.key(), ID_AT, length, ISO_8859_1));
  }

  static void lowerVersion(String broker, short version) throws Exception {
    try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", broker))) {
      var update = new FeatureUpdate(version, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE);
      admin.updateFeatures(Map.of("transaction.version", update), new UpdateFeaturesOptions()).all().get();
    }
  }

  /** Resumes each partition where the last read stopped. */
  static class Reader {
    final KafkaConsumer<byte[], byte[]> consumer;
    final Map<TopicPartition, Long> next = new HashMap<>();

    Reader(String broker, String isolation) {
      Map<String, Object> settings = Map.of(
          "bootstrap.servers", broker,
          "isolation.level", isolation,
          "auto.offset.reset", "none",
          "allow.auto.create.topics", false,
          "fetch.max.wait.ms", 10,
          "max.poll.records", 100_000,
          "default.api.timeout.ms", 180_000);
      consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    Map<TopicPartition, Long> ends(String topic) {
      var partitions = consumer.partitionsFor(topic).stream().map(one -> new TopicPartition(topic, one.partition()));
      return consumer.endOffsets(partitions.toList());
    }

    /** Reads at least up to the current end offsets, and returns the number of records. */
    long read(String topic, Consumer<ConsumerRecord<byte[], byte[]>> onRecord) {
      long count = 0;
      for (var end : ends(topic).entrySet()) {
        var partition = end.getKey();
        long from = next.getOrDefault(partition, 0L);
        if (from >= end.getValue()) continue;
        consumer.assign(List.of(partition));
        consumer.seek(partition, from);
        while (consumer.position(partition) < end.getValue()) {
          var records = consumer.poll(Duration.ofMillis(20));
          records.forEach(onRecord);
          count += records.count();
        }
        next.put(partition, consumer.position(partition));
      }
      return count;
    }
  }
}
