import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  CONNECT_TOPICS,
  createConnector,
  startConnectWorker,
} from "../../support/kafka-connect.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { TOPIC } from "./clients.ts";
import {
  duplicateValues,
  expectSameDuplicates,
  injectHarmlessFaults,
  readLog,
  startDurableCluster,
  WAIT,
  withAdmin,
} from "./support.ts";

test("under faults, the audit of Kafka Connect finds only the real duplicates", async () => {
  await using cluster = await startDurableCluster();
  const input = join(cluster.dataDir, "input");
  const output = join(cluster.dataDir, "output");
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  await using worker = startConnectWorker(cluster, url);

  let lineCount = 0;
  writeFileSync(input, "");
  const feeder = setInterval(() => appendFileSync(input, `${lineCount++}\n`), 20);
  using _ = { [Symbol.dispose]: () => clearInterval(feeder) };
  const catchUp = (target: number) =>
    worker.until(() => {
      const lines = new Set(existsSync(output) ? readFileSync(output, "utf8").split("\n") : []);
      return Array.from({ length: target }).every((_, index) => lines.has(String(index)));
    }, `the sink has written the first ${target} lines`);

  const source = { "connector.class": "FileStreamSource", file: input, topic: TOPIC };
  const sink = { "connector.class": "FileStreamSink", file: output, topics: TOPIC };
  await createConnector(url, "source", source);
  await createConnector(url, "sink", sink);
  await catchUp(lineCount + 10);
  await injectHarmlessFaults(cluster, () => catchUp(lineCount + 10));
  clearInterval(feeder);
  await catchUp(lineCount);
  await until(async () => {
    const committed = await withAdmin(cluster, (admin) =>
      admin.fetchOffsets({ groupId: "connect-sink" }),
    );
    return committed.length > 0;
  }, "the sink has committed offsets");

  // A source connector's producer is not idempotent, so the lost acknowledgements cause duplicates.
  const log = await readLog(cluster);
  expect(duplicateValues(log)).not.toEqual([]);
  const { ok, doubts, findings } = await cluster.audit(WAIT);
  expect({ ok, doubts }).toEqual({ ok: true, doubts: [] });
  expect(findings.filter(({ kind }) => kind !== "duplicated")).toEqual([]);
  expectSameDuplicates(
    findings.filter(({ topic }) => topic === TOPIC),
    log,
  );
  for (const topic of CONNECT_TOPICS) {
    expect(await cluster.requests({ api: "Produce", topic }), topic).not.toEqual([]);
  }
});
