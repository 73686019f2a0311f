import { existsSync, readFileSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { edited, fileOn } from "../../support/edited-example.ts";
import { artifact, type CommandOptions, UserWithoutNode } from "./user.ts";

const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };

const TIMEOUT_MS = 600_000;
const MAVEN_FLAGS = [
  "--batch-mode",
  "--no-transfer-progress",
  `-Drevision=${version}`,
  // Maven warns if a mirror of Maven Central does not serve the optional list of its prefixes.
  "-Daether.remoteRepositoryFilter.prefixes=false",
];

let user: UserWithoutNode;

// The user's local repository starts empty, so an earlier build of this version cannot hide the new one.
beforeAll(async () => {
  user = await UserWithoutNode.create();
  await user.copy(artifact(/^maven$/), "repository");
});
afterAll(() => user.remove());

describe(
  "a new project with one dependency on the file repository",
  { timeout: TIMEOUT_MS },
  () => {
    const KEEPS_ORDERS = [...MAVEN_FLAGS, "test", "-Dtest=OrdersTest#keepsOrders"];

    beforeAll(() => user.copy("test/e2e/artifacts/maven-project", "orders"));

    test("fails with the audit's summary if the producer loses records", async () => {
      const { exitCode, stdout } = await user.run(
        "mvn",
        KEEPS_ORDERS,
        inFolder("orders", { ACKS: "1" }),
      );

      expect(stdout).toMatch(/AssertionError: [^]*FAILED: .*lost/);
      expect(stdout).toContain("acks=all");
      expect(stdout).toContain("Tests run: 1, Failures: 1, Errors: 0");
      expect(exitCode).toBe(1);
      await user.expectNothingRunning();
    });

    test("passes its twin, with a control token and a JVM whose HTTP proxy is dead", async () => {
      const proxy = "-DargLine=-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=1 -Dhttp.nonProxyHosts=";
      const options = inFolder("orders", {
        ACKS: "all",
        HOLDFAST_CONTROL_TOKEN: "a-long-secret-token",
      });
      const stdout = await user.outputOf("mvn", [...KEEPS_ORDERS, proxy], options);

      expect(stdout).toContain("Tests run: 1, Failures: 0, Errors: 0, Skipped: 0");
      // Surefire warns of output that bypasses its channel, and JUnit of a deprecated extension.
      expect(stdout).not.toMatch(/Corrupted|WARNING/);
      expect(await readdir(join(user.home, ".cache/holdfast/engines"))).toHaveLength(1);
      await user.expectNothingRunning();
    });

    test("names the remedy if the cache is read-only", async () => {
      const cache = join(user.home, "read-only");
      await mkdir(cache, { mode: 0o555 });
      const options = inFolder("orders", { HOLDFAST_CACHE_DIR: cache });
      const { stdout } = await user.run("mvn", KEEPS_ORDERS, options);

      expect(stdout).toContain(
        `into ${cache}/engines: set HOLDFAST_CACHE_DIR to a writable directory`,
      );
    });

    test("leaves no process and no data after kill -9 of the test JVM", async () => {
      const args = [...MAVEN_FLAGS, "test", "-Dtest=OrdersTest#waitsToBeKilled"];
      const maven = user.start("mvn", args, inFolder("orders"));
      const [, pid, dataDirectory = ""] = await maven.waitFor(/JVM (\d+) uses (.+)\.\n/);
      const engines = user.processes().filter(({ command }) => command.includes("runtime/node"));
      expect(engines.length).toBeGreaterThan(3);
      expect(existsSync(dataDirectory)).toBe(true);

      process.kill(Number(pid), "SIGKILL");

      await user.expectNothingRunning();
      expect(existsSync(dataDirectory)).toBe(false);
    });
  },
);

test("the package's own tests pass, including the check against the OpenAPI document", async () => {
  await installInLocalRepository();
  const folder = await user.copy("packages/java");
  await rm(join(folder, "target"), { recursive: true, force: true });
  const stdout = await user.outputOf("mvn", [...MAVEN_FLAGS, "test"], inFolder(folder));

  expect(stdout).toMatch(/Tests run: [1-9]\d*, Failures: 0, Errors: 0, Skipped: 0.*OpenApiTest/);
  await user.expectNothingRunning();
});

// The rehearsal follows the page, and so runs this test unchanged.
test("the start page's first test lists lost orders with acks=1 and no idempotence", async () => {
  await installInLocalRepository();
  await user.copy("examples/spring-junit", "billing");
  const path = "src/test/java/shop/KillLeaderTest.java";
  const lossy = edited(fileOn("docs/testing/start-java.md", path), {
    '"acks", "all"': '"acks", "1"',
    '"enable.idempotence", true': '"enable.idempotence", false',
  });
  await user.write(`billing/${path}`, lossy);
  const args = [...MAVEN_FLAGS, "test", "-Dtest=KillLeaderTest"];
  const { exitCode, stdout } = await user.run("mvn", args, inFolder("billing"));

  expect(stdout).toMatch(/\[lost\]\s+Expecting empty but was: \["order-\d+"/);
  expect(exitCode).toBe(1);
  await user.expectNothingRunning();
});

/** Makes the artifacts available to a project that does not name the file repository. */
async function installInLocalRepository(): Promise<void> {
  await user.copy(artifact(/^maven$/), ".m2/repository");
  // Maven ignores a file that it got from a repository which the project does not name.
  await user.outputOf("find", [".m2", "-name", "_remote.repositories", "-delete"]);
}

function inFolder(folder: string, env: Readonly<Record<string, string>> = {}): CommandOptions {
  // Java takes the home directory from the user database, and ignores HOME.
  const JAVA_TOOL_OPTIONS = `-Duser.home=${user.home} -XX:TieredStopAtLevel=1`;
  return { folder, env: { JAVA_TOOL_OPTIONS, ...env } };
}
