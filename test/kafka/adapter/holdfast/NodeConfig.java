package holdfast;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import kafka.server.SharedServer;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.metadata.UserScramCredentialRecord;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Translates the config that a test has written for a Kafka node. Most keys pass through unchanged.
 */
final class NodeConfig {
  final SecurityConfig security;
  private final SharedServer shared;
  private final List<Endpoint> listeners;
  private final Map<String, String> given = new TreeMap<>();

  /** The port of each listener, by name. A node keeps its ports when it restarts. */
  private final Map<String, Integer> ports = new ConcurrentHashMap<>();

  NodeConfig(SharedServer shared) {
    this.shared = shared;
    listeners = CollectionConverters.asJava(shared.brokerConfig().listeners());
    shared
        .brokerConfig()
        .originals()
        .forEach(
            (key, value) -> {
              if (value != null) given.put(key, textOf(value));
            });
    security = new SecurityConfig(shared.brokerConfig(), given, hasRole("broker"));
  }

  boolean hasRole(String role) {
    return given.get("process.roles").contains(role);
  }

  int port(String listener) {
    return ports.get(listener);
  }

  /** Returns a broker's port on which the adapter needs no credentials. */
  int adminPort() {
    return security.isSecured() ? security.adapterPort : port(listeners.get(0).listener());
  }

  /**
   * Takes the ports from the harness, which may have bound them in advance, and frees them for
   * Holdfast.
   */
  void assignPorts() throws IOException {
    if (!ports.isEmpty()) return;
    for (Endpoint endpoint : listeners) {
      var address = new InetSocketAddress("localhost", endpoint.port());
      try (var channel =
          shared.socketFactory().openServerSocket(endpoint.listener(), address, 1, -1)) {
        ports.put(endpoint.listener(), channel.socket().getLocalPort());
      }
    }
  }

  /** Adds the configs that replace the options of kafka-storage format. */
  void addBootstrapMetadata(BootstrapMetadata formatted) {
    int transactionVersion = formatted.featureLevel("transaction.version");
    given.put("holdfast.bootstrap.transaction.version", String.valueOf(transactionVersion));
    // The record holds only derived keys, but the tests always format the same user.
    if (formatted.records().stream()
        .anyMatch(each -> each.message() instanceof UserScramCredentialRecord)) {
      given.put(
          "holdfast.bootstrap.scram.credentials",
          "SCRAM-SHA-256=[name=scram-admin,password=scram-admin-secret]");
    }
  }

  /** Returns Holdfast's config. Waits until all controllers have their ports. */
  Map<String, String> translate() throws Exception {
    Map<String, String> values = new TreeMap<>(given);
    values.put("holdfast.profile", "kafka");
    values.put("holdfast.cluster.id", shared.clusterId());
    // Thousands of short-lived nodes would each write a reserve file.
    values.put("holdfast.log.dir.reserve.bytes", "0");
    // These tests store no share state on Kafka, so their clusters may be too small for its topic.
    if (values.remove("group.share.persister.class.name", "")) {
      values.putIfAbsent("share.coordinator.state.topic.replication.factor", "1");
      values.putIfAbsent("share.coordinator.state.topic.num.partitions", "1");
    }
    values.computeIfPresent("listeners", (key, value) -> withPorts(value));
    values.computeIfPresent("advertised.listeners", (key, value) -> withPorts(value));
    if (!hasRole("controller")) values.put("holdfast.peer.listener", "localhost:" + Ports.next());
    if (!hasRole("broker")) values.putIfAbsent("log.dirs", shared.brokerConfig().metadataLogDir());
    String voters =
        shared.controllerQuorumVotersFuture().get().entrySet().stream()
            .map(voter -> voter.getKey() + "@localhost:" + voter.getValue().getPort())
            .collect(Collectors.joining(","));
    if (!voters.isEmpty()) values.put("controller.quorum.voters", voters);
    security.translate(values);
    return values;
  }

  private String withPorts(String listenerList) {
    String result = listenerList;
    for (var entry : ports.entrySet()) {
      result =
          result.replaceAll(
              "(?i)\\b(" + entry.getKey() + "://[^,]*):0\\b", "$1:" + entry.getValue());
    }
    return result;
  }

  private static String textOf(Object value) {
    if (value instanceof Password password) return password.value();
    if (value instanceof Class<?> type) return type.getName();
    if (value instanceof Collection<?> items) {
      return items.stream().map(NodeConfig::textOf).collect(Collectors.joining(","));
    }
    return value.toString();
  }
}
