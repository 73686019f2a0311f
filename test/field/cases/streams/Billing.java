package shop;

import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;

/** Usage: Billing BROKERS PROPERTIES_FILE. Repartitions orders by customer, and writes an invoice for each. */
public class Billing {
  public static void main(String[] args) throws IOException {
    var config = new Properties();
    config.load(new FileReader(args[1]));
    config.put("bootstrap.servers", args[0]);

    var text = Serdes.String();
    var builder = new StreamsBuilder();
    builder.stream("orders", Consumed.with(text, text))
        .selectKey((key, order) -> "customer-" + Math.floorMod(order.hashCode(), 10))
        .repartition(Repartitioned.with(text, text))
        .mapValues(order -> "{\"order\":" + order + "}")
        .to("invoices", Produced.with(text, text));

    var streams = new KafkaStreams(builder.build(), config);
    streams.setStateListener((state, previous) -> {
      if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
