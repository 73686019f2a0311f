package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

/** Writes an invoice for each order, and commits the order once the invoice is acknowledged. */
@SpringBootApplication
public class Billing {
  private final KafkaTemplate<String, String> kafka;

  Billing(KafkaTemplate<String, String> kafka) {
    this.kafka = kafka;
  }

  @KafkaListener(topics = "orders", groupId = "billing")
  void bill(String order) {
    kafka.send("invoices", order).join();
  }

  /** Retries an order until its invoice is written. By default, Spring skips it after ten tries. */
  @Bean
  static DefaultErrorHandler errorHandler() {
    return new DefaultErrorHandler(new FixedBackOff(1_000, FixedBackOff.UNLIMITED_ATTEMPTS));
  }

  public static void main(String[] args) {
    SpringApplication.run(Billing.class, args);
  }
}
