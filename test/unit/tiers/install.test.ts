import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { runProgram } from "../../support/programs.ts";

/** Stand-ins for the programs of root on Debian. No other program is on the PATH, so nothing can be installed. */
const PROGRAMS = { id: "echo 0", flock: 'shift 2; "$@"', "apt-get": 'echo "apt-get $*" >&2' };

function runAsRoot(command: string, ...variables: string[]) {
  return withTemporaryFolder(async (folder) => {
    for (const [name, script] of Object.entries(PROGRAMS)) {
      await writeFile(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
    const bash = ["/bin/bash", "--norc", ...command.split(" ")];
    return runProgram("env", ["-i", `PATH=${folder}`, ...variables, ...bash]);
  });
}

test.for([
  "test/support/apt.sh install kcat",
  "test/e2e/docker/docker-up.sh",
  "test/e2e/deploy/install-kubernetes.sh cache",
])("without HOLDFAST_INSTALL=1, %s only prints the remedy", async (command) => {
  const { exitCode, stderr } = await runAsRoot(command);
  expect(stderr).toMatch(/^.*HOLDFAST_INSTALL=1.*\n$/);
  expect(exitCode).toBe(1);
});

test("with HOLDFAST_INSTALL=1, apt.sh installs the package", async () => {
  const { stderr } = await runAsRoot("test/support/apt.sh install kcat", "HOLDFAST_INSTALL=1");
  expect(stderr).toMatch(/^apt-get .* update\napt-get .* install kcat\n$/);
});
