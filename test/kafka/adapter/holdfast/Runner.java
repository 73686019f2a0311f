package holdfast;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Map;
import java.util.Set;
import java.util.Timer;
import java.util.TimerTask;
import java.util.regex.Pattern;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.slf4j.LoggerFactory;

/**
 * The JVM of one job. It reads a {@link Task} from each line of standard input, runs it with JUnit,
 * and writes the events that worker.ts declares to standard output, as JSON lines. All other output
 * goes to standard error.
 */
public final class Runner implements TestExecutionListener {
  /**
   * @param methods the test methods to run, or none for all
   * @param wordingTests the tests in which {@link Wording} applies, as Class#method
   * @param skippedTests the reason for each Class#method that is not to run
   * @param limitMs the time after which one test is interrupted
   */
  record Task(
      String className,
      Set<String> methods,
      Set<String> wordingTests,
      Map<String, String> skippedTests,
      long limitMs) {
    String simpleClassName() {
      return className.substring(className.lastIndexOf('.') + 1);
    }
  }

  private static final ObjectMapper JSON = new ObjectMapper();
  private static final PrintStream EVENTS = System.out;
  private static final Timer WATCHDOG = new Timer("watchdog", true);
  private static final Pattern CLIENT_THREAD =
      Pattern.compile("kafka-(admin|producer|coordinator)|consumer_background|StreamThread");

  private final Task task;
  private TimerTask interruption;

  private Runner(Task task) {
    this.task = task;
  }

  public static void main(String[] args) throws IOException {
    System.setOut(System.err);
    // Bind the log to this stream now, before a test replaces the stream to capture a tool's
    // output.
    LoggerFactory.getLogger(Runner.class);
    Launcher launcher = LauncherFactory.create();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      Runner runner = new Runner(JSON.readValue(line, Task.class));
      Selection.task = runner.task;
      launcher.execute(runner.request(), runner);
      send(Map.of("kind", "done", "hasLeaks", hasLeaks()));
    }
    System.exit(0);
  }

  private LauncherDiscoveryRequest request() {
    PostDiscoveryFilter byMethod =
        test ->
            FilterResult.includedIf(
                task.methods().isEmpty()
                    || test.getSource().orElse(null) instanceof MethodSource source
                        && task.methods().contains(source.getMethodName()));
    return LauncherDiscoveryRequestBuilder.request()
        .selectors(DiscoverySelectors.selectClass(task.className()))
        .filters(byMethod)
        .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
        // Selection reads the names of a variant's arguments.
        .configurationParameter(
            "junit.jupiter.params.displayname.default", "{displayName}.{argumentsWithNames}")
        // The task's limit replaces those of the tests, which assume a core for each JVM.
        .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled")
        .build();
  }

  @Override
  public void executionStarted(TestIdentifier test) {
    if (!test.isTest()) return;
    System.err.printf("%n=== %s: %s%n", nameOf(test), test.getDisplayName());
    Node.forgetStopped();
    RunningTest.begin(task.wordingTests().contains(methodOf(test)));
    Thread testThread = Thread.currentThread();
    interruption =
        new TimerTask() {
          @Override
          public void run() {
            System.err.println("Interrupting the test: it has reached its time limit");
            testThread.interrupt();
          }
        };
    WATCHDOG.schedule(interruption, task.limitMs());
  }

  @Override
  public void executionSkipped(TestIdentifier test, String reason) {
    send(Map.of("kind", "skipped", "test", nameOf(test), "reason", reason));
  }

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    if (test.isTest()) interruption.cancel();
    // Clear the flag, which would otherwise interrupt the next test.
    Thread.interrupted();
    switch (result.getStatus()) {
      case SUCCESSFUL -> {
        if (test.isTest()) reportPass(test);
      }
      case ABORTED -> executionSkipped(test, result.getThrowable().orElseThrow().toString());
      case FAILED -> reportFailure(test, result.getThrowable().orElseThrow());
    }
  }

  private void reportPass(TestIdentifier test) {
    send(
        Map.of(
            "kind",
            "passed",
            "test",
            nameOf(test),
            "hasIgnoredWording",
            RunningTest.current().hasIgnoredWording,
            "hasCluster",
            RunningTest.current().hasCluster));
  }

  private void reportFailure(TestIdentifier test, Throwable error) {
    error.printStackTrace();
    Set<String> missing = RunningTest.current().missingInternals;
    String message =
        missing.isEmpty()
            ? withRootCause(error)
            : "Needs Kafka's internals: " + String.join(", ", missing);
    send(Map.of("kind", "failed", "test", nameOf(test), "message", message));
  }

  /** Kafka's harnesses wrap the telling error in one such as "Failed to start Raft server". */
  private static String withRootCause(Throwable error) {
    Throwable root = error;
    while (root.getCause() != null) root = root.getCause();
    String text = error.toString();
    return text.contains(root.toString()) ? text : text + ", caused by " + root;
  }

  /** Returns Class#method, with JUnit's number for a variant: "FetchTest#testFetch[2]". */
  private String nameOf(TestIdentifier test) {
    UniqueId.Segment last = test.getUniqueIdObject().getLastSegment();
    boolean isVariant = last.getType().equals("test-template-invocation");
    return methodOf(test) + (isVariant ? "[" + last.getValue().substring(1) + "]" : "");
  }

  /** Returns Class#method, or only the class for its own set-up. */
  private String methodOf(TestIdentifier test) {
    String className = task.simpleClassName();
    return test.getSource().orElse(null) instanceof MethodSource source
        ? className + "#" + source.getMethodName()
        : className;
  }

  /**
   * Whether a test has left a node or a client running. Kafka's check for leaked threads would fail
   * the next class.
   */
  private static boolean hasLeaks() {
    return Node.running().findAny().isPresent()
        || Thread.getAllStackTraces().keySet().stream()
            .map(Thread::getName)
            .anyMatch(CLIENT_THREAD.asPredicate());
  }

  private static void send(Map<String, Object> event) {
    EVENTS.println(JSON.valueToTree(event).toString());
  }
}
