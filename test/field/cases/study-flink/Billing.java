package shop;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Usage: Billing BROKERS CHECKPOINT_DIRECTORY. Writes an invoice for each order, in an embedded Flink cluster. */
public class Billing {
  public static void main(String[] args) throws Exception {
    var checkpoints = Files.createDirectories(Path.of(args[1]).toAbsolutePath());
    var config = new Configuration();
    config.setString("execution.checkpointing.interval", "1 s");
    config.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
    config.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
    newestCheckpoint(checkpoints).ifPresent(path -> config.setString("execution.state-recovery.path", path.toString()));

    var orders = KafkaSource.<String>builder()
        .setBootstrapServers(args[0])
        .setTopics("orders")
        .setGroupId("billing")
        .setStartingOffsets(OffsetsInitializer.earliest())
        .setProperty("isolation.level", "read_committed")
        .setValueOnlyDeserializer(new SkipTombstones())
        .build();
    var invoices = KafkaSink.<String>builder()
        .setBootstrapServers(args[0])
        .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
            .setTopic("invoices")
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("billing")
        .setProperty("transaction.timeout.ms", "900000")
        .build();

    var env = StreamExecutionEnvironment.createLocalEnvironment(1, config);
    env.fromSource(orders, WatermarkStrategy.noWatermarks(), "orders").uid("orders")
        .map(order -> "{\"order\":" + order + "}")
        .sinkTo(invoices).uid("invoices");
    env.execute("billing");
  }

  /** Finds the checkpoint to resume from: an embedded cluster has no high availability service that remembers it. */
  private static Optional<Path> newestCheckpoint(Path directory) throws IOException {
    try (var files = Files.find(directory, 3, (path, attributes) -> path.endsWith("_metadata"))) {
      return files.map(Path::getParent)
          .max(Comparator.comparingLong(path -> Long.parseLong(path.getFileName().toString().replace("chk-", ""))));
    }
  }

  private static class SkipTombstones extends SimpleStringSchema {
    @Override
    public String deserialize(byte[] value) {
      return value == null ? null : super.deserialize(value);
    }
  }
}
