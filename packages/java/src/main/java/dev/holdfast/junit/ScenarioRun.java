package dev.holdfast.junit;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.function.Executable;

/** A scenario that has started, and the pending request for its result. */
record ScenarioRun(ClusterControl cluster, Future<Map<String, Object>> result) {
  static ScenarioRun start(ClusterControl cluster, Scenario scenario) {
    int id = Json.get(cluster.call("start-scenario", scenario.input()), "id");
    var result = new FutureTask<>(() -> cluster.call("wait-for-scenario", Map.of("id", id)));
    Thread.ofPlatform().daemon().name("holdfast-scenario").start(result);
    return new ScenarioRun(cluster, result);
  }

  List<String> repeat(Executable traffic) {
    return runOnce(
        () -> {
          do {
            traffic.execute();
            if (Thread.interrupted()) throw new InterruptedException();
          } while (!result.isDone());
        });
  }

  List<String> runOnce(Executable traffic) {
    Map<String, Object> output;
    try {
      traffic.execute();
      output = awaitResult();
    } catch (Throwable failure) {
      cancel(failure);
      throw ScenarioRun.<RuntimeException>rethrow(failure);
    }
    if (!Json.<Boolean>get(output, "metTraffic")) {
      String name = Json.get(output, "name");
      throw new AssertionError(
          "The scenario " + name + " was cancelled, so its test is incomplete.");
    }
    return List.copyOf(Json.<List<String>>get(output, "steps"));
  }

  private Map<String, Object> awaitResult() throws Throwable {
    try {
      return result.get();
    } catch (ExecutionException error) {
      if (error.getCause() instanceof HoldfastException cause
          && cause.getCode() == ErrorCode.INVALID_STATE) {
        throw new AssertionError(cause.getMessage(), cause);
      }
      throw error.getCause();
    }
  }

  /** A scenario that still waits for a request would otherwise strike the next test. */
  private void cancel(Throwable failure) {
    boolean wasInterrupted = Thread.interrupted();
    try {
      cluster.call("cancel-scenarios", Map.of());
    } catch (HoldfastException error) {
      failure.addSuppressed(error);
    } finally {
      if (wasInterrupted) Thread.currentThread().interrupt();
    }
  }

  /** Throws a checked exception unwrapped and undeclared, as JUnit's own assertions do. */
  @SuppressWarnings("unchecked")
  private static <T extends Throwable> T rethrow(Throwable failure) throws T {
    throw (T) failure;
  }
}
