package shop;

import java.util.Collections;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Usage: Billing BROKERS. Writes an invoice for each order, by way of a repartition topic and a state store.
 * A count that has survived an aborted transaction, or an order that was repartitioned twice, shows as a second invoice.
 */
public class Billing {
  public static void main(String[] args) {
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", "billing");
    config.put("state.dir", "state/" + System.getenv("HOLDFAST_INSTANCE"));
    config.put("processing.guarantee", "exactly_once_v2");

    var text = Serdes.String();
    var builder = new StreamsBuilder();
    builder.stream("orders", Consumed.with(text, text))
        .filter((key, order) -> order != null)
        .mapValues(order -> order.replaceAll("\\D", ""))
        .groupBy((key, id) -> id, Grouped.with(text, text))
        .count(Materialized.as("counts"))
        .toStream()
        .flatMapValues((id, count) -> Collections.nCopies(count.intValue(), "{\"order\":" + id + "}"))
        .to("invoices", Produced.with(text, text));

    var streams = new KafkaStreams(builder.build(), config);
    streams.setStateListener((state, previous) -> {
      if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
