import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads every partition of a topic without joining a group, and commits asynchronously after each batch. */
public class App {
  private static volatile boolean running = true;

  public static void main(String[] args) {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
        "group.id", "billing",
        "enable.auto.commit", false,
        "auto.offset.reset", "earliest");
    var closed = new CountDownLatch(1);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      running = false;
      try {
        closed.await();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }));

    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      List<TopicPartition> partitions = consumer.partitionsFor("orders").stream()
          .map(info -> new TopicPartition(info.topic(), info.partition()))
          .toList();
      if (partitions.isEmpty()) throw new IllegalStateException("The topic orders has no partitions");
      consumer.assign(partitions);
      while (running) {
        var records = consumer.poll(Duration.ofMillis(500));
        if (records.isEmpty()) continue;
        for (var record : records) System.out.println("handled " + record.value());
        consumer.commitAsync((offsets, error) -> {
          if (error != null) System.err.println("Commit failed; the next one will include its offsets: " + error);
        });
      }
    } finally {
      closed.countDown();
    }
  }
}
