package shop;

import org.apache.camel.Exchange;
import org.apache.camel.builder.RouteBuilder;
import org.apache.camel.component.kafka.KafkaConstants;
import org.apache.camel.component.kafka.consumer.KafkaManualCommit;
import org.apache.camel.main.Main;
import org.apache.commons.dbcp2.BasicDataSource;

/** Inserts a row for each order. Camel reads application.properties from the class path. */
public class Warehouse extends RouteBuilder {
  @Override
  public void configure() {
    from("kafka:orders?brokers={{env:KAFKA_BOOTSTRAP_SERVERS}}&groupId=warehouse")
        .to("sql:insert into orders (id) values (cast(substring(# from '[0-9]{1,}') as bigint))")
        .process(Warehouse::commit);
  }

  private static void commit(Exchange exchange) {
    exchange.getIn().getHeader(KafkaConstants.MANUAL_COMMIT, KafkaManualCommit.class).commit();
  }

  public static void main(String[] args) throws Exception {
    var database = new BasicDataSource();
    database.setUrl(System.getenv("JDBC_URL"));
    var main = new Main();
    main.bind("database", database);
    main.configure().addRoutesBuilder(new Warehouse());
    main.run(args);
  }
}
