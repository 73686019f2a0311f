package holdfast;

import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.engine.UniqueId;

/**
 * Skips tests within the chosen classes. Each reason is a key in expected.ts, which explains it.
 */
public final class Selection implements ExecutionCondition {
  private static final Pattern UNSUPPORTED =
      Pattern.compile("Streams?Group|Delegation|(?i:protocol ?= ?\"?streams)");

  private static final Pattern LAYOUT = Pattern.compile("Raft-(Isolated|Combined)");

  /** Set by the runner, because JUnit creates this class through its service loader. */
  static Runner.Task task;

  /** The layout of each test's first variant. A few tests list their layouts in random order. */
  private final Map<Method, String> layouts = new HashMap<>();

  @Override
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    // A template stands for all variants of a test. Deciding on each variant lets each be counted.
    boolean isTemplate =
        UniqueId.parse(context.getUniqueId()).getLastSegment().getType().equals("test-template");
    if (context.getTestMethod().isEmpty() || isTemplate)
      return ConditionEvaluationResult.enabled(null);

    Method method = context.getRequiredTestMethod();
    String variant = context.getDisplayName();
    Matcher layout = LAYOUT.matcher(variant);
    if (layout.find()) {
      String first = layouts.computeIfAbsent(method, key -> layout.group());
      if (!first.equals(layout.group())) return ConditionEvaluationResult.disabled("combined");
    }
    String reason = task.skippedTests().get(task.simpleClassName() + "#" + method.getName());
    if (reason != null) return ConditionEvaluationResult.disabled(reason);
    return UNSUPPORTED.matcher(method.getName() + " " + variant).find()
        ? ConditionEvaluationResult.disabled("unsupported")
        : ConditionEvaluationResult.enabled(null);
  }
}
