import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

const TOPIC = "orders";

/**
 * Starts a broker with two log directories and a fault file, and a producer that does not retry.
 */
async function world(folder: string) {
  const faultsPath = join(folder, "faults.json");
  const [a, b] = [join(folder, "a"), join(folder, "b")];
  for (const path of [a, b]) mkdirSync(path);
  writeFileSync(faultsPath, "[]");
  const start = (): Promise<BrokerProcess> =>
    BrokerProcess.start({
      dataDirectory: `${a},${b}`,
      overrides: { "holdfast.disk.faults": faultsPath, "log.flush.interval.messages": 1 },
    });
  const broker = await start();
  const admin = kafkaClient(broker.bootstrap).admin();
  await admin.connect();
  await admin.createTopics({ timeout: 60_000, topics: [{ topic: TOPIC, numPartitions: 2 }] });
  await admin.disconnect();
  const acked: string[] = [];
  const connect = async ({ bootstrap }: BrokerProcess) => {
    const kafka = new kafkajs.Kafka({
      brokers: [bootstrap],
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { retries: 0 },
    });
    const producer = kafka.producer({ retry: { retries: 0 } });
    await producer.connect();
    const send = async (partition: number): Promise<string> => {
      const value = `${partition}-${acked.length}-${process.hrtime.bigint()}`;
      try {
        await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition, value }] });
        acked.push(value);
        return "acked";
      } catch (error) {
        return error instanceof Error ? error.message : String(error);
      }
    };
    return { producer, send };
  };
  const writeFaults = (rules: readonly object[]): void => {
    writeFileSync(faultsPath, JSON.stringify(rules));
  };
  /** Replaces the fault rules and waits until the broker logs that they are active. */
  const setFaults = async (target: BrokerProcess, rules: readonly object[]): Promise<void> => {
    const count = linesAbout(target, "disk faults are active");
    writeFaults(rules);
    process.kill(target.pid, "SIGHUP");
    const hasLogged = (): boolean => linesAbout(target, "disk faults are active") > count;
    await until(hasLogged, "the new rules are active");
  };
  const inB = existsSync(join(b, `${TOPIC}-0`)) ? 0 : 1;
  const client = await connect(broker);
  return {
    ...{ broker, start, connect, ...client, acked, writeFaults, setFaults },
    ...{ a, b, inA: 1 - inB, inB },
  };
}

function linesAbout(broker: BrokerProcess, text: string): number {
  return broker.output.split("\n").filter((line) => line.includes(text)).length;
}

/**
 * Waits until a send succeeds. The fault matrix, which runs on simulated time, checks how soon that
 * happens.
 */
function waitForRecovery(send: () => Promise<string>): Promise<void> {
  return until(async () => (await send()) === "acked", "the directory has recovered");
}

test("a full log directory rejects writes while the other serves, and recovers when space is freed", async () => {
  await withTemporaryFolder(async (folder) => {
    const { broker, producer, acked, send, setFaults, b, inA, inB } = await world(folder);
    expect([await send(inA), await send(inB)]).toEqual(["acked", "acked"]);
    const diskFull = { kind: "error", code: "ENOSPC" };
    await setFaults(broker, [
      { operation: ["writev", "create", "mkdir"], path: `${b}/**`, sticky: true, fault: diskFull },
    ]);
    expect(await send(inB)).toContain("Disk error");
    expect(await send(inA)).toBe("acked");
    expect(await send(inB)).toContain("Disk error");
    await setFaults(broker, []);
    await waitForRecovery(() => send(inB));
    const entries = await readTopic(kafkaClient(broker.bootstrap), TOPIC);
    expect(entries.map(({ value }) => value)).toEqual(expect.arrayContaining(acked));
    await producer.disconnect();
    expect(await broker.stop()).toBe(0);
  });
});

test("a failed fsync takes its directory offline but not the process, and a restart has all acked records", async () => {
  await withTemporaryFolder(async (folder) => {
    const { broker, start, producer, acked, send, setFaults, a, b, inA, inB } = await world(folder);
    expect([await send(inA), await send(inB)]).toEqual(["acked", "acked"]);
    const fault = { kind: "error", code: "EIO" };
    const callSite = "segment.ts datasync";
    await setFaults(broker, [
      { operation: "datasync", callSite, path: `${b}/${TOPIC}-*/*.log`, fault },
    ]);
    expect(await send(inB)).toContain("Disk error");
    expect(broker.output).toContain("Log directory is offline");
    // The rule fires only once, but the fsync is not retried and the directory stays offline.
    expect(await send(inB)).toContain("Disk error");
    expect(await send(inA)).toBe("acked");
    // Now fail the directory with the metadata log too. The process must keep running and
    // responding.
    await setFaults(broker, [{ operation: "datasync", path: `${a}/**`, sticky: true, fault }]);
    expect(await send(inA)).toContain("Disk error");
    expect(await send(inA)).toContain("Disk error");
    await producer.disconnect();
    await broker.kill9();
    writeFileSync(join(folder, "faults.json"), "[]");
    const next = await start();
    const entries = await readTopic(kafkaClient(next.bootstrap), TOPIC);
    expect(entries.map(({ value }) => value)).toEqual(expect.arrayContaining(acked));
    expect(await next.stop()).toBe(0);
  });
});

test("a directory that was full at startup comes online when space is freed", async () => {
  await withTemporaryFolder(async (folder) => {
    const at = await world(folder);
    const { inA, inB, b } = at;
    expect([await at.send(inA), await at.send(inB)]).toEqual(["acked", "acked"]);
    await at.producer.disconnect();
    expect(await at.broker.stop()).toBe(0);
    const diskFull = { kind: "error", code: "ENOSPC" };
    at.writeFaults([
      { operation: ["lock", "create"], path: `${b}/**`, sticky: true, fault: diskFull },
    ]);
    const broker = await at.start();
    expect(broker.output).toContain("Free up disk space and");
    const { producer, send } = await at.connect(broker);
    expect(await send(inA)).toBe("acked");
    expect(await send(inB)).not.toBe("acked");
    await at.setFaults(broker, []);
    await waitForRecovery(() => send(inB));
    const entries = await readTopic(kafkaClient(broker.bootstrap), TOPIC);
    expect(entries.map(({ value }) => value)).toEqual(expect.arrayContaining(at.acked));
    await producer.disconnect();
    expect(await broker.stop()).toBe(0);
  });
});

test("startup waits for space in the metadata log's directory", async () => {
  await withTemporaryFolder(async (folder) => {
    const at = await world(folder);
    expect([await at.send(at.inA), await at.send(at.inB)]).toEqual(["acked", "acked"]);
    await at.producer.disconnect();
    await at.broker.kill9();
    // Each startup attempt hits one of the three injected errors; the fourth succeeds.
    const fault = { kind: "error", code: "ENOSPC" };
    at.writeFaults([
      { operation: ["create", "writev"], path: `${at.a}/**`, after: 1, times: 3, fault },
    ]);
    const broker = await at.start();
    expect(broker.output).toContain("Startup is waiting for disk space in log directory");
    expect(linesAbout(broker, "Injected a disk fault")).toBe(3);
    const entries = await readTopic(kafkaClient(broker.bootstrap), TOPIC);
    expect(entries.map(({ value }) => value)).toEqual(expect.arrayContaining(at.acked));
    expect(await broker.stop()).toBe(0);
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
