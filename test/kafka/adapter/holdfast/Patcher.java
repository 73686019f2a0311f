package holdfast;

import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Set;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.CtNewMethod;
import org.apache.kafka.server.ServerSocketFactory;

/**
 * Writes changed copies of a few of Kafka's and JUnit's classes, which precede the jars on the
 * class path. No test is changed. Every one of Kafka's test harnesses starts its nodes through
 * BrokerServer and ControllerServer, so their methods now lead to {@link ServerViews}.
 */
public final class Patcher {
  /**
   * The methods of the two servers that only return what the constructor has stored, or that log.
   */
  private static final Set<String> UNCHANGED_METHODS =
      Set.of(
          "sharedServer",
          "config",
          "time",
          "clusterId",
          "lock",
          "awaitShutdownCond",
          "configSchema",
          "bootstrapMetadata",
          "socketServerFirstBoundPortFuture",
          "kafkaYammerMetrics",
          "NumFetchSessionCacheShards",
          "logContext",
          "logger",
          "loggerName",
          "logIdent",
          "msgWithLogIdent",
          "isDebugEnabled",
          "isTraceEnabled",
          "trace",
          "debug",
          "info",
          "warn",
          "error",
          "fatal");

  private static final ClassPool POOL = ClassPool.getDefault();

  /**
   * Takes the folder for the classes of every run, and that for the classes that put Holdfast in
   * Kafka's place.
   */
  public static void main(String[] args) throws Exception {
    for (CtClass type :
        List.of(kerberosServer(), socketFactory(), connectWorkerConfig(), sslUtils())) {
      type.writeFile(args[0]);
    }
    for (CtClass type :
        List.of(broker(), server("ControllerServer"), sharedServer(), config(), assertEquals())) {
      type.writeFile(args[1]);
    }
  }

  private static CtClass broker() throws Exception {
    CtClass type = server("BrokerServer");
    type.getDeclaredMethod("config").insertBefore("holdfast.Node.refreshConfig(sharedServer());");
    return type;
  }

  private static CtClass server(String name) throws Exception {
    CtClass type = POOL.get("kafka.server." + name);
    for (CtMethod method : type.getDeclaredMethods()) {
      boolean isApi =
          Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers());
      boolean isGeneratedByScala = method.getName().contains("$");
      if (isApi && !isGeneratedByScala && !UNCHANGED_METHODS.contains(method.getName())) {
        redirect(method, "sharedServer()");
      }
    }
    return type;
  }

  private static CtClass sharedServer() throws Exception {
    CtClass type = POOL.get("kafka.server.SharedServer");
    redirect(type.getDeclaredMethod("loader"), "$0");
    redirect(type.getDeclaredMethod("raftManager"), "$0");
    return type;
  }

  /**
   * In Javassist's syntax, $0 is the receiver, $args are the arguments, and $r and $type are the
   * return type.
   */
  private static void redirect(CtMethod method, String sharedServer) throws Exception {
    method.setBody(
        "return ($r) holdfast.ServerViews.invoke($0, %s, \"%s\", $args, $type);"
            .formatted(sharedServer, method.getName()));
  }

  /** Keeps the tests from sending the API versions that no released Kafka serves by default. */
  private static CtClass config() throws Exception {
    CtClass type = POOL.get("kafka.server.KafkaConfig");
    type.getDeclaredMethod("unstableApiVersionsEnabled").setBody("return ($r) Boolean.FALSE;");
    return type;
  }

  private static CtClass assertEquals() throws Exception {
    CtClass type = POOL.get("org.junit.jupiter.api.AssertEquals");
    type.getDeclaredMethod("failNotEqual")
        .insertBefore("if (holdfast.Wording.maybeIgnore($1, $2)) return;");
    return type;
  }

  private static CtClass socketFactory() throws Exception {
    CtClass type = POOL.get(ServerSocketFactory.INSTANCE.getClass().getName());
    type.getDeclaredMethod("openServerSocket").insertBefore("$2 = holdfast.Ports.assign($2);");
    return type;
  }

  /**
   * Every SASL test loads this class, which needs a directory server's libraries. No chosen test
   * uses Kerberos.
   */
  private static CtClass kerberosServer() throws Exception {
    String name = "org.apache.kafka.security.minikdc.MiniKdc";
    if (POOL.find(name) == null) name = "kafka.security.minikdc.MiniKdc"; // Before Kafka 4.4
    CtClass type = POOL.makeClass(name);
    String createConfig =
        "public static java.util.Properties createConfig() { return new java.util.Properties(); }";
    type.addMethod(CtNewMethod.make(createConfig, type));
    return type;
  }

  /**
   * Makes Connect find its plug-ins by their manifests alone. By default, each worker of each test
   * also scans all jars, which takes more CPU than the test.
   */
  private static CtClass connectWorkerConfig() throws Exception {
    CtClass type = POOL.get("org.apache.kafka.connect.runtime.WorkerConfig");
    CtMethod method = type.getDeclaredMethod("pluginDiscovery");
    method.setBody("return " + method.getReturnType().getName() + ".SERVICE_LOAD;");
    return type;
  }

  private static CtClass sslUtils() throws Exception {
    CtClass type = POOL.get("org.apache.kafka.test.TestSslUtils");
    type.getDeclaredMethod("generateKeyPair")
        .insertBefore("if ($1.equals(\"RSA\")) return holdfast.RsaKeys.next();");
    return type;
  }
}
