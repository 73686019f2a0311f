package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

/** Writes an invoice for each order, which the configured deserializer reads from JSON. */
@SpringBootApplication
public class Billing {
  record Order(long id) {}

  record Invoice(Order order) {}

  private final KafkaTemplate<String, Invoice> kafka;

  Billing(KafkaTemplate<String, Invoice> kafka) {
    this.kafka = kafka;
  }

  @KafkaListener(topics = "orders", groupId = "billing")
  void bill(Order order) {
    kafka.send("invoices", new Invoice(order)).join();
  }

  /** Retries a failed send forever. A record that cannot be deserialized is still skipped at once. */
  @Bean
  DefaultErrorHandler errorHandler() {
    return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
  }

  public static void main(String[] args) {
    SpringApplication.run(Billing.class, args);
  }
}
