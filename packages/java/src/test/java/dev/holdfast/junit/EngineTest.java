package dev.holdfast.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

class EngineTest {
  @TempDir Path directory;

  @Test
  void anUnsupportedPlatformNamesTheRemedy() {
    assertStartFails("inside WSL", () -> Engine.platformOf("Windows 11", "amd64"));
    assertStartFails("Linux or macOS", () -> Engine.platformOf("Linux", "s390x"));
  }

  @Test
  void aMissingJarNamesTheDependency() {
    Engine engine = new Engine(ClassLoader.getPlatformClassLoader(), "darwin-arm64", "1.2.3");
    assertStartFails(
        "dev.holdfast:holdfast-engine:1.2.3:darwin-arm64",
        () -> engine.unpackInto(new Cache(directory)));
  }

  @Test
  void theCacheIsWhereTheCommandHasIt() {
    assertEquals(
        Path.of("/own/engines"),
        Cache.of(Map.of("HOLDFAST_CACHE_DIR", "/own", "XDG_CACHE_HOME", "/xdg")).directory());
    assertEquals(
        Path.of("/xdg/holdfast/engines"),
        Cache.of(Map.of("HOLDFAST_CACHE_DIR", "", "XDG_CACHE_HOME", "/xdg")).directory());
    assertEquals(
        Path.of("/home/.cache/holdfast/engines"), Cache.of(Map.of("HOME", "/home")).directory());
  }

  @Test
  void anUnwritableCacheNamesTheVariable() throws IOException {
    // Root may write to a read-only directory, but not below a file.
    Cache cache = new Cache(Files.createFile(directory.resolve("file")).resolve("engines"));
    assertStartFails("set HOLDFAST_CACHE_DIR", () -> cache.ensure("entry", partial -> {}));
  }

  @Test
  void theLoserOfARaceUsesTheWinnersEntry() throws IOException {
    Cache cache = new Cache(directory);
    Path entry =
        cache.ensure(
            "entry",
            partial -> {
              Files.writeString(partial.resolve("file"), "loser");
              cache.ensure("entry", other -> Files.writeString(other.resolve("file"), "winner"));
            });
    assertEquals("winner", Files.readString(entry.resolve("file")));
    assertEquals(Set.of("entry"), Set.of(directory.toFile().list()));
  }

  @Test
  void anEntryIsInvisibleUntilItIsComplete() {
    new Cache(directory)
        .ensure("entry", partial -> assertFalse(Files.exists(directory.resolve("entry"))));
  }

  @Test
  void onlyAnOldPartialEntryIsRemoved() throws IOException {
    Path abandoned = Files.createDirectories(directory.resolve("entry.partial-1/bin")).getParent();
    Files.setLastModifiedTime(abandoned, FileTime.fromMillis(1_000));
    Files.createDirectory(directory.resolve("entry.partial-2"));
    new Cache(directory).ensure("entry", partial -> {});
    assertEquals(Set.of("entry", "entry.partial-2"), Set.of(directory.toFile().list()));
  }

  @Test
  void anEngineThatExitsShowsItsOutput() throws IOException {
    Path launcher = script("echo 'needs glibc' >&2; exit 1");
    assertStartFails("needs glibc", () -> ClusterProcess.start(launcher, List.of(), Map.of()));
  }

  private Path script(String text) throws IOException {
    Path script = Files.writeString(directory.resolve("holdfast"), "#!/bin/sh\n" + text);
    assertTrue(script.toFile().setExecutable(true));
    return script;
  }

  private static void assertStartFails(String phrase, Executable action) {
    HoldfastException error = assertThrows(HoldfastException.class, action);
    assertEquals(ErrorCode.START_FAILED, error.getCode());
    assertTrue(error.getMessage().contains(phrase), error.getMessage());
  }
}
