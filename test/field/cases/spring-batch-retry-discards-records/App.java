import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.util.backoff.FixedBackOff;

/** A batch listener that forwards orders. The error handler retries a failed batch until it succeeds. */
public class App {
  public static void main(String[] args) throws InterruptedException {
    String brokers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> producerConfig = Map.of("bootstrap.servers", brokers, "acks", "all");
    Map<String, Object> consumerConfig =
        Map.of("bootstrap.servers", brokers, "group.id", "billing", "auto.offset.reset", "earliest");
    var template = new KafkaTemplate<>(
        new DefaultKafkaProducerFactory<>(producerConfig, new StringSerializer(), new StringSerializer()));

    var properties = new ContainerProperties("orders");
    properties.setMessageListener((BatchMessageListener<String, String>) records -> forward(template, records));
    var container = new KafkaMessageListenerContainer<>(
        new DefaultKafkaConsumerFactory<>(consumerConfig, new StringDeserializer(), new StringDeserializer()),
        properties);
    container.setCommonErrorHandler(new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS)));
    Runtime.getRuntime().addShutdownHook(new Thread(container::stop));
    container.start();

    // A container that has stopped after a fatal error ends the process, as a liveness probe would.
    while (container.isRunning()) Thread.sleep(1000);
    System.exit(1);
  }

  private static void forward(KafkaTemplate<String, String> template, List<ConsumerRecord<String, String>> records) {
    var sends = records.stream()
        .map(record -> template.send("invoices", record.key(), record.value()).completable())
        .toArray(CompletableFuture[]::new);
    CompletableFuture.allOf(sends).orTimeout(10, TimeUnit.SECONDS).join();
  }
}
