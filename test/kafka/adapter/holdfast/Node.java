package holdfast;

import java.io.IOException;
import java.nio.file.Files;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;

/**
 * The Holdfast node that stands in for one of Kafka's. The broker and the controller of a combined
 * node have the same SharedServer, and so the same Node: they start and stop together.
 */
public final class Node {
  private static final Map<SharedServer, Node> ALL = new ConcurrentHashMap<>();

  /**
   * What Kafka's formatter wrote for each cluster id, until the cluster's first broker has applied
   * the features.
   */
  private static final Map<String, BootstrapMetadata> PENDING_FEATURES = new ConcurrentHashMap<>();

  /** Identifies the node in host.ts. Node ids repeat if a test has two clusters. */
  final String key = UUID.randomUUID().toString();

  final String clusterId;
  final KafkaConfig kafkaConfig;
  final NodeConfig config;
  final MetadataReplay metadata;

  /** A combined node's broker may be started first, and then waits for this. */
  private final CompletableFuture<ControllerServer> controller = new CompletableFuture<>();

  private volatile BrokerState state = BrokerState.NOT_RUNNING;

  private Node(SharedServer shared) {
    clusterId = shared.clusterId();
    kafkaConfig = shared.brokerConfig();
    config = new NodeConfig(shared);
    metadata = new MetadataReplay(key, kafkaConfig);
  }

  /** Returns the node of a BrokerServer, ControllerServer or SharedServer. */
  static Node of(Object server, SharedServer shared) {
    Node node = ALL.computeIfAbsent(shared, Node::new);
    if (server instanceof ControllerServer controller) node.controller.complete(controller);
    return node;
  }

  static Stream<Node> running() {
    return ALL.values().stream().filter(Node::isRunning);
  }

  static void forgetStopped() {
    ALL.values().removeIf(node -> !node.isRunning());
  }

  /** Applies dynamic changes to a broker's KafkaConfig, before a test reads it. */
  public static void refreshConfig(SharedServer shared) throws IOException {
    Node node = ALL.get(shared);
    if (node != null && node.isRunning()) node.metadata.image();
  }

  int id() {
    return kafkaConfig.nodeId();
  }

  BrokerState state() {
    return state;
  }

  boolean isRunning() {
    return state == BrokerState.RUNNING;
  }

  synchronized void start() throws Exception {
    if (isRunning()) return;
    config.assignPorts();
    if (state == BrokerState.NOT_RUNNING) prepareFirstStart();
    Host.call("start", key, config.translate(), config.security.listenerPrincipals());
    state = BrokerState.RUNNING;
    RunningTest.current().hasCluster = true;
    ServerViews.publishMeters(this);
    if (config.hasRole("broker")) maybeDisableFeatures();
  }

  void stop() {
    if (isRunning()) state = BrokerState.SHUTTING_DOWN;
    Host.call("stop", key);
  }

  /** Returns a super user's client for this node's cluster. The caller closes it. */
  Admin admin() {
    Node broker =
        running()
            .filter(node -> node.config.hasRole("broker") && node.clusterId.equals(clusterId))
            .findFirst()
            .orElseThrow(() -> View.missing("a controller without brokers"));
    return Admin.create(Map.of("bootstrap.servers", "localhost:" + broker.config.adminPort()));
  }

  private void prepareFirstStart() throws Exception {
    // Holdfast keeps the meta.properties of Kafka's formatter, but creates its own quorum.
    if (!Files.exists(metadata.segment)) Utils.delete(metadata.segment.getParent().toFile());
    if (!config.hasRole("controller")) return;
    ControllerServer server = controller.get(1, TimeUnit.MINUTES);
    // The harness builds the list of voters from these ports.
    server
        .socketServerFirstBoundPortFuture()
        .complete(config.port(kafkaConfig.controllerListenerNames().get(0)));
    config.addBootstrapMetadata(server.bootstrapMetadata());
    PENDING_FEATURES.put(clusterId, server.bootstrapMetadata());
  }

  /**
   * Holdfast has no format step, so a feature that the test has formatted as off is downgraded
   * after the start.
   */
  private void maybeDisableFeatures() throws Exception {
    BootstrapMetadata formatted = PENDING_FEATURES.remove(clusterId);
    if (formatted == null) return;
    var off = new FeatureUpdate((short) 0, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE);
    Map<String, FeatureUpdate> updates =
        Stream.of("group.version", "share.version", "eligible.leader.replicas.version")
            .filter(feature -> formatted.featureLevel(feature) == 0)
            .collect(Collectors.toMap(feature -> feature, feature -> off));
    if (updates.isEmpty()) return;
    try (Admin admin = admin()) {
      admin.updateFeatures(updates, new UpdateFeaturesOptions()).all().get();
    }
  }
}
