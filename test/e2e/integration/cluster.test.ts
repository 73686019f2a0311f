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
    return (
      text.includes("t-0") && !/ (starting|crashed|none)\b|[1-9]\d* without a leader/.test(text)
    );
  }, "each partition has a leader");
}

describe("bin/cluster", () => {
  test("as it comes, a power cut of all loses nothing, and the next start goes on with what is there", async () => {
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

  test("has a status of all topics, however many partitions there are", async () => {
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
      }, "it tells of the last topic");
      expect(text).toMatch(/^first: 2000 partitions, 0 without a leader/m);
      child.kill("SIGTERM");
      expect(await waitForExit(child)).toMatchObject({ code: 0 });
    });
  });

  test("tells of a setting with a slip in it, which no node has taken", async () => {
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
        "it is up",
      );
      await clusterCommand(folder, "quit");
      const warnings = (await run).text.split("\n").filter((line) => line.startsWith("warning"));
      expect(warnings).toEqual([
        expect.stringContaining("did you mean log.flush.interval.messages?"),
      ]);
    });
  });

  test("that is told to quit has ended when that is answered", async () => {
    await withTemporaryFolder(async (folder) => {
      await start(folder, "--nodes", "1");
      expect(await clusterCommand(folder, "quit")).toEqual({
        code: 0,
        text: "all nodes have ended",
      });
      expect(await readdir(join(folder, "node-1"))).toContain(".kafka_cleanshutdown");
      expect((await clusterCommand(folder, "status")).text).toContain("no cluster runs");
    });
  });

  test("goes on when the disk takes no more of what its nodes print", async () => {
    await withTemporaryFolder(async (folder) => {
      await symlink("/dev/full", join(folder, "node-1.log"));
      await start(folder, "--nodes", "1");
      expect(await clusterCommand(folder, "restart", "1")).toEqual({
        code: 0,
        text: "node 1: up again",
      });
      expect(await clusterCommand(folder, "quit")).toMatchObject({ code: 0 });
    });
  });

  test("comes up however little its nodes log", async () => {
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

describe("what goes wrong is one line with the way out", () => {
  test("a port in use", async () => {
    await withTemporaryFolder(async (folder) => {
      const other = createServer().listen(0, "127.0.0.1");
      await once(other, "listening");
      const { port } = other.address() as { port: number };
      expect(await clusterCommand(folder, "--base-port", String(port))).toEqual({
        code: 1,
        text: `cluster: port ${port} is in use: stop the process that has it, or choose others with --base-port`,
      });
      other.close();
    });
  });

  test("a directory that takes no files", async () => {
    await withTemporaryFolder(async (folder) => {
      await mkdir(join(folder, "peer-faults.json"));
      const { code, text } = await clusterCommand(folder, "--base-port", "0");
      expect(code).toBe(1);
      expect(text).toMatch(/^cluster: no place for data: EISDIR.*; choose another with --data$/);
    });
  });

  test("a command with a slip in it", async () => {
    await withTemporaryFolder(async (folder) => {
      expect(await clusterCommand(folder, "stauts")).toEqual({
        code: 2,
        text: "cluster: stauts is no command, and no file of settings\ntry: cluster --help",
      });
    });
  });

  test("no cluster, no such node, a setting that is bin/cluster's own, one that no node takes", async () => {
    await withTemporaryFolder(async (folder) => {
      expect(await clusterCommand(folder, "kill", "2")).toEqual({
        code: 1,
        text: `cluster: no cluster runs on ${folder}: start one with bin/cluster, or name its --data`,
      });
      expect(await clusterCommand(folder, "--override", "log.dirs=/x")).toMatchObject({
        code: 2,
        text:
          "cluster: log.dirs (--override): each node gets its own; use --data\n" +
          "try: cluster --help",
      });
      const rejected = await clusterCommand(
        folder,
        "--base-port",
        "0",
        "--override",
        "num.partitions=many",
      );
      expect(rejected.code).toBe(78);
      expect(rejected.text).toMatch(/^cluster: a node did not start: .*num\.partitions=many/m);
    });
  });
});
