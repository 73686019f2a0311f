import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** Repartitions orders by customer and writes one invoice for each, exactly once. */
public class App {
  public static void main(String[] args) throws IOException {
    // Kafka Streams locks its state directory even if the topology has no stores, so each process needs its own.
    var stateDirectory = Files.createTempDirectory("billing").toFile();
    stateDirectory.deleteOnExit();
    var config = new Properties();
    config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
    config.put("application.id", "billing");
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("state.dir", stateDirectory.getPath());
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);

    var builder = new StreamsBuilder();
    builder.<String, String>stream("orders")
        .selectKey((key, order) -> "customer-" + Math.floorMod(order.hashCode(), 100))
        .repartition()
        .to("invoices");

    var streams = new KafkaStreams(builder.build(), config);
    streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(10))));
    streams.start();
  }
}
