import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.listener.AcknowledgingMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;

/**
 * A listener that acknowledges each record when a non-blocking call to another service completes. Spring configures
 * the container in the same way for a Kotlin suspend function, which the report uses.
 */
public class App {
  public static void main(String[] args) throws InterruptedException {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
        "group.id", "billing",
        "auto.offset.reset", "earliest");
    var service = Executors.newScheduledThreadPool(2);

    var properties = new ContainerProperties("orders");
    properties.setAckMode(ContainerProperties.AckMode.MANUAL);
    properties.setAsyncAcks(true);
    properties.setMessageListener((AcknowledgingMessageListener<String, String>) (record, acknowledgment) -> {
      long latencyMs = ThreadLocalRandom.current().nextLong(100, 1000);
      service.schedule(() -> {
        System.out.println("handled " + record.value());
        acknowledgment.acknowledge();
      }, latencyMs, TimeUnit.MILLISECONDS);
    });
    var container = new KafkaMessageListenerContainer<>(
        new DefaultKafkaConsumerFactory<>(config, new StringDeserializer(), new StringDeserializer()), properties);
    Runtime.getRuntime().addShutdownHook(new Thread(container::stop));
    container.start();

    // A container that has stopped after a fatal error ends the process, as a liveness probe would.
    while (container.isRunning()) Thread.sleep(1000);
    System.exit(1);
  }
}
