package dev.holdfast.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks what is read from {@code holdfast audit}, with a script in its place. */
class AuditCommandTest {
  @TempDir Path directory;

  @Test
  void theCaveatsAreTheFieldsOfTheReport() throws IOException {
    Audit audit =
        audit(
            0,
            "{'summary':'','allowed':['a:b','c'],'assumptions':[{'statement':'Assumed: fsync'}]}");
    assertEquals(
        List.of(
            "Allowed, and not tested: a:b, c.",
            "Assumed: fsync: try withProfile(Profile.KAFKA)."),
        audit.caveats());
  }

  @Test
  void aFailureHasTheSummary() throws IOException {
    Audit audit = audit(3, "{'summary':'The summary','assumptions':[]}");
    assertEquals(
        "The summary", assertThrows(AssertionError.class, audit::assertPassed).getMessage());
  }

  @Test
  void aUsageErrorHasTheMessageOfTheEngine() {
    var error =
        assertThrows(HoldfastException.class, () -> audit(2, "{'error':{'message':'No topic'}}"));
    assertTrue(error.getMessage().endsWith("No topic"), error.getMessage());
  }

  private Audit audit(int exitCode, String document) throws IOException {
    Path launcher = directory.resolve("holdfast");
    Files.writeString(
        launcher,
        "#!/bin/sh\necho 'Auditing the cluster (10 s)' >&2\necho '%s'\nexit %d\n"
            .formatted(document.replace('\'', '"'), exitCode));
    assertTrue(launcher.toFile().setExecutable(true));
    return AuditCommand.run(launcher, URI.create(""), AuditOptions.defaults());
  }
}
