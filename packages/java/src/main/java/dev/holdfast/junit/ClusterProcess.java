package dev.holdfast.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * A running {@code holdfast cluster up --temporary}. The cluster stops when its stdin ends. The
 * operating system closes that pipe even if the JVM is killed, so no shutdown hook is needed.
 */
record ClusterProcess(Process process, String bootstrapServers, URI controlUrl) {
  private static final Logger LOGGER = System.getLogger("dev.holdfast");
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(60);

  /** Returns when the cluster is healthy. The engine limits how long that may take. */
  static ClusterProcess start(Path launcher, List<String> options, Map<String, String> config) {
    List<String> arguments = new ArrayList<>(List.of("cluster", "up", "--temporary", "--json"));
    arguments.addAll(options);
    Process process =
        Engine.spawn(launcher, arguments, Map.of("HOLDFAST_OVERRIDES", Json.format(config)));
    CompletableFuture<String> firstEvent = new CompletableFuture<>();
    Thread.ofPlatform().daemon().name("holdfast-output").start(() -> drain(process, firstEvent));
    try {
      Map<String, Object> ready = readyEventOf(firstEvent);
      Json.<List<String>>get(ready, "warnings").forEach(each -> LOGGER.log(Level.WARNING, each));
      return new ClusterProcess(
          process, Json.get(ready, "bootstrapServers"), URI.create(Json.get(ready, "controlUrl")));
    } catch (RuntimeException error) {
      stop(process);
      throw error;
    }
  }

  /** Returns when the nodes have exited and their data is removed. */
  void stop() {
    stop(process);
  }

  private static void stop(Process process) {
    try {
      process.getOutputStream().close();
      if (process.waitFor(STOP_TIMEOUT)) return;
      LOGGER.log(Level.WARNING, "Killing a cluster that did not stop in time.");
    } catch (InterruptedException _) {
      // Its stdin has ended, so the cluster stops whether or not this thread waits.
      Thread.currentThread().interrupt();
      return;
    } catch (IOException error) {
      LOGGER.log(Level.WARNING, "Killing a cluster whose stdin cannot be closed.", error);
    }
    process.descendants().forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly();
  }

  private static Map<String, Object> readyEventOf(CompletableFuture<String> firstEvent) {
    try {
      Map<String, Object> event = Json.parse(firstEvent.get());
      if (event.containsKey("error")) throw HoldfastException.of(Json.get(event, "error"));
      return event;
    } catch (ExecutionException error) {
      throw new HoldfastException(
          ErrorCode.START_FAILED, "The cluster did not start: " + error.getCause().getMessage());
    } catch (InterruptedException error) {
      throw HoldfastException.interrupted("starting the cluster", error);
    }
  }

  /** Reads the output to its end, because a full pipe would block the engine. */
  private static void drain(Process process, CompletableFuture<String> firstEvent) {
    StringBuilder diagnostics = new StringBuilder();
    try (BufferedReader output = process.inputReader(UTF_8)) {
      for (String line; (line = output.readLine()) != null; ) {
        LOGGER.log(Level.DEBUG, line);
        if (line.startsWith("{")) firstEvent.complete(line);
        else if (!firstEvent.isDone()) diagnostics.append('\n').append(line);
      }
      throw new IOException("the engine has exited." + diagnostics);
    } catch (IOException error) {
      firstEvent.completeExceptionally(error);
    }
  }
}
