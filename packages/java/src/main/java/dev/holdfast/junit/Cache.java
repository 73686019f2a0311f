package dev.holdfast.junit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The unpacked engines in Holdfast's cache directory.
 *
 * <p>An entry is filled under a temporary name and then renamed, so an entry that exists is
 * complete. Concurrent JVMs each fill their own, and the first rename wins: there is no lock that a
 * killed JVM could leave behind.
 */
record Cache(Path directory) {
  private static final String PARTIAL_INFIX = ".partial-";

  /** The age at which a partial entry is assumed to belong to a JVM that was killed. */
  private static final Duration MAX_PARTIAL_AGE = Duration.ofDays(1);

  /** Writes the files of an entry. */
  interface Filler {
    void fill(Path directory) throws IOException;
  }

  /** Uses the same directory as the {@code holdfast} command. An empty variable counts as unset. */
  static Cache of(Map<String, String> environment) {
    String own = environment.getOrDefault("HOLDFAST_CACHE_DIR", "");
    String shared = environment.getOrDefault("XDG_CACHE_HOME", "");
    String home = environment.getOrDefault("HOME", "");
    if (home.isEmpty()) home = System.getProperty("user.home");
    if (shared.isEmpty()) shared = home + "/.cache";
    if (own.isEmpty()) own = shared + "/holdfast";
    return new Cache(Path.of(own, "engines").toAbsolutePath());
  }

  /** Returns an entry, and creates it if necessary. Nothing is written if it exists. */
  Path ensure(String name, Filler filler) {
    Path entry = directory.resolve(name);
    try {
      if (!Files.isDirectory(entry)) create(entry, filler);
    } catch (IOException error) {
      if (Files.isDirectory(entry)) return entry;
      throw new HoldfastException(
          ErrorCode.START_FAILED,
          ("Cannot unpack Holdfast's engine into %s: set HOLDFAST_CACHE_DIR to a writable directory"
                  + " with 200 MB of free space.")
              .formatted(directory),
          error);
    }
    return entry;
  }

  private void create(Path entry, Filler filler) throws IOException {
    Files.createDirectories(directory);
    removeAbandoned();
    Path partial = Files.createTempDirectory(directory, entry.getFileName() + PARTIAL_INFIX);
    try {
      filler.fill(partial);
      // A cache that is filled while an image is built may be read by another user.
      Files.setPosixFilePermissions(partial, PosixFilePermissions.fromString("rwxr-xr-x"));
      Files.move(partial, entry, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      tryToRemove(partial);
    }
  }

  private void removeAbandoned() throws IOException {
    long oldestMs = Instant.now().minus(MAX_PARTIAL_AGE).toEpochMilli();
    try (DirectoryStream<Path> all =
        Files.newDirectoryStream(directory, "*" + PARTIAL_INFIX + "*")) {
      for (Path partial : all) {
        if (partial.toFile().lastModified() < oldestMs) tryToRemove(partial);
      }
    }
  }

  private static void tryToRemove(Path tree) {
    try (Stream<Path> paths = Files.walk(tree)) {
      paths.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
    } catch (IOException | UncheckedIOException _) {
      // The tree was renamed, or another JVM is removing it. What remains only takes disk space.
    }
  }
}
