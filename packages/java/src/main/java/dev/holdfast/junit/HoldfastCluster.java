package dev.holdfast.junit;

import java.net.URI;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A temporary Holdfast cluster on free ports. In a static field, it serves all tests of the class.
 * In an instance field, each test gets a new cluster.
 *
 * <pre><code>
 * &#64;RegisterExtension
 * final HoldfastCluster cluster = new HoldfastCluster().withTopic("orders", 3);
 *
 * &#64;Test
 * void keepsOrdersWhenTheLeaderCrashes() {
 *   var shop = new Shop(cluster.getBootstrapServers());
 *   cluster.repeatDuring(Scenario.named("unreplicated-tail"), shop::placeOrder);
 *   cluster.assertNoDataLoss();
 * }
 * </code></pre>
 *
 * <p>Without JUnit, use {@link #start()} and {@link #close()}. A cluster never outlives the JVM,
 * even if the JVM is killed. All methods are thread-safe.
 */
public final class HoldfastCluster
    implements ClusterControl, BeforeAllCallback, BeforeEachCallback, AutoCloseable {
  private final List<String> options = new ArrayList<>();

  /** The broker configs. They are not among the options, because one may be a password. */
  private final Map<String, String> config = new LinkedHashMap<>();

  /** Null unless the cluster is running. */
  private ClusterProcess process;

  /** The number of running test classes and tests that use the cluster. */
  private int leaseCount;

  /** Describes a cluster of three nodes with Apache Kafka's defaults, without starting it. */
  public HoldfastCluster() {}

  /**
   * Sets the number of nodes.
   *
   * @param count the number of nodes; 3 by default
   * @return this cluster
   */
  public HoldfastCluster withNodes(int count) {
    return withOption("--nodes", count);
  }

  /**
   * Sets the profile, which supplies the defaults of the broker configs.
   *
   * @param profile the profile; {@link Profile#KAFKA} by default
   * @return this cluster
   */
  public HoldfastCluster withProfile(Profile profile) {
    return withOption("--profile", Json.nameOf(profile));
  }

  /**
   * Sets a broker config on all nodes.
   *
   * @param key the config's name, such as {@code min.insync.replicas}
   * @param value a string, number or boolean
   * @return this cluster
   */
  public synchronized HoldfastCluster withConfig(String key, Object value) {
    checkNotRunning();
    config.put(key, String.valueOf(value));
    return this;
  }

  /**
   * Adds a topic that exists once the cluster has started.
   *
   * @param name the topic's name
   * @param partitions the number of partitions
   * @return this cluster
   */
  public HoldfastCluster withTopic(String name, int partitions) {
    return withOption("--topic", name + ":" + partitions);
  }

  /**
   * Sets configs of a consumer group or a share group when the cluster starts.
   *
   * @param group the group's id
   * @param config group configs, such as {@code share.auto.offset.reset}
   * @return this cluster
   */
  public HoldfastCluster withGroup(String group, Map<String, ?> config) {
    config.forEach((key, value) -> withOption("--group", group + ":" + key + "=" + value));
    return this;
  }

  /**
   * Starts the cluster unless it is running, and waits until it is healthy.
   *
   * @return this cluster
   * @throws HoldfastException if an option is invalid, or the engine cannot run here
   */
  public synchronized HoldfastCluster start() {
    if (process == null) process = ClusterProcess.start(Engine.launcher(), options, config);
    return this;
  }

  /** Stops the cluster if it is running, and removes its data. */
  @Override
  public synchronized void close() {
    ClusterProcess stopping = process;
    process = null;
    if (stopping != null) stopping.stop();
  }

  /**
   * {@return the value for {@code bootstrap.servers}} Starts the cluster if necessary, because
   * Spring may evaluate a {@code @DynamicPropertySource} before JUnit has called this extension.
   */
  public synchronized String getBootstrapServers() {
    return start().running().bootstrapServers();
  }

  /** {@return the value for {@code schema.registry.url}} It does not check compatibility. */
  public String getSchemaRegistryUrl() {
    return Json.get(call("info", Map.of()), "schemaRegistryUrl");
  }

  /**
   * {@return the address of the control API} In a browser, it opens the cluster's console. Its path
   * is the cluster's token: append to it, and keep it secret.
   */
  public URI getControlUrl() {
    return running().controlUrl();
  }

  @Override
  public Map<String, Object> call(String operation, Map<String, ?> input) {
    return ControlClient.call(getControlUrl(), operation, input);
  }

  /**
   * Asserts that the cluster still has every record that it has acknowledged or delivered, and that
   * no consumer group has skipped one. The audit covers everything since the cluster started. It
   * cannot see a record that the application drops: assert on the application's output as well.
   *
   * @throws AssertionError with the audit's summary, if the audit fails or is inconclusive
   */
  public void assertNoDataLoss() {
    assertNoDataLoss(AuditOptions.defaults());
  }

  /**
   * Like {@link #assertNoDataLoss()}, with options.
   *
   * @param options what else fails the audit, and where its report goes
   * @throws AssertionError with the audit's summary, if the audit fails or is inconclusive
   */
  public void assertNoDataLoss(AuditOptions options) {
    audit(options).assertPassed();
  }

  /**
   * Audits the cluster without asserting anything.
   *
   * @param options what else fails the audit, and where its report goes
   * @return the verdict and its summary
   */
  public Audit audit(AuditOptions options) {
    return AuditCommand.run(Engine.launcher(), getControlUrl(), options);
  }

  @Override
  public void beforeAll(ExtensionContext context) {
    leaseTo(context);
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    leaseTo(context);
  }

  private synchronized HoldfastCluster withOption(String name, Object value) {
    checkNotRunning();
    options.add(name + "=" + value);
    return this;
  }

  private void checkNotRunning() {
    if (process != null) {
      throw new IllegalStateException("Configure the cluster before it starts: it is running.");
    }
  }

  private synchronized ClusterProcess running() {
    if (process != null) return process;
    throw new HoldfastException(
        ErrorCode.CLOSED,
        "The cluster is not running: annotate its field with @RegisterExtension, or call start().");
  }

  /**
   * Keeps the cluster running until the class or test has ended. JUnit closes its store after all
   * callbacks, so Spring's {@code @DirtiesContext} shuts the application down before the brokers.
   */
  private synchronized void leaseTo(ExtensionContext context) {
    start();
    leaseCount++;
    Lease lease = new Lease();
    context.getStore(ExtensionContext.Namespace.create(HoldfastCluster.class)).put(lease, lease);
  }

  private final class Lease implements AutoCloseable {
    @Override
    public void close() {
      synchronized (HoldfastCluster.this) {
        if (--leaseCount == 0) HoldfastCluster.this.close();
      }
    }
  }
}
