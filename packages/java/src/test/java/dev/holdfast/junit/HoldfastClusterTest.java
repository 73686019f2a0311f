package dev.holdfast.junit;

import static dev.holdfast.junit.NodeSelector.leaderOf;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class HoldfastClusterTest {
  @RegisterExtension
  static final HoldfastCluster CLUSTER =
      new HoldfastCluster()
          .withProfile(Profile.DURABLE)
          .withConfig("ssl.truststore.password", "a-password-of-the-test")
          .withTopic("orders", 1);

  /** Read before JUnit calls the extension, as Spring may do. */
  private static final String EARLY_SERVERS = CLUSTER.getBootstrapServers();

  private static final List<Path> DATA_OF_SINGLE_TESTS = new ArrayList<>();

  @AfterAll
  static void theClusterOfTheClassOutlivesTestsAndNestedClasses() {
    assertEquals(EARLY_SERVERS, CLUSTER.getBootstrapServers());
    DATA_OF_SINGLE_TESTS.forEach(data -> assertFalse(Files.exists(data)));
  }

  @Test
  void aScenarioWithoutTrafficFails() {
    Scenario scenario = Scenario.named("lost-ack").withTimeout(Duration.ofMillis(1));
    assertFails("met no request", () -> CLUSTER.runDuring(scenario, () -> {}));
    assertFails("met no request", () -> CLUSTER.repeatDuring(scenario, () -> {}));
  }

  @Test
  void anExceptionInTheTrafficCancelsTheScenario() {
    Scenario scenario = Scenario.named("lost-ack").withTimeout(Duration.ofHours(1));
    IOException failure = new IOException();
    Executable traffic =
        () -> {
          throw failure;
        };
    // Scenarios run one at a time, so the second would wait for a first that was not cancelled.
    assertSame(
        failure, assertThrows(IOException.class, () -> CLUSTER.runDuring(scenario, traffic)));
    assertSame(
        failure, assertThrows(IOException.class, () -> CLUSTER.repeatDuring(scenario, traffic)));
  }

  @Test
  void anInterruptionEndsTheWaitForAScenario() {
    Scenario scenario = Scenario.named("lost-ack").withTimeout(Duration.ofHours(1));
    Executable traffic = () -> Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, () -> CLUSTER.runDuring(scenario, traffic));
    assertThrows(InterruptedException.class, () -> CLUSTER.repeatDuring(scenario, traffic));
  }

  @Test
  void aDuplicateFailsTheAuditOnlyUnderExactlyOnce(@TempDir Path report) throws Exception {
    int fault = CLUSTER.injectRequestFault(RequestFault.dropResponse("Produce").times(1));
    send(CLUSTER, "orders");
    assertEquals(1, CLUSTER.waitForHit(fault));

    CLUSTER.assertNoDataLoss(AuditOptions.defaults().withReport(report));
    assertTrue(Files.exists(report.resolve("report.html")));
    AuditOptions named = AuditOptions.defaults().withTopics("orders", "unused");
    assertFails("No record of unused", () -> CLUSTER.assertNoDataLoss(named));
    AuditOptions oneFailure = AuditOptions.defaults().withFailedWrites(1);
    assertFails("the test expects 1", () -> CLUSTER.assertNoDataLoss(oneFailure));
    CLUSTER.assertNoDataLoss(AuditOptions.defaults().withMaxFailedWrites(1));
    AuditOptions exactlyOnce = AuditOptions.defaults().withGuarantees(Guarantee.EXACTLY_ONCE);
    assertFails("duplicated", () -> CLUSTER.assertNoDataLoss(exactlyOnce));
    assertEquals(
        Verdict.FAILED, CLUSTER.audit(AuditOptions.defaults().failingOn("duplicated")).verdict());
  }

  @Test
  void aPassPrintsItsAssumptionsOnce() throws Exception {
    CLUSTER.createTopic("single", 1, List.of(1), Map.of());
    send(CLUSTER, "single");
    Audit audit = CLUSTER.audit(AuditOptions.defaults().withTopics("single"));
    assertEquals(
        "holdfast: Assumed for single: fsync of every write."
            + " Kafka's default is none: try withProfile(Profile.KAFKA).",
        stderrOf(audit::assertPassed));
    assertEquals("", stderrOf(audit::assertPassed));
  }

  @Test
  void killingTheLeaderElectsAnother() {
    int leader = CLUSTER.findNode(leaderOf("orders", 0));
    int follower = leader % 3 + 1;
    CLUSTER.createTopic("pair", 1, List.of(leader, follower), Map.of());
    CLUSTER.kill(NodeSelector.node(leader));
    assertEquals(follower, CLUSTER.waitForLeaderChange("pair", 0, leader).leader().orElseThrow());
    assertEquals(List.of(follower), CLUSTER.waitForIsr("pair", 0, 1).isr());
    assertNotEquals(leader, CLUSTER.findNode(leaderOf("orders", 0)));
    CLUSTER.startNodes(NodeSelector.allNodes());
    CLUSTER.waitUntilHealthy();
    assertEquals(3, CLUSTER.partitionsOf("orders").get(0).isr().size());
  }

  @Test
  void readsTheRecordsOfATopic() throws Exception {
    CLUSTER.createTopic("shipments", 1, Map.of());
    send(CLUSTER, "shipments");
    assertEquals(
        List.of(new TopicRecord(0, 0, null, "order", List.of())), CLUSTER.readTopic("shipments"));
  }

  @Test
  void noProcessHasAPasswordInItsArguments() {
    String arguments =
        ProcessHandle.current()
            .descendants()
            .map(process -> process.info().commandLine().orElse(""))
            .toList()
            .toString();
    assertTrue(arguments.contains("--temporary"));
    assertFalse(arguments.contains("a-password-of-the-test"));
  }

  @Test
  void errorsHaveTheCodeOfTheApi() {
    assertCode(ErrorCode.NOT_FOUND, () -> CLUSTER.call("no such operation", Map.of()));
    assertCode(ErrorCode.INVALID_ARGUMENT, () -> CLUSTER.call("heal", Map.of("node", 1)));
    assertCode(
        ErrorCode.INVALID_ARGUMENT, () -> CLUSTER.call("heal", Map.of("x", URI.create("x"))));
    assertCode(
        ErrorCode.INVALID_ARGUMENT, () -> CLUSTER.audit(AuditOptions.defaults().failingOn("x")));
    assertCode(ErrorCode.INVALID_CONFIG, () -> new HoldfastCluster().withConfig("a.b", 1).start());
    assertCode(ErrorCode.CLOSED, () -> new HoldfastCluster().assertNoDataLoss());
    assertThrows(IllegalStateException.class, () -> CLUSTER.withNodes(1));
  }

  @Nested
  class WithAClusterPerTest {
    @RegisterExtension
    final HoldfastCluster own =
        new HoldfastCluster()
            .withNodes(1)
            .withGroup("workers", Map.of("share.auto.offset.reset", "earliest"));

    @Test
    void aGroupGetsItsConfigs() {
      own.configureGroup("workers", Map.of("share.delivery.count.limit", 3));
      Map<String, Object> config =
          Map.of("share.auto.offset.reset", "latest", "share.delivery.count.limit", 4);
      assertEquals(
          Map.of("share.auto.offset.reset", "earliest", "share.delivery.count.limit", "3"),
          own.call("configure-group", Map.of("group", "workers", "config", config))
              .get("previous"));
    }

    @RepeatedTest(2)
    void eachTestGetsAnEmptyCluster() {
      assertEquals(List.of(), own.partitionsOf("payments"));
      own.createTopic("payments", 1, Map.of());
      Map<String, Object> info = own.call("info", Map.of());
      assertEquals("kafka", info.get("profile"));
      DATA_OF_SINGLE_TESTS.add(Path.of((String) info.get("dataDir")));
    }

    @Test
    void anInconclusiveAuditIsNoPass() {
      assertEquals(Verdict.INCONCLUSIVE, own.audit(AuditOptions.defaults()).verdict());
      assertFails("INCONCLUSIVE", own::assertNoDataLoss);
    }

    @Test
    void weakAcksPassOnlyIfTheyAreAllowed() throws Exception {
      own.createTopic("app.metrics", 1, Map.of());
      Map<String, Object> config =
          Map.of("bootstrap.servers", own.getBootstrapServers(), "acks", "1");
      var serializer = new StringSerializer();
      try (var producer = new KafkaProducer<>(config, serializer, serializer)) {
        producer.send(new ProducerRecord<>("app.metrics", "one")).get();
      }
      AuditOptions options = AuditOptions.defaults();
      assertEquals(Verdict.INCONCLUSIVE, own.audit(options).verdict());
      Audit audit = own.audit(options.allowing("acks-below-all"));
      assertEquals(
          "holdfast: Allowed, and not tested: acks-below-all:app.metrics.",
          stderrOf(audit::assertPassed));
    }

    @Test
    void aScenarioThatCannotActFails() {
      own.createTopic("payments", 1, Map.of());
      assertFails(
          "no other replica",
          () -> own.runDuring(Scenario.named("leader-move"), () -> send(own, "payments")));
    }
  }

  private static void send(HoldfastCluster cluster, String topic) throws Exception {
    Map<String, Object> config =
        Map.of("bootstrap.servers", cluster.getBootstrapServers(), "enable.idempotence", false);
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(config, text, text)) {
      producer.send(new ProducerRecord<>(topic, "order")).get();
    }
  }

  private static String stderrOf(Runnable action) {
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    PrintStream stderr = System.err;
    System.setErr(new PrintStream(printed));
    try {
      action.run();
    } finally {
      System.setErr(stderr);
    }
    return printed.toString().strip();
  }

  private static void assertFails(String phrase, Executable action) {
    String message = assertThrows(AssertionError.class, action).getMessage();
    assertTrue(message.contains(phrase), message);
  }

  private static void assertCode(ErrorCode code, Executable action) {
    assertEquals(code, assertThrows(HoldfastException.class, action).getCode());
  }
}
