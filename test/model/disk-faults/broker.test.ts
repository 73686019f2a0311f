import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";
import type { Cluster, DiskFaultRule } from "../../../src/index.ts";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { startBroker, stopCleanly, waitForLog } from "../../support/clusters.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

const TOPIC = "orders";
const DISK_FULL = { kind: "error", code: "ENOSPC" } as const;

/** Starts a broker with the log directories "a" and "b", each of which gets one partition. */
async function startWithTwoDirectories(): Promise<Cluster> {
  const cluster = await startBroker(
    { "log.flush.interval.messages": 1 },
    { nodes: [{ config: { "log.dirs": "a,b" } }] },
  );
  // A new partition goes to the directory with the fewest. Create the topic after startup: if a partition
  // of an internal topic were placed between these two, both could end up in one directory.
  await cluster.createTopic(TOPIC, { partitions: 2 });
  return cluster;
}

/** Returns a sender that does not retry, and that records the acknowledged values in `acked`. */
function senderTo(bootstrap: string, acked: string[] = []) {
  const retry = { retries: 0 };
  const kafka = new kafkajs.Kafka({
    brokers: [bootstrap],
    logLevel: kafkajs.logLevel.NOTHING,
    retry,
  });
  return async (partition: number): Promise<string> => {
    const value = `${partition}-${acked.length}-${process.hrtime.bigint()}`;
    const producer = kafka.producer({ retry });
    try {
      await producer.connect();
      await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition, value }] });
      acked.push(value);
      return "acked";
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    } finally {
      await producer.disconnect();
    }
  };
}

/** Writes one record to each directory of the broker, and returns what the tests need to go on. */
async function world(cluster: Cluster) {
  const broker = cluster.node(1);
  const a = broker.dataDir;
  const b = join(broker.dataDir, "../b");
  const acked: string[] = [];
  const send = senderTo(broker.address, acked);
  expect([await send(0), await send(1)]).toEqual(["acked", "acked"]);
  const inB = existsSync(join(b, `${TOPIC}-0`)) ? 0 : 1;
  expect(existsSync(join(b, `${TOPIC}-${inB}`))).toBe(true);
  expect(existsSync(join(a, `${TOPIC}-${1 - inB}`))).toBe(true);
  const expectNothingLost = async (): Promise<void> => {
    const entries = await readTopic(kafkaClient(broker.address), TOPIC);
    expect(entries.map(({ value }) => value)).toEqual(expect.arrayContaining(acked));
    await stopCleanly(broker);
  };
  return { broker, send, expectNothingLost, a, b, inA: 1 - inB, inB };
}

/** Returns a rule that fails all of these calls in a directory with ENOSPC. */
function full(directory: string, operation: DiskFaultRule["operation"]): DiskFaultRule {
  return { operation, path: `${directory}/**`, sticky: true, fault: DISK_FULL };
}

/**
 * Waits until a send succeeds. The fault matrix, which runs on simulated time, checks how soon that
 * happens.
 */
function waitForRecovery(send: () => Promise<string>): Promise<void> {
  return until(async () => (await send()) === "acked", "the directory has recovered");
}

test("a full log directory rejects writes while the other serves, and recovers when space is freed", async () => {
  await using cluster = await startWithTwoDirectories();
  const { broker, send, expectNothingLost, b, inA, inB } = await world(cluster);
  const fault = await broker.injectDiskFault(full(b, ["writev", "create", "mkdir"]));
  expect(await send(inB)).toContain("Disk error");
  expect(await send(inA)).toBe("acked");
  expect(await send(inB)).toContain("Disk error");
  await fault.remove();
  await waitForRecovery(() => send(inB));
  await expectNothingLost();
});

test("a failed fsync takes its directory offline but not the process, and a restart has all acked records", async () => {
  await using cluster = await startWithTwoDirectories();
  const { broker, send, expectNothingLost, a, b, inA, inB } = await world(cluster);
  const failedFsync = { operation: "datasync", fault: { kind: "error", code: "EIO" } } as const;
  await broker.injectDiskFault({ ...failedFsync, path: `${b}/${TOPIC}-*/*.log` });
  expect(await send(inB)).toContain("Disk error");
  await waitForLog(broker, "Log directory is offline");
  // The rule fires only once, but the fsync is not retried and the directory stays offline.
  expect(await send(inB)).toContain("Disk error");
  expect(await send(inA)).toBe("acked");
  // Now fail the directory with the metadata log too. The process must keep running and responding.
  const fault = await broker.injectDiskFault({ ...failedFsync, path: `${a}/**`, sticky: true });
  expect(await send(inA)).toContain("Disk error");
  expect(await send(inA)).toContain("Disk error");
  await broker.kill();
  await fault.remove();
  await broker.start();
  await expectNothingLost();
});

test("a directory that was full at startup comes online when space is freed", async () => {
  await using cluster = await startWithTwoDirectories();
  const { broker, send, expectNothingLost, b, inA, inB } = await world(cluster);
  await stopCleanly(broker);
  const fault = await broker.injectDiskFault(full(b, ["lock", "create"]));
  await broker.start({ wait: false });
  await until(() => broker.state === "running", "the broker is listening");
  expect(await broker.logs()).toContain("Free up disk space and");
  expect(await send(inA)).toBe("acked");
  expect(await send(inB)).not.toBe("acked");
  await fault.remove();
  await waitForRecovery(() => send(inB));
  await expectNothingLost();
});

test("startup waits for space in the metadata log's directory", async () => {
  await using cluster = await startWithTwoDirectories();
  const { broker, expectNothingLost, a } = await world(cluster);
  await broker.kill();
  // Each startup attempt hits one of the three injected errors; the fourth succeeds.
  const fault = await broker.injectDiskFault({
    operation: ["create", "writev"],
    path: `${a}/**`,
    after: 1,
    times: 3,
    fault: DISK_FULL,
  });
  await broker.start();
  expect(await broker.logs()).toContain("Startup is waiting for disk space in log directory");
  expect(await fault.hits()).toBe(3);
  await expectNothingLost();
});

test("bin/broker reloads its fault file on SIGHUP, and a rule can name a call site", async () => {
  await withTemporaryFolder(async (folder) => {
    const path = join(folder, "faults.json");
    writeFileSync(path, "[]");
    const broker = await BrokerProcess.start({
      dataDirectory: join(folder, "data"),
      overrides: { "holdfast.disk.faults": path, "log.flush.interval.messages": 1 },
    });
    const send = senderTo(broker.bootstrap);
    await until(async () => (await send(0)) === "acked", "the topic has been created");
    const rule = {
      callSite: "segment.ts #syncInOrder",
      path: `${TOPIC}-0/*`,
      fault: { kind: "error" },
    };
    writeFileSync(path, JSON.stringify([rule]));
    process.kill(broker.pid, "SIGHUP");
    await broker.waitForOutput("will fail on purpose");
    expect(await send(0)).toContain("Disk error");
    await broker.waitForOutput("Injected a disk fault");
  });
});

test("an invalid fault file fails startup with the rule number and the valid values", async () => {
  await withTemporaryFolder(async (folder) => {
    const path = join(folder, "faults.json");
    writeFileSync(path, '[{"operation":"fsync","fault":{"kind":"error"}}]');
    const starting = BrokerProcess.start({
      dataDirectory: join(folder, "data"),
      overrides: { "holdfast.disk.faults": path },
    });
    await expect(starting).rejects.toThrow(
      /exited with 78.*rule 1: operation is \\"fsync\\", must be one/s,
    );
  });
});
