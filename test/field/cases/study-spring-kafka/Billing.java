package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.util.backoff.FixedBackOff;

/** Writes an invoice for each order, in the transaction that the listener container has begun. */
@SpringBootApplication
public class Billing {
  private final KafkaTemplate<String, String> kafka;

  Billing(KafkaTemplate<String, String> kafka) {
    this.kafka = kafka;
  }

  @KafkaListener(topics = "orders", groupId = "billing")
  void bill(String order) {
    kafka.send("invoices", "{\"order\":" + order + "}");
  }

  /** The default processor skips a record after ten attempts. */
  @Bean
  static AfterRollbackProcessor<Object, Object> retryForever() {
    return new DefaultAfterRollbackProcessor<>(new FixedBackOff(500, FixedBackOff.UNLIMITED_ATTEMPTS));
  }

  public static void main(String[] args) {
    SpringApplication.run(Billing.class, args);
  }
}
