import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { LocalNodes } from "../../../src/cluster/local-nodes.ts";
import { fetchClusterStatus } from "../../../src/cluster/status.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { isAlive } from "../../support/child-processes.ts";
import {
  waitForExit,
  clusterCommand,
  start,
  valuesIn,
  write,
} from "../../support/cluster-process.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { threeNodes } from "./nodes.ts";

/** Starts all nodes and waits until every partition has a leader. */
async function startAll(nodes: LocalNodes): Promise<void> {
  await nodes.start();
  await until(async () => {
    const { partitions } = await fetchClusterStatus(nodes);
    return partitions.length > 0 && partitions.every(({ leaderId }) => leaderId !== -1);
  }, "each partition has a leader");
}

describe("what can be done to nodes", () => {
  test("without syncs a kill of all loses nothing that was acknowledged, and a power cut does (R1, A8)", async () => {
    await withTemporaryFolder(async (folder) => {
      const nodes = await threeNodes(folder, {
        ...{ "default.replication.factor": 3, "min.insync.replicas": 2 },
        "holdfast.disk.page.cache": "process",
        // Prevent age-based writeback on a slow machine.
        "holdfast.disk.page.cache.age.ms": 3_600_000,
      });
      await nodes.start();
      const kafka = kafkaClient(...nodes.bootstrap.split(","));
      await write(kafka, "t", ["1", "2", "3"]);
      await nodes.kill(nodes.ids);
      await startAll(nodes);
      expect(await valuesIn(kafka, "t")).toEqual(["1", "2", "3"]);
      await write(kafka, "t", ["4", "5"]);
      await nodes.powerOff(nodes.ids);
      await startAll(nodes);
      expect(await valuesIn(kafka, "t")).toEqual(["1", "2", "3"]);
      await nodes.close();
    });
  });

  test("a node that is cut off leaves the ISR, and is back when the cut is healed; the status tells", async () => {
    await withTemporaryFolder(async (folder) => {
      const { child, kafka } = await start(
        ...([folder, "--override", "broker.session.timeout.ms=3000"] as const),
        ...["--override", "broker.heartbeat.interval.ms=500"],
        // The test must not depend on log output.
        ...["--override", "holdfast.log.level=error"],
      );
      await write(kafka, "t", ["1"]);
      const status = async () => (await clusterCommand(folder, "status")).text;
      let leaderId = "";
      await until(async () => {
        leaderId = /^t-0 +(\d) +\d,\d,\d +- +1 +0 bytes$/m.exec(await status())?.[1] ?? "";
        return leaderId !== "";
      }, "in sync");
      const isolated = ["1", "2", "3"].find((nodeId) => nodeId !== leaderId)!;
      await clusterCommand(folder, "cut", isolated);
      await until(async () => /^t-0 +\d +\d,\d +/m.test(await status()), "it has left the ISR");
      expect(await status()).toContain(
        `cut: nothing that node ${isolated} says reaches node ${leaderId}`,
      );
      // Two replicas satisfy min.insync.replicas.
      await write(kafka, "t", ["2"]);
      await clusterCommand(folder, "heal");
      await until(async () => /^t-0 +\d +\d,\d,\d +- +2 /m.test(await status()), "all are back");
      expect(await status()).not.toContain("cut");
      child.kill("SIGINT");
      await waitForExit(child);
    });
  });

  test("a node that is still stopping is started when it has ended, and the end of all waits for it", async () => {
    await withTemporaryFolder(async (folder) => {
      const nodes = await threeNodes(folder);
      await nodes.start();
      void nodes.stop(2);
      await nodes.start([2]);
      for (const nodeId of nodes.ids) void nodes.stop(nodeId);
      await nodes.close();
      for (const nodeId of nodes.ids) {
        expect(existsSync(join(nodes.dataDirectoryOf(nodeId), ".kafka_cleanshutdown"))).toBe(true);
      }
    });
  });

  test("who is killed while all are started keeps nobody from coming up", async () => {
    await withTemporaryFolder(async (folder) => {
      const nodes = await threeNodes(folder);
      await nodes.start();
      await nodes.close();
      const started = nodes.start();
      await nodes.kill9([2]);
      await started;
      expect(nodes.ids.map((nodeId) => nodes.stateOf(nodeId))).toEqual(["up", "killed", "up"]);
      await nodes.close();
    });
  });

  test("whatever ends it, no node stays behind: kill -9, with a node that is paused", async () => {
    await withTemporaryFolder(async (folder) => {
      const { child } = await start(folder);
      const { text } = await clusterCommand(folder, "status");
      const pids = [...text.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid));
      expect(pids).toHaveLength(3);
      expect(pids.every(isAlive)).toBe(true);
      await clusterCommand(folder, "pause", "2");
      child.kill("SIGKILL");
      await until(() => !pids.some(isAlive), "all nodes have ended");
      // The nodes must also have shut down cleanly.
      expect(existsSync(join(folder, "node-2", ".kafka_cleanshutdown"))).toBe(true);
    });
  });
});
