import { once } from "node:events";
import { mkdir, readdir, symlink } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import {
  waitForExit,
  clusterCommand,
  start,
  valuesIn,
  write,
} from "../../support/cluster-process.ts";
import { until } from "../../support/until.ts";

/** Restarts all nodes after a fault and waits until every partition has a leader. */
async function startAll(folder: string): Promise<void> {
  // The command may time out on a slow machine; the nodes keep starting regardless.
  await clusterCommand(folder, "start", "all");
  await until(async () => {
    const { text } = await clusterCommand(folder, "status");
    return text.includes("t-0") && !/ (starting|crashed|none)\b|[1-9]\d* offline/.test(text);
  }, "every partition has a leader");
}

describe("bin/cluster", () => {
  test("loses nothing in a full power loss by default, and resumes from existing data", async () => {
    await withTemporaryFolder(async (folder) => {
      const first = await start(folder);
      await write(first.kafka, "t", ["1", "2"]);
      await clusterCommand(folder, "power", "all");
      await startAll(folder);
      await write(first.kafka, "t", ["3"]);
      first.child.stdin!.write("quit\n");
      expect(await waitForExit(first.child)).toMatchObject({ code: 0 });
      const second = await start(folder);
      expect(await valuesIn(second.kafka, "t")).toEqual(["1", "2", "3"]);
      second.child.kill("SIGTERM");
      expect(await waitForExit(second.child)).toMatchObject({ code: 0 });
    });
  });

  test("lists all topics in the status, even beyond 2,000 partitions", async () => {
    await withTemporaryFolder(async (folder) => {
      const { child, kafka } = await start(folder, "--nodes", "1");
      const admin = kafka.admin();
      await admin.connect();
      const topics = [
        { topic: "first", numPartitions: 2_000 },
        { topic: "last", numPartitions: 1 },
      ];
      await admin.createTopics({ timeout: 60_000, topics });
      await admin.disconnect();
      let text = "";
      // Poll, because the status omits a node that takes more than two seconds to respond.
      await until(async () => {
        ({ text } = await clusterCommand(folder, "status"));
        return /^last-0 +1 /m.test(text);
      }, "the status lists the last topic");
      expect(text).toMatch(/^first: 2000 partitions, 0 offline/m);
      child.kill("SIGTERM");
      expect(await waitForExit(child)).toMatchObject({ code: 0 });
    });
  });

  test("prints the nodes' warning about a misspelled config key", async () => {
    await withTemporaryFolder(async (folder) => {
      const misspelled = "log.flush.interval.message=1";
      const run = clusterCommand(
        folder,
        "--base-port",
        "0",
        "--nodes",
        "1",
        "--override",
        misspelled,
      );
      await until(
        async () => (await clusterCommand(folder, "status")).text.includes(" up"),
        "the node is up",
      );
      await clusterCommand(folder, "quit");
      const warnings = (await run).text.split("\n").filter((line) => line.startsWith("warning"));
      expect(warnings).toEqual([
        expect.stringContaining("did you mean log.flush.interval.messages?"),
      ]);
    });
  });

  test("responds to quit only after all nodes have stopped", async () => {
    await withTemporaryFolder(async (folder) => {
      await start(folder, "--nodes", "1");
      expect(await clusterCommand(folder, "quit")).toEqual({
        code: 0,
        text: "all nodes stopped",
      });
      expect(await readdir(join(folder, "node-1"))).toContain(".kafka_cleanshutdown");
      expect((await clusterCommand(folder, "status")).text).toContain("no cluster is running");
    });
  });

  test("keeps running when a node's log file is on a full disk", async () => {
    await withTemporaryFolder(async (folder) => {
      await symlink("/dev/full", join(folder, "node-1.log"));
      await start(folder, "--nodes", "1");
      expect(await clusterCommand(folder, "restart", "1")).toEqual({
        code: 0,
        text: "node 1: restarted",
      });
      expect(await clusterCommand(folder, "quit")).toMatchObject({ code: 0 });
    });
  });

  test("detects that nodes are up at any log level", async () => {
    await withTemporaryFolder(async (folder) => {
      const { child } = await start(
        folder,
        "--nodes",
        "1",
        "--override",
        "holdfast.log.level=error",
      );
      expect((await clusterCommand(folder, "status")).text).toContain("up, active controller");
      child.kill("SIGTERM");
      expect(await waitForExit(child)).toMatchObject({ code: 0 });
    });
  });
});

describe("bin/cluster reports an error in one line, with a remedy", () => {
  test("port in use", async () => {
    await withTemporaryFolder(async (folder) => {
      const other = createServer().listen(0, "127.0.0.1");
      await once(other, "listening");
      const { port } = other.address() as { port: number };
      expect(await clusterCommand(folder, "--base-port", String(port))).toEqual({
        code: 1,
        text: `cluster: port ${port} is in use; stop the process that is using it, or choose other ports with --base-port`,
      });
      other.close();
    });
  });

  test("unwritable data directory", async () => {
    await withTemporaryFolder(async (folder) => {
      await mkdir(join(folder, "peer-faults.json"));
      const { code, text } = await clusterCommand(folder, "--base-port", "0");
      expect(code).toBe(1);
      expect(text).toMatch(
        /^cluster: cannot use the data directory: EISDIR.*; choose another with --data$/,
      );
    });
  });

  test("data directory that cannot be created", async () => {
    const { code, text } = await clusterCommand("/proc/holdfast", "--base-port", "0");
    expect(code).toBe(1);
    expect(text).toMatch(
      /^cluster: cannot use the data directory: .*; choose another with --data$/,
    );
  });

  test("misspelled command", async () => {
    await withTemporaryFolder(async (folder) => {
      expect(await clusterCommand(folder, "stauts")).toEqual({
        code: 2,
        text: 'cluster: "stauts" is neither a command nor an existing properties file\nRun "bin/cluster --help" for usage.',
      });
    });
  });

  test("no running cluster, a per-node config key, and an invalid config value", async () => {
    await withTemporaryFolder(async (folder) => {
      expect(await clusterCommand(folder, "kill", "2")).toEqual({
        code: 1,
        text: `cluster: no cluster is running in ${folder}; start one with bin/cluster, or pass its directory with --data`,
      });
      expect(await clusterCommand(folder, "--override", "log.dirs=/x")).toMatchObject({
        code: 2,
        text:
          "cluster: log.dirs (--override) is set per node and cannot be overridden; use --data\n" +
          'Run "bin/cluster --help" for usage.',
      });
      const rejected = await clusterCommand(
        folder,
        "--base-port",
        "0",
        "--override",
        "num.partitions=many",
      );
      expect(rejected.code).toBe(78);
      expect(rejected.text).toMatch(/^cluster: a node failed to start: .*num\.partitions=many/m);
    });
  });
});
