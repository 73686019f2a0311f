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
    List<String> arguments = new ArrayList<>(List.of("audit", "--json"));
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
      case 0 -> auditOf(Verdict.PASSED, documentIn(output));
      case 3 -> auditOf(Verdict.FAILED, documentIn(output));
      case 4 -> auditOf(Verdict.INCONCLUSIVE, documentIn(output));
      case 2 -> {
        Map<String, Object> error = Json.get(documentIn(output), "error");
        throw new HoldfastException(ErrorCode.INVALID_ARGUMENT, Json.get(error, "message"));
      }
      default ->
          throw new HoldfastException(
              ErrorCode.INTERNAL, "The audit exited with code " + exitCode + ": " + output);
    };
  }

  private static Audit auditOf(Verdict verdict, Map<String, Object> report) {
    List<String> caveats = new ArrayList<>();
    List<String> allowed = report.containsKey("allowed") ? Json.get(report, "allowed") : List.of();
    if (!allowed.isEmpty()) {
      caveats.add("Allowed, and not tested: " + String.join(", ", allowed) + ".");
    }
    for (var each : Json.<List<Map<String, Object>>>get(report, "assumptions")) {
      caveats.add(Json.get(each, "statement") + ": try withProfile(Profile.KAFKA).");
    }
    return new Audit(verdict, Json.get(report, "summary"), List.copyOf(caveats));
  }

  /** The output also has the lines of stderr, such as the progress of a long audit. */
  private static Map<String, Object> documentIn(String output) {
    return Json.parse(output.lines().filter(line -> line.startsWith("{")).findAny().orElse(output));
  }
}
