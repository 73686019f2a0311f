import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import com.fasterxml.jackson.databind.ObjectMapper;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Prints Kafka's definitions of its broker, topic and group configs, as one JSON object. */
public class TablesProbe {
  public static void main(String[] args) throws Exception {
    var broker = table(KafkaConfig.configDef().configKeys());
    broker.forEach((key, row) -> row.put("isDynamic", DynamicBrokerConfig.ALL_DYNAMIC_CONFIGS.contains(key)));
    var topic = table(LogConfig.configKeys());
    topic.forEach((key, row) -> {
      var synonyms = ServerTopicConfigSynonyms.ALL_TOPIC_CONFIG_SYNONYMS.getOrDefault(key, List.of());
      row.put("synonyms", synonyms.stream().map(synonym -> synonym.name()).toList());
    });
    var group = table(GroupConfig.CONFIG_DEF.configKeys());
    group.forEach((key, row) -> row.put("synonyms", GroupConfig.ALL_GROUP_CONFIG_SYNONYMS.get(key).stream().toList()));
    System.out.println(new ObjectMapper().writeValueAsString(Map.of("broker", broker, "topic", topic, "group", group)));
  }

  private static Map<String, Map<String, Object>> table(Map<String, ConfigDef.ConfigKey> keys) {
    var table = new TreeMap<String, Map<String, Object>>();
    for (var key : keys.values()) {
      var row = new LinkedHashMap<String, Object>();
      row.put("kind", key.type.name().toLowerCase());
      row.put("defaultText", key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null);
      row.put("isInternal", key.internalConfig);
      table.put(key.name, row);
    }
    return table;
  }
}
