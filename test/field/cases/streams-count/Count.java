package shop;

import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/** Usage: Count BROKERS PROPERTIES_FILE. Writes the running count of the orders, which it keeps in memory. */
public class Count {
  public static void main(String[] args) throws IOException {
    var config = new Properties();
    config.load(new FileReader(args[1]));
    config.put("bootstrap.servers", args[0]);

    var store = Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts"));
    if (!Boolean.parseBoolean(config.getProperty("shop.changelog"))) store.withLoggingDisabled();

    var text = Serdes.String();
    var builder = new StreamsBuilder();
    builder.stream("orders", Consumed.with(text, text))
        .groupBy((key, order) -> "total", Grouped.with(text, text))
        .count(store)
        .toStream()
        .mapValues(count -> count.toString())
        .to("counts", Produced.with(text, text));

    var streams = new KafkaStreams(builder.build(), config);
    streams.setStateListener((state, previous) -> {
      if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
