package dev.holdfast.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/** Runs {@code holdfast audit}, so that the verdict and its text are the engine's own. */
final class AuditCommand {
  private AuditCommand() {}

  static Audit run(Path launcher, URI controlUrl, AuditOptions options) {
    List<String> arguments = new ArrayList<>(List.of("audit"));
    arguments.addAll(options.arguments());
    Process process =
        Engine.spawn(launcher, arguments, Map.of("HOLDFAST_CONTROL_URL", controlUrl.toString()));
    // A read from a pipe ignores interruption, so it runs on a thread of its own.
    var output = new FutureTask<>(() -> outputOf(process));
    Thread.ofPlatform().daemon().name("holdfast-audit").start(output);
    try {
      return auditOf(process.waitFor(), output.get());
    } catch (InterruptedException error) {
      throw HoldfastException.interrupted("auditing the cluster", error);
    } catch (ExecutionException error) {
      throw new HoldfastException(ErrorCode.INTERNAL, "Cannot read the audit.", error.getCause());
    } finally {
      process.destroy();
    }
  }

  private static String outputOf(Process process) throws IOException {
    return new String(process.getInputStream().readAllBytes(), UTF_8).strip();
  }

  private static Audit auditOf(int exitCode, String output) {
    return switch (exitCode) {
      case 0 -> new Audit(Verdict.PASSED, output);
      case 3 -> new Audit(Verdict.FAILED, output);
      case 4 -> new Audit(Verdict.INCONCLUSIVE, output);
      case 2 -> throw new HoldfastException(ErrorCode.INVALID_ARGUMENT, output);
      default ->
          throw new HoldfastException(
              ErrorCode.INTERNAL, "The audit exited with code " + exitCode + ": " + output);
    };
  }
}
