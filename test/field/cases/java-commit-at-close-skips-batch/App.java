import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Commits after each record, and once more when the shutdown hook wakes up the consumer. */
public class App {
  private static final boolean FIXED = "fixed".equals(System.getenv("VARIANT"));
  private static final long WORK_MS = 20;

  public static void main(String[] args) throws InterruptedException {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
        "group.id", "billing",
        "enable.auto.commit", false,
        "auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    var closed = new CountDownLatch(1);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      consumer.wakeup();
      try {
        closed.await();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }));

    try (consumer) {
      consumer.subscribe(List.of("orders"));
      consume(consumer);
    } finally {
      closed.countDown();
    }
  }

  private static void consume(KafkaConsumer<String, String> consumer) throws InterruptedException {
    boolean inBatch = false;
    try {
      while (true) {
        var records = consumer.poll(Duration.ofMillis(100));
        inBatch = true;
        for (var record : records) {
          Thread.sleep(WORK_MS);
          System.out.println("handled " + record.value());
          commit(consumer, record);
        }
        inBatch = false;
      }
    } catch (WakeupException e) {
      if (FIXED && inBatch) return;
      consumer.commitSync();
    }
  }

  private static void commit(KafkaConsumer<String, String> consumer, ConsumerRecord<String, String> record) {
    var partition = new TopicPartition(record.topic(), record.partition());
    try {
      consumer.commitSync(Map.of(partition, new OffsetAndMetadata(record.offset() + 1)));
    } catch (WakeupException e) {
      throw e;
    } catch (KafkaException e) {
      System.err.println("Commit failed; the record may be delivered again: " + e);
    }
  }
}
