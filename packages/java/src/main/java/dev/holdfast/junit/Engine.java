package dev.holdfast.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The engine in the {@code holdfast-engine} jar: the {@code holdfast} command and its Node runtime.
 *
 * <p>The jar's {@code index.txt} starts with a hash of the contents, followed by one line per file,
 * such as {@code rwxr-xr-x bin/holdfast}. A class loader can neither list files nor tell their mode.
 */
final class Engine {
  private static Path launcher;

  private final ClassLoader resources;
  private final String platform;
  private final String version;

  Engine(ClassLoader resources, String platform, String version) {
    this.resources = resources;
    this.platform = platform;
    this.version = version;
  }

  /** Returns the {@code holdfast} command for this machine, and unpacks it on first use. */
  static synchronized Path launcher() {
    if (launcher == null) {
      String platform = platformOf(System.getProperty("os.name"), System.getProperty("os.arch"));
      Engine engine = new Engine(Engine.class.getClassLoader(), platform, ownVersion());
      launcher = engine.unpackInto(Cache.of(System.getenv())).resolve("bin/holdfast");
    }
    return launcher;
  }

  /** Starts the command. It inherits no stream, because Surefire owns the JVM's stdin and stdout. */
  static Process spawn(Path launcher, List<String> arguments, Map<String, String> secrets) {
    List<String> command = new ArrayList<>(List.of(launcher.toString()));
    command.addAll(arguments);
    ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
    builder.environment().remove("FORCE_COLOR");
    // Every user of the machine can read a process's arguments, but not its environment.
    builder.environment().putAll(secrets);
    try {
      return builder.start();
    } catch (IOException error) {
      throw new HoldfastException(
          ErrorCode.START_FAILED,
          "Cannot run %s: set HOLDFAST_CACHE_DIR to a directory in which programs may run."
              .formatted(launcher),
          error);
    }
  }

  /** Returns the classifier of the engine jar for the JVM's {@code os.name} and {@code os.arch}. */
  static String platformOf(String osName, String osArch) {
    if (osName.startsWith("Windows")) {
      throw new HoldfastException(
          ErrorCode.START_FAILED, "Holdfast does not run on Windows: run the tests inside WSL 2.");
    }
    return switch (osName + "/" + osArch) {
      case "Linux/amd64" -> "linux-x64";
      case "Linux/aarch64" -> "linux-arm64";
      case "Mac OS X/x86_64" -> "darwin-x64";
      case "Mac OS X/aarch64" -> "darwin-arm64";
      default ->
          throw new HoldfastException(
              ErrorCode.START_FAILED,
              "Holdfast does not run on %s (%s): run the tests on Linux or macOS, on x64 or arm64."
                  .formatted(osName, osArch));
    };
  }

  /** Returns the engine's directory in the cache. */
  Path unpackInto(Cache cache) {
    List<String> index = index();
    String name = String.join("-", version, platform, index.getFirst());
    return cache.ensure(name, directory -> copy(index.subList(1, index.size()), directory));
  }

  private List<String> index() {
    try (InputStream index = open("index.txt")) {
      return new String(index.readAllBytes(), UTF_8).lines().toList();
    } catch (IOException error) {
      throw new HoldfastException(
          ErrorCode.START_FAILED,
          ("Holdfast's engine is not on the class path: add the test dependency"
                  + " dev.holdfast:holdfast-engine:%s:%s (in Gradle, as testRuntimeOnly).")
              .formatted(version, platform),
          error);
    }
  }

  private void copy(List<String> entries, Path directory) throws IOException {
    for (String entry : entries) {
      String[] modeAndPath = entry.split(" ", 2);
      Path file = directory.resolve(modeAndPath[1]);
      Files.createDirectories(file.getParent());
      try (InputStream contents = open("files/" + modeAndPath[1])) {
        Files.copy(contents, file);
      }
      Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(modeAndPath[0]));
    }
  }

  private InputStream open(String path) throws FileNotFoundException {
    String name = String.join("/", "dev/holdfast/engine", version, platform, path);
    InputStream contents = resources.getResourceAsStream(name);
    if (contents == null) throw new FileNotFoundException(name);
    return contents;
  }

  private static String ownVersion() {
    try (InputStream text = Engine.class.getResourceAsStream("version.txt")) {
      return new String(text.readAllBytes(), UTF_8).strip();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
