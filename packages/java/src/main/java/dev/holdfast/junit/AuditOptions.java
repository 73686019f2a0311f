package dev.holdfast.junit;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** The options of {@code holdfast audit}. Instances are immutable. */
public final class AuditOptions {
  private final Map<String, Object> options;

  private AuditOptions(Map<String, Object> options) {
    this.options = options;
  }

  /** {@return the options of an audit for which duplicates and reordering are only warnings} */
  public static AuditOptions defaults() {
    return new AuditOptions(Map.of());
  }

  /**
   * Audits only these topics, as a test on a shared cluster should.
   *
   * @param topics the topics; the audit is inconclusive unless it has checked a record of each
   * @return a changed copy
   */
  public AuditOptions withTopics(String... topics) {
    return with("--topic", String.join(",", topics));
  }

  /**
   * Sets what the application promises.
   *
   * @param guarantees the promises; {@link Guarantee#AT_LEAST_ONCE} by default
   * @return a changed copy
   */
  public AuditOptions withGuarantees(Guarantee... guarantees) {
    String names = Arrays.stream(guarantees).map(Json::nameOf).collect(Collectors.joining(","));
    return with("--guarantee", names);
  }

  /**
   * Makes warnings fail the audit.
   *
   * @param kinds kinds of finding, such as {@code abandoned}
   * @return a changed copy
   */
  public AuditOptions failingOn(String... kinds) {
    return with("--fail-on", String.join(",", kinds));
  }

  /**
   * Accepts untested risks, which would otherwise make the audit inconclusive.
   *
   * @param risks each a code, or a code and a topic, such as {@code acks-below-all:metrics}
   * @return a changed copy
   */
  public AuditOptions allowing(String... risks) {
    return with("--allow", String.join(",", risks));
  }

  /**
   * Expects writes to fail, as with {@code NOT_ENOUGH_REPLICAS}. The producers must have finished.
   *
   * @param count the number of records whose write the test has seen fail; the audit fails if it
   *     finds more, and is inconclusive if it finds fewer
   * @return a changed copy
   */
  public AuditOptions withFailedWrites(int count) {
    return with("--failed-writes", count);
  }

  /**
   * Allows writes to fail under traffic, where a failed write may have been stored. Use it instead
   * of {@link #withFailedWrites}. The producers must have finished.
   *
   * @param count the number of records whose write the test has seen fail; the audit fails if it
   *     finds more
   * @return a changed copy
   */
  public AuditOptions withMaxFailedWrites(int count) {
    return with("--max-failed-writes", count);
  }

  /**
   * Writes {@code report.html}, {@code report.json} and {@code junit.xml}.
   *
   * @param directory the directory for these files
   * @return a changed copy
   */
  public AuditOptions withReport(Path directory) {
    return with("--report", directory);
  }

  List<String> arguments() {
    return options.entrySet().stream().map(each -> each.getKey() + "=" + each.getValue()).toList();
  }

  private AuditOptions with(String option, Object value) {
    return new AuditOptions(Json.with(options, option, value));
  }
}
