import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Turns each order into an invoice, exactly once. An uncaught exception ends the process with code 1. */
public class App {
  private static final int MAX_ATTEMPTS = 5;
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);
  private static volatile boolean isStopping;

  private final KafkaConsumer<String, String> consumer;
  private final KafkaProducer<String, String> producer;

  App(String brokers, String instance) {
    consumer = new KafkaConsumer<>(
        Map.<String, Object>of(
            "bootstrap.servers", brokers,
            "group.id", "billing",
            "enable.auto.commit", false,
            "auto.offset.reset", "earliest",
            "isolation.level", "read_committed"),
        new StringDeserializer(), new StringDeserializer());
    producer = new KafkaProducer<>(
        Map.<String, Object>of("bootstrap.servers", brokers, "transactional.id", "billing-" + instance),
        new StringSerializer(), new StringSerializer());
  }

  public static void main(String[] args) {
    System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
    var app = new App(System.getenv("KAFKA_BOOTSTRAP_SERVERS"), System.getenv().getOrDefault("HOLDFAST_INSTANCE", "1"));
    var closed = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      isStopping = true;
      closed.join();
    }));
    try (var consumer = app.consumer) {
      try {
        app.run();
      } finally {
        app.producer.close(CLOSE_TIMEOUT);
      }
    } finally {
      closed.complete(null);
    }
  }

  private void run() {
    retryOnTimeout(producer::initTransactions);
    consumer.subscribe(List.of("orders"));
    while (!isStopping) {
      var orders = consumer.poll(Duration.ofMillis(200));
      if (orders.isEmpty()) continue;
      try {
        bill(orders);
      } catch (ProducerFencedException | AuthorizationException | UnsupportedVersionException fatal) {
        throw fatal;
      } catch (KafkaException error) {
        System.err.println("Aborting the transaction: " + error);
        // This throws if the error was fatal, or if the result of the commit is unknown.
        retryOnTimeout(producer::abortTransaction);
        rewind(orders);
      }
    }
  }

  private void bill(ConsumerRecords<String, String> orders) {
    producer.beginTransaction();
    for (var order : orders) {
      // A send that fails, even before its record is buffered, also fails the commit.
      producer.send(new ProducerRecord<>("invoices", order.key(), "{\"order\":" + order.value() + "}"));
    }
    retryOnTimeout(() -> producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata()));
    retryOnTimeout(producer::commitTransaction);
  }

  /** The assignment changes only in poll(), so the consumer still has the partitions of these records. */
  private void rewind(ConsumerRecords<String, String> orders) {
    for (var partition : orders.partitions()) consumer.seek(partition, orders.records(partition).get(0).offset());
  }

  /** An operation that has timed out may still complete, so the producer allows only the same one next. */
  private static void retryOnTimeout(Runnable operation) {
    for (int attempt = 1; ; attempt++) {
      try {
        operation.run();
        return;
      } catch (TimeoutException timeout) {
        if (attempt == MAX_ATTEMPTS || isStopping) throw new IllegalStateException("The operation's result is unknown", timeout);
        System.err.println("Retrying: " + timeout);
      }
    }
  }
}
