package shop;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;
import org.apache.kafka.common.errors.SerializationException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/** Usage: Billing BROKERS PROPERTIES_FILE. Writes an invoice for each order, which its serde reads from JSON. */
public class Billing {
  record Order(long id) {}

  private static final ObjectMapper JSON = new ObjectMapper();

  private static Order parse(String topic, byte[] value) {
    try {
      return value == null ? null : JSON.readValue(value, Order.class);
    } catch (IOException error) {
      throw new SerializationException(error);
    }
  }

  private static byte[] format(String topic, Order order) {
    return JSON.valueToTree(order).toString().getBytes();
  }

  public static void main(String[] args) throws IOException {
    var config = new Properties();
    config.load(new FileReader(args[1]));
    config.put("bootstrap.servers", args[0]);

    var text = Serdes.String();
    var orders = Serdes.serdeFrom(Billing::format, Billing::parse);
    var builder = new StreamsBuilder();
    builder.stream("orders", Consumed.with(text, orders))
        .filter((key, order) -> order != null)
        .mapValues(order -> "{\"order\":" + JSON.valueToTree(order) + "}")
        .to("invoices", Produced.with(text, text));

    var streams = new KafkaStreams(builder.build(), config);
    streams.setStateListener((state, previous) -> {
      if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
