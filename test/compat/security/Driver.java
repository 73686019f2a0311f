import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the commands of clients.ts with Kafka's Java client. */
public class Driver {
  static final String NAME = "java";
  static final List<String> values = new ArrayList<>();
  static KafkaProducer<String, String> producer;
  static KafkaConsumer<String, String> consumer;

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      try {
        var words = line.split(" ", 2);
        run(words[0], words[1]);
        System.out.println("ok " + String.join(",", values));
      } catch (Exception error) {
        var text = new StringBuilder("error");
        for (Throwable cause = error; cause != null; cause = cause.getCause()) text.append(" " + cause);
        System.out.println(text.toString().replace('\n', ' '));
      }
    }
  }

  static void run(String command, String argument) throws Exception {
    switch (command) {
      case "probe" -> {
        try (var admin = Admin.create(configOf(argument))) {
          admin.listTopics().names().get();
        }
      }
      case "open" -> {
        var config = configOf(argument);
        values.clear();
        producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.putAll(Map.of("group.id", NAME, "auto.offset.reset", "earliest"));
        consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(NAME));
      }
      case "echo" -> {
        producer.send(new ProducerRecord<>(NAME, argument)).get();
        while (!values.contains(argument)) {
          consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
        }
      }
      case "close" -> {
        producer.close();
        consumer.close();
      }
      default -> throw new IllegalArgumentException("Unknown command " + command);
    }
  }

  static Map<String, Object> configOf(String json) throws Exception {
    var config = new ObjectMapper().readValue(json, new TypeReference<Map<String, Object>>() {});
    if (config.get("sasl.oauthbearer.token.endpoint.url") instanceof String url) {
      System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
    }
    return config;
  }
}
