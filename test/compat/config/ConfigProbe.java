import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Properties;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.raft.QuorumConfig;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Evaluates broker configs with Kafka's own KafkaConfig. Each input line is one config, as
 * tab-separated key=value entries. Each output line is "rejected" and the reason, or "accepted" and
 * the derived values, also separated by tabs.
 */
public class ConfigProbe {
  public static void main(String[] args) {
    var input = new BufferedReader(new InputStreamReader(System.in));
    System.out.println(input.lines().map(ConfigProbe::evaluate).collect(Collectors.joining("\n")));
  }

  private static String evaluate(String line) {
    var properties = new Properties();
    for (String entry : line.split("\t")) {
      String[] parts = entry.split("=", 2);
      properties.put(parts[0], parts[1]);
    }
    try {
      KafkaConfig config = KafkaConfig.fromProps(properties, false);
      // KafkaRaftServer parses these at startup.
      QuorumConfig.parseVoterConnections(config.quorumConfig().voters());
      QuorumConfig.parseBootstrapServers(config.quorumConfig().bootstrapServers());
      return String.join(
          "\t",
          "accepted",
          String.valueOf(config.nodeId()),
          String.join(",", config.logDirs()),
          config.metadataLogDir(),
          config.interBrokerListenerName().value(),
          format(config.listeners()),
          format(config.effectiveAdvertisedBrokerListeners()),
          format(config.effectiveAdvertisedControllerListeners()));
    } catch (RuntimeException error) {
      return "rejected\t" + String.valueOf(error.getMessage()).replaceAll("\\s+", " ");
    }
  }

  /** Formats each endpoint as "name protocol host port". */
  private static String format(scala.collection.Seq<Endpoint> endpoints) {
    List<Endpoint> list = CollectionConverters.asJava(endpoints);
    return list.stream()
        .map(e -> e.listener() + " " + e.securityProtocol() + " " + (e.host() == null ? "" : e.host()) + " " + e.port())
        .collect(Collectors.joining(","));
  }
}
