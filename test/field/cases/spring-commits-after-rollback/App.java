import com.zaxxer.hikari.HikariDataSource;
import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.util.backoff.FixedBackOff;

/** Inserts a row for each order, in a database transaction that the container starts. The report uses JPA. */
public class App {
  public static void main(String[] args) {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(System.getenv("JDBC_URL"));
    var database = new JdbcTemplate(pool);

    var properties = new ContainerProperties("orders");
    properties.setTransactionManager(new JdbcTransactionManager(pool));
    properties.setMessageListener((MessageListener<String, String>) order ->
        database.update("insert into orders values ((?::json ->> 'id')::bigint)", order.value()));
    Map<String, Object> config = Map.of(
        "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
        "group.id", "warehouse",
        "auto.offset.reset", "earliest");
    var consumers = new DefaultKafkaConsumerFactory<>(config, new StringDeserializer(), new StringDeserializer());
    var container = new KafkaMessageListenerContainer<>(consumers, properties);
    if (System.getenv("VARIANT").equals("fixed")) {
      var forever = new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS);
      container.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(forever));
    }
    Runtime.getRuntime().addShutdownHook(new Thread(container::stop));
    container.start();
  }
}
