import dev.holdfast.junit.HoldfastCluster;
import dev.holdfast.junit.Scenario;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class OrdersTest {
  @RegisterExtension final HoldfastCluster cluster = new HoldfastCluster().withTopic("orders", 1);

  @Test
  void keepsOrders() {
    Map<String, Object> config =
        Map.of("bootstrap.servers", cluster.getBootstrapServers(), "acks", System.getenv("ACKS"));
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(config, text, text)) {
      cluster.repeatDuring(
          Scenario.named("unreplicated-tail"),
          () -> producer.send(new ProducerRecord<>("orders", "order")).get());
    }
    cluster.assertNoDataLoss();
  }

  @Test
  void waitsToBeKilled() throws InterruptedException {
    Object data = cluster.call("info", Map.of()).get("dataDir");
    System.out.println("JVM " + ProcessHandle.current().pid() + " uses " + data + ".");
    Thread.currentThread().join();
  }
}
