package shop;

import dev.holdfast.junit.HoldfastCluster;
import dev.holdfast.junit.Scenario;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

@SpringBootTest
@DirtiesContext // Otherwise Spring keeps the listener running after the cluster has stopped.
class BillingTest {
  @RegisterExtension
  static final HoldfastCluster CLUSTER =
      new HoldfastCluster().withTopic("orders", 1).withTopic("invoices", 1);

  @DynamicPropertySource
  static void useCluster(DynamicPropertyRegistry properties) {
    properties.add("spring.kafka.bootstrap-servers", CLUSTER::getBootstrapServers);
  }

  @Test
  void keepsAnInvoiceWhenItsLeaderCrashes(@Autowired KafkaTemplate<String, String> kafka) {
    // The leader of "invoices" takes a write that its followers do not get, and then crashes.
    CLUSTER.runDuring(
        Scenario.named("unreplicated-tail").onTopic("invoices"),
        () -> kafka.send("orders", "order-1").join());

    CLUSTER.assertNoDataLoss();
  }
}
