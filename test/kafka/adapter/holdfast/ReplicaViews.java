package holdfast;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.File;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.NotLeaderOrFollowerException;
import org.apache.kafka.image.TopicImage;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.server.HostedPartition;
import org.apache.kafka.storage.internals.checkpoint.OffsetCheckpointFile;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.test.TestUtils;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/**
 * The {@link View views} of a broker's partitions and logs. Each call reads the Holdfast node's
 * current state.
 */
final class ReplicaViews {
  private final Node node;

  ReplicaViews(Node node) {
    this.node = node;
  }

  View replicaManager(View otherMethods) {
    return (method, args) ->
        switch (method) {
          case "onlinePartition" -> partition((TopicPartition) args[0]);
          case "getPartitionOrException" -> orThrow(partition((TopicPartition) args[0]));
          case "getPartition" -> {
            Option<Partition> partition = partition((TopicPartition) args[0]);
            yield partition.isEmpty()
                ? new HostedPartition.None<>()
                : new HostedPartition.Online<>(partition.get());
          }
          case "getLog", "localLog" -> log((TopicPartition) args[0]);
          case "localLogOrException" -> orThrow(log((TopicPartition) args[0]));
          case "checkpointHighWatermarks" -> {
            TestUtils.waitForCondition(
                this::areHighWatermarksCheckpointed, "The periodic checkpoint is missing");
            yield null;
          }
          default -> otherMethods.call(method, args);
        };
  }

  View logManager() {
    return (method, args) ->
        switch (method) {
          case "getLog" -> {
            boolean isFutureLog = args.length > 1 && (boolean) args[1];
            yield isFutureLog ? View.UNSUPPORTED : log((TopicPartition) args[0]);
          }
          case "liveLogDirs" ->
              node.kafkaConfig.logDirs().stream()
                  .map(path -> new File(path).getAbsoluteFile())
                  .toList();
          case "producerStateManagerConfig" ->
              View.of(
                  "producerIdExpirationMs",
                  () -> Host.call("producerIdExpirationMs", node.key).asInt());
          case "cleaner" -> cleaner();
          default -> View.UNSUPPORTED;
        };
  }

  private View cleaner() {
    return (method, args) -> {
      if (!method.equals("awaitCleaned")) return View.UNSUPPORTED;
      TopicPartition id = (TopicPartition) args[0];
      long offset = (long) args[1];
      long timeoutMs = (long) args[2];
      TestUtils.waitForCondition(
          () -> checkpointOf(id, "cleaner-offset-checkpoint") >= offset,
          timeoutMs,
          id + " was not compacted");
      return true;
    };
  }

  private Option<Partition> partition(TopicPartition id) {
    return ifHosted(
        id,
        Partition.class,
        (method, args) ->
            switch (method) {
              case "isLeader" -> isLeader(id);
              case "leaderIdIfLocal" -> isLeader(id) ? Option.apply(node.id()) : Option.empty();
              case "leaderLogIfLocal" -> isLeader(id) ? log(id) : Option.empty();
              case "log" -> log(id);
              case "localLogOrException" -> orThrow(log(id));
              case "getLeaderEpoch" -> registration(id).leaderEpoch;
              case "leaderReplicaIdOpt" -> Option.apply(registration(id).leader);
              case "inSyncReplicaIds" ->
                  CollectionConverters.asScala(Replicas.toList(registration(id).isr)).toSet();
              default -> View.UNSUPPORTED;
            });
  }

  private Option<UnifiedLog> log(TopicPartition id) {
    return ifHosted(
        id,
        UnifiedLog.class,
        (method, args) ->
            switch (method) {
              case "logStartOffset", "logEndOffset", "highWatermark", "lastStableOffset", "size" ->
                  state(id).required(method).asLong();
              case "numberOfSegments" -> state(id).required(method).asInt();
              case "dir" -> directory(id);
              case "parentDir" -> directory(id).getParent();
              case "config" -> logConfig(id.topic());
              case "producerStateManager" -> View.of("activeProducers", () -> activeProducers(id));
              case "roll" -> {
                Host.call("roll", node.key, id.topic(), id.partition());
                yield null;
              }
              default -> View.UNSUPPORTED;
            });
  }

  private LogConfig logConfig(String topic) throws IOException {
    var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
    Properties overrides = node.metadata.image().configs().configProperties(resource);
    return LogConfig.fromProps(node.kafkaConfig.extractLogConfigMap(), overrides);
  }

  private Map<Long, ProducerStateEntry> activeProducers(TopicPartition id) {
    Map<Long, ProducerStateEntry> producers = new HashMap<>();
    for (JsonNode producer : state(id).required("producers")) {
      View entry =
          (method, args) ->
              switch (method) {
                case "producerId" -> producer.get("id").asLong();
                case "producerEpoch" -> producer.get("epoch").shortValue();
                default -> View.UNSUPPORTED;
              };
      producers.put(producer.get("id").asLong(), entry.as(ProducerStateEntry.class));
    }
    return producers;
  }

  private boolean areHighWatermarksCheckpointed() throws IOException {
    for (TopicImage topic : node.metadata.image().topics().topicsByName().values()) {
      for (int partitionIndex : topic.partitions().keySet()) {
        var id = new TopicPartition(topic.name(), partitionIndex);
        JsonNode state = state(id);
        if (state.isNull()) continue;
        if (checkpointOf(id, "replication-offset-checkpoint")
            != state.get("highWatermark").asLong()) return false;
      }
    }
    return true;
  }

  /**
   * Returns a partition's offset in a checkpoint file of its log directory, or 0 if it has none.
   */
  private long checkpointOf(TopicPartition id, String fileName) throws IOException {
    File file = new File(directory(id).getParent(), fileName);
    return file.exists() ? new OffsetCheckpointFile(file, null).read().getOrDefault(id, 0L) : 0;
  }

  private boolean isLeader(TopicPartition id) {
    return state(id).path("isLeader").asBoolean();
  }

  private File directory(TopicPartition id) {
    return new File(state(id).required("directory").asText());
  }

  private PartitionRegistration registration(TopicPartition id) throws IOException {
    return node.metadata.image().topics().getTopic(id.topic()).partitions().get(id.partition());
  }

  private JsonNode state(TopicPartition id) {
    return Host.call("replica", node.key, id.topic(), id.partition());
  }

  private <T> Option<T> ifHosted(TopicPartition id, Class<T> type, View view) {
    return state(id).isNull() ? Option.empty() : Option.apply(view.as(type));
  }

  private <T> T orThrow(Option<T> replica) {
    if (replica.isEmpty())
      throw new NotLeaderOrFollowerException("Broker " + node.id() + " has no such replica");
    return replica.get();
  }
}
