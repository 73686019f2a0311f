import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Properties;
import kafka.docker.KafkaDockerWrapper$;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.utils.Utils;

/**
 * Arguments: a folder, and texts of a variable. Prints the value that a broker in Kafka's image gets for each text, in
 * hex, or "-" if the file does not load or has other entries than this variable and the next one.
 */
public class VariableProbe {
  public static void main(String[] args) throws Exception {
    Path folder = Path.of(args[0]);
    for (int index = 1; index < args.length; index++) {
      Path target = Files.createDirectory(folder.resolve("case-" + index));
      var variables = new scala.collection.immutable.Map.Map2<>("KAFKA_A", args[index], "KAFKA_B", "next");
      KafkaDockerWrapper$.MODULE$.prepareServerConfigs(folder, folder, target, variables);
      System.out.println(valueIn(target.resolve("server.properties")));
    }
  }

  static String valueIn(Path file) throws Exception {
    try {
      Properties properties = Utils.loadProps(file.toString());
      if (properties.size() != 2 || !"next".equals(properties.get("b"))) return "-";
      Password value = (Password) ConfigDef.parseType("a", properties.get("a"), ConfigDef.Type.PASSWORD);
      return HexFormat.of().formatHex(value.value().getBytes(StandardCharsets.UTF_8));
    } catch (IllegalArgumentException malformed) {
      return "-";
    }
  }
}
