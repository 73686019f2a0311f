import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The share consumer of workers.ts, with Kafka's Java client. Arguments: BOOTSTRAP GROUP */
public class ShareWorker {
  public static void main(String[] args) throws Exception {
    Map<String, Object> config =
        Map.of("bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit");
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(args[1]));
      while (System.in.available() == 0) {
        var partitionsOfFinished = new HashMap<String, Integer>();
        var records = consumer.poll(Duration.ofMillis(100));
        if (records.isEmpty()) continue;
        for (var record : records) {
          String id = record.partition() + "@" + record.offset();
          System.out.println("got " + id + " " + record.deliveryCount().orElseThrow());
          var type = typeOf(record);
          consumer.acknowledge(record, type);
          if (type != AcknowledgeType.RELEASE) partitionsOfFinished.put(id, record.partition());
        }
        consumer.commitSync().forEach((partition, error) -> {
          if (error.isPresent()) System.out.println("error " + error.get().getClass().getSimpleName());
          else partitionsOfFinished.forEach((id, index) -> {
            if (index == partition.partition()) System.out.println("done " + id);
          });
        });
      }
    }
  }

  static AcknowledgeType typeOf(ConsumerRecord<String, String> record) {
    return switch (record.value()) {
      case "reject" -> AcknowledgeType.REJECT;
      case "release" -> AcknowledgeType.RELEASE;
      case "release-once" -> record.deliveryCount().orElseThrow() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
      default -> AcknowledgeType.ACCEPT;
    };
  }
}
