package holdfast;

import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.beans.Expression;
import java.io.IOException;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import kafka.server.SharedServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.authenticator.CredentialCache;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.TopicImage;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.test.TestUtils;
import scala.Option;

/**
 * The {@link View views} of Kafka's servers and their components. Those of logs are in {@link
 * ReplicaViews}.
 */
public final class ServerViews {
  private final Node node;

  private ServerViews(Node node) {
    this.node = node;
  }

  /** The body of each method that {@link Patcher} has replaced. */
  public static Object invoke(
      Object server, SharedServer shared, String method, Object[] args, Class<?> returnType)
      throws Exception {
    return new ServerViews(Node.of(server, shared))
        .server()
        .invoke(server.getClass(), method, args, returnType);
  }

  /** Registers the JMX metrics that the tests of replication and of share groups read. */
  static void publishMeters(Node node) throws Exception {
    if (node.config.hasRole("controller")) {
      publishMeter(
          node,
          new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec"),
          "kafka_controller_controllerstats_uncleanleaderelections_total");
    }
    if (node.config.hasRole("broker")) {
      String name = "RecordAcknowledgementsPerSec";
      String bean = "kafka.server:type=ShareGroupMetrics,name=" + name + ",ackType=Renew";
      publishMeter(
          node,
          new MetricName("kafka.server", "ShareGroupMetrics", name, "ackType.Renew", bean),
          "kafka_server_sharegroupmetrics_recordacknowledgements_total{ackType=\"Renew\"}");
    }
  }

  private static void publishMeter(Node node, MetricName name, String series) throws Exception {
    View meter =
        (method, args) ->
            switch (method) {
              case "count" -> Host.call("metric", node.key, series).asLong();
              case "processWith", "stop" -> null;
              default -> View.UNSUPPORTED;
            };
    Map<MetricName, Meter> metrics =
        TestUtils.fieldValue(
            KafkaYammerMetrics.defaultRegistry(), MetricsRegistry.class, "metrics");
    metrics.put(name, meter.as(Meter.class));
  }

  private View server() {
    return (method, args) ->
        switch (method) {
          case "startup" -> {
            node.start();
            yield null;
          }
          case "shutdown" -> {
            node.stop();
            yield null;
          }
          case "awaitShutdown" -> null;
          case "isShutdown" -> !node.isRunning();
          case "brokerState" -> node.state();
          default -> components().call(method, args);
        };
  }

  /** The accessors that a server shares with its SocketServer, KafkaApis and ReplicaManager. */
  private View components() {
    return (method, args) ->
        switch (method) {
          case "brokerId" -> node.id();
          case "clusterId" -> node.clusterId;
          case "config" -> node.kafkaConfig;
          case "boundPort" -> node.config.port(((ListenerName) args[0]).value());
          case "isConsumerGroupProtocolEnabled" -> isConsumerGroupProtocolEnabled();
          case "socketServer", "dataPlaneRequestProcessor" -> components();
          case "replicaManager" -> new ReplicaViews(node).replicaManager(components());
          case "logManager" -> new ReplicaViews(node).logManager();
          case "lifecycleManager" -> lifecycleManager();
          case "metadataCache" -> metadataCache();
          case "loader" -> View.of("lastAppliedOffset", node.metadata::appliedOffset);
          case "raftManager" -> View.of("raftLog", this::raftLog);
          case "controller" -> controller();
          case "groupCoordinator" -> coordinator("offsets.topic");
          case "transactionCoordinator" -> coordinator("transaction.state.log");
          case "authorizerPlugin" -> authorizerPlugin();
          case "credentialProvider" -> credentialProvider();
          default -> View.UNSUPPORTED;
        };
  }

  private boolean isConsumerGroupProtocolEnabled() throws IOException {
    return image().features().finalizedVersions().containsKey("group.version")
        && node.kafkaConfig.getList("group.coordinator.rebalance.protocols").contains("consumer");
  }

  private View lifecycleManager() {
    return (method, args) ->
        switch (method) {
          case "brokerEpoch" -> image().cluster().brokerEpoch(node.id());
          // Holdfast's start has already waited for this.
          case "initialUnfenceFuture" -> CompletableFuture.completedFuture(null);
          default -> View.UNSUPPORTED;
        };
  }

  /** Kafka's own cache, which gets the current image before each call. */
  private View metadataCache() {
    var cache = new KRaftMetadataCache(node.id(), () -> KRaftVersion.KRAFT_VERSION_1);
    return (method, args) -> {
      cache.setImage(image());
      return new Expression(cache, method, args).getValue();
    };
  }

  private View raftLog() {
    return View.of("endOffset", () -> new LogOffsetMetadata(node.metadata.appliedOffset() + 1));
  }

  private View controller() {
    return (method, args) ->
        switch (method) {
          case "isActive" -> Host.call("controllerId", node.key).asInt() == node.id();
          case "waitForReadyBrokers" -> {
            TestUtils.waitForCondition(
                () -> unfencedCount() >= (int) args[0], 60_000, "Brokers are still fenced");
            yield CompletableFuture.completedFuture(null);
          }
          case "findAllTopicIds" ->
              CompletableFuture.completedFuture(
                  new HashMap<>(image().topics().topicNameToIdView()));
          case "findTopicIds" ->
              CompletableFuture.completedFuture(
                  image().topics().topicsByName().values().stream()
                      .collect(
                          Collectors.toMap(
                              TopicImage::name, topic -> ResultOrError.of(topic.id()))));
          default -> View.UNSUPPORTED;
        };
  }

  private long unfencedCount() throws IOException {
    return image().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count();
  }

  /** The methods that a test needs to create a coordinator's topic, and to find a key's partition in it. */
  private View coordinator(String configPrefix) {
    return (method, args) ->
        switch (method) {
          case "partitionFor" ->
              Utils.abs(args[0].hashCode())
                  % node.kafkaConfig.getInt(configPrefix + ".num.partitions");
          case "groupMetadataTopicConfigs" ->
              Utils.mkProperties(
                  Map.of(
                      "cleanup.policy", "compact",
                      "compression.type", "producer",
                      "segment.bytes",
                          node.kafkaConfig.getInt(configPrefix + ".segment.bytes").toString()));
          default -> View.UNSUPPORTED;
        };
  }

  /** Tests use the authorizer to set up ACLs. Holdfast's own authorizer checks their requests. */
  @SuppressWarnings("unchecked")
  private Option<Plugin<Authorizer>> authorizerPlugin() {
    if (!node.config.security.hasAuthorizer) return Option.empty();
    View authorizer =
        (method, args) ->
            switch (method) {
              case "acls" ->
                  image().acls().acls().values().stream()
                      .map(StandardAcl::toBinding)
                      .filter(((AclBindingFilter) args[0])::matches)
                      .toList();
              case "createAcls" -> createAcls((List<AclBinding>) args[1]);
              case "deleteAcls" -> deleteAcls((List<AclBindingFilter>) args[1]);
              default -> View.UNSUPPORTED;
            };
    return Option.apply(Plugin.wrapInstance(authorizer.as(Authorizer.class), null, ""));
  }

  private List<?> createAcls(List<AclBinding> bindings) throws Exception {
    try (Admin admin = node.admin()) {
      admin.createAcls(bindings).all().get();
    }
    return Collections.nCopies(
        bindings.size(), CompletableFuture.completedFuture(AclCreateResult.SUCCESS));
  }

  private List<?> deleteAcls(List<AclBindingFilter> filters) throws Exception {
    try (Admin admin = node.admin()) {
      admin.deleteAcls(filters).all().get();
    }
    return Collections.nCopies(
        filters.size(), CompletableFuture.completedFuture(new AclDeleteResult(List.of())));
  }

  /** Tests read the provider's cache from a field, which a view cannot intercept. */
  private CredentialProvider credentialProvider() throws Exception {
    View caches =
        (method, args) -> method.equals("cache") ? credentials((String) args[0]) : View.UNSUPPORTED;
    var provider = new CredentialProvider(List.of(), null);
    TestUtils.setFieldValue(provider, "credentialCache", caches.as(CredentialCache.class));
    return provider;
  }

  private View credentials(String mechanism) {
    return (method, args) -> {
      if (!method.equals("get")) return View.UNSUPPORTED;
      var users =
          image()
              .scram()
              .mechanisms()
              .getOrDefault(ScramMechanism.fromMechanismName(mechanism), Map.of());
      return users.containsKey(args[0]) ? users.get(args[0]).toCredential() : null;
    };
  }

  private MetadataImage image() throws IOException {
    return node.metadata.image();
  }
}
