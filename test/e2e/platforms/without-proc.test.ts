// Holdfast on a system that, like macOS, has no /proc, and whose temporary directory is a long path through a
// symbolic link. ps and lsof tell which instance owns a connection; only those programs get to see /proc.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect } from "vitest";
import { registerProcess } from "../../support/child-processes.ts";
import { until } from "../../support/until.ts";
import { kindsOf, PIPELINE_WORDS, reportIn, test } from "../run/support.ts";

const HIDE_PROC = [
  ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]),
  ...["--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"],
];

function whyUnavailable(): string | null {
  if (spawnSync("lsof", ["-v"]).error !== undefined) return "lsof is not installed";
  const { status, stderr, error } = spawnSync("unshare", [...HIDE_PROC, "true"], {
    encoding: "utf8",
  });
  return status === 0 ? null : `cannot hide /proc: ${error?.message ?? stderr.trim()}`;
}

/** Creates a directory whose path is too long for a socket, and returns its path through a symbolic link. */
function longDirectoryIn(folder: string): string {
  mkdirSync(join(folder, "private", "x".repeat(150)), { recursive: true });
  symlinkSync("private", join(folder, "var"));
  return join(folder, "var", "x".repeat(150));
}

function startNode(folder: string, temporary: string, args: readonly string[]) {
  const child = spawn("unshare", [...HIDE_PROC, process.execPath, ...args], {
    env: {
      ...process.env,
      TMPDIR: temporary,
      PATH: `${import.meta.dirname}/bin:${process.env["PATH"]}`,
    },
  });
  registerProcess(child, folder);
  const started = {
    child,
    output: "",
    exited: once(child, "close").then(([code]) => code as number),
  };
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => (started.output += text));
  }
  return started;
}

const skipReason = whyUnavailable();
if (skipReason !== null) console.warn(`Skipping the tests without /proc: ${skipReason}`);

describe.skipIf(skipReason !== null)("without /proc", () => {
  test("a broker locks a long directory until it is killed", async ({ folder }) => {
    const directory = longDirectoryIn(folder);
    writeFileSync(join(directory, ".DS_Store"), "");
    const overrides = [
      `log.dirs=${directory}`,
      "listeners=PLAINTEXT://127.0.0.1:0",
      "holdfast.admin.address=",
    ];
    const args = ["bin/broker", ...overrides.flatMap((each) => ["--override", each])];
    const startBroker = async () => {
      const broker = startNode(folder, directory, args);
      const isUp = () => broker.output.includes("Connect a Kafka client");
      await until(
        () => isUp() || broker.child.exitCode !== null,
        "the broker has started or exited",
      );
      return broker;
    };
    const owner = await startBroker();
    const second = await startBroker();
    expect(await second.exited).toBe(1);
    expect(second.output).toMatch(/in use by another|locked/);

    owner.child.kill("SIGKILL");
    await owner.exited;
    expect(readdirSync(directory)).toContain(".lock");
    const successor = await startBroker();
    successor.child.kill("SIGTERM");
    expect(await successor.exited).toBe(0);
  });

  test("a cluster keeps unsynced records in a crash, and loses them in a power loss", async ({
    folder,
  }) => {
    const script = resolve("test/e2e/platforms/power-loss.mjs");
    // kafkajs 2.2.4 provokes this warning.
    const args = ["--disable-warning=TimeoutNegativeWarning", script];
    const program = startNode(folder, longDirectoryIn(folder), args);
    await program.exited;
    expect(program.output).toBe(
      "after kill: durable 1, unsynced 1\nafter powerOff: durable 2, unsynced 1\n",
    );
  });

  test.for([
    { name: "passes a safe service", command: PIPELINE_WORDS, code: 0, kinds: [] },
    {
      name: "catches a lossy one",
      command: [...PIPELINE_WORDS, "--write-behind"],
      code: 3,
      kinds: ["missing"],
    },
  ])("holdfast run with two instances $name", async ({ command, code, kinds }, { folder }) => {
    // The recovery timeout is below the session timeout, so a killed member must be found by its ports and expired.
    const options =
      "--topic orders:2 --topic invoices:1 --config group.initial.rebalance.delay.ms=0 " +
      "--feed topic:orders --expect topic:invoices --instances 2 --recovery-timeout 10s " +
      "--faults application-restart,application-crash,application-freeze";
    const report = join(folder, "report");
    const args = [
      "bin/holdfast",
      "run",
      ...options.split(" "),
      "--report",
      report,
      "--",
      ...command,
    ];
    const run = startNode(folder, longDirectoryIn(folder), args);
    expect(await run.exited, run.output).toBe(code);
    const errors = reportIn(report).findings.filter(({ severity }) => severity === "error");
    expect(kindsOf({ ...reportIn(report), findings: errors })).toEqual(kinds);
  });
});
