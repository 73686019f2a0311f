package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** Writes an invoice for each order. The container commits after the listener has returned. */
@SpringBootApplication
public class Billing {
  private final KafkaTemplate<String, String> kafka;

  Billing(KafkaTemplate<String, String> kafka) {
    this.kafka = kafka;
  }

  @KafkaListener(topics = "orders", groupId = "billing")
  void bill(String order) {
    kafka.send("invoices", "{\"order\":" + order + "}").join();
  }

  public static void main(String[] args) {
    SpringApplication.run(Billing.class, args);
  }
}
