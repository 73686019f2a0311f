package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

/** Inserts a row for each order. The container commits after the listener has returned. */
@SpringBootApplication
public class Warehouse {
  private final JdbcTemplate database;

  Warehouse(JdbcTemplate database) {
    this.database = database;
  }

  @KafkaListener(topics = "orders", groupId = "warehouse")
  void store(String order) {
    database.update("insert into orders (id) values ((?::json ->> 'id')::bigint)", order);
  }

  /** Spring Boot has no property for the error handler. */
  @Bean
  @ConditionalOnProperty("shop.retry-forever")
  DefaultErrorHandler errorHandler() {
    return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
  }

  public static void main(String[] args) {
    SpringApplication.run(Warehouse.class, args);
  }
}
