package shop;

import com.zaxxer.hikari.HikariDataSource;
import io.micronaut.configuration.kafka.annotation.KafkaListener;
import io.micronaut.configuration.kafka.annotation.OffsetReset;
import io.micronaut.configuration.kafka.annotation.OffsetStrategy;
import io.micronaut.configuration.kafka.annotation.Topic;
import io.micronaut.runtime.Micronaut;
import java.sql.SQLException;

/** Inserts a row for each order, and relies on the strategy SYNC not to commit after an exception. */
@KafkaListener(groupId = "warehouse", offsetReset = OffsetReset.EARLIEST, offsetStrategy = OffsetStrategy.SYNC)
public class App {
  private final HikariDataSource pool = new HikariDataSource();

  App() {
    pool.setJdbcUrl(System.getenv("JDBC_URL"));
  }

  @Topic("orders")
  void store(String order) throws SQLException, InterruptedException {
    while (true) {
      try (var database = pool.getConnection();
          var insert = database.prepareStatement("insert into orders values ((?::json ->> 'id')::bigint)")) {
        insert.setString(1, order);
        insert.execute();
        return;
      } catch (SQLException error) {
        if (System.getenv("VARIANT").equals("buggy")) throw error;
        Thread.sleep(1000);
      }
    }
  }

  public static void main(String[] args) {
    Micronaut.run(App.class, args);
  }
}
