import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.StreamSupport;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;

/**
 * Runs Kafka's StandardAuthorizer. An input line holds a request, a filter and any number of ACLs,
 * separated by "|". The output line has the decision, the decision by resource type, and the number of
 * ACLs that match the filter. The argument is the value of super.users.
 */
public class AuthorizerProbe {
  record Context(
      KafkaPrincipal principal,
      InetAddress clientAddress,
      String listenerName,
      SecurityProtocol securityProtocol,
      int requestType,
      int requestVersion,
      String clientId,
      int correlationId)
      implements AuthorizableRequestContext {}

  public static void main(String[] args) throws Exception {
    var authorizer = new StandardAuthorizer();
    authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
    authorizer.completeInitialLoad();
    var input = new BufferedReader(new InputStreamReader(System.in));
    var output = new StringBuilder();
    for (String line; (line = input.readLine()) != null; ) {
      String[] parts = line.split("\\|");
      String[] request = parts[0].split(" ");
      authorizer.configure(Map.of("node.id", 1, "super.users", args[0], "allow.everyone.if.no.acl.found", request[5]));
      var acls = new HashMap<Uuid, StandardAcl>();
      for (int i = 2; i < parts.length; i++) acls.put(new Uuid(1, i), acl(parts[i]));
      authorizer.loadSnapshot(acls);
      var matching = StreamSupport.stream(authorizer.acls(filter(parts[1])).spliterator(), false);
      output.append(decide(authorizer, request) + " " + matching.count() + "\n");
    }
    System.out.print(output);
  }

  static String decide(StandardAuthorizer authorizer, String[] request) throws Exception {
    var principal = new KafkaPrincipal("User", request[0]);
    var context = new Context(principal, InetAddress.getByName(request[1]), "", SecurityProtocol.SSL, 0, 0, "", 0);
    var operation = AclOperation.fromCode(Byte.parseByte(request[2]));
    var type = ResourceType.fromCode(Byte.parseByte(request[3]));
    var action = new Action(operation, new ResourcePattern(type, request[4], PatternType.LITERAL), 1, false, false);
    return authorizer.authorize(context, List.of(action)).get(0)
        + " "
        + authorizer.authorizeByResourceType(context, operation, type);
  }

  static StandardAcl acl(String text) {
    String[] fields = text.split(" ");
    for (int i = 0; i < fields.length; i++) if (fields[i].isEmpty()) fields[i] = null;
    return new StandardAcl(
        ResourceType.fromCode(Byte.parseByte(fields[0])),
        fields[1],
        PatternType.fromCode(Byte.parseByte(fields[2])),
        fields[3],
        fields[4],
        AclOperation.fromCode(Byte.parseByte(fields[5])),
        AclPermissionType.fromCode(Byte.parseByte(fields[6])));
  }

  static AclBindingFilter filter(String text) {
    var fields = acl(text);
    return new AclBindingFilter(
        new ResourcePatternFilter(fields.resourceType(), fields.resourceName(), fields.patternType()),
        new AccessControlEntryFilter(fields.principal(), fields.host(), fields.operation(), fields.permissionType()));
  }
}
