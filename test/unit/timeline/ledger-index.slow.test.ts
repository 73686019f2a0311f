import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { auditCluster } from "../../../src/audit/report/audit.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { LedgerWriter } from "../../../src/intercept/ledger/files.ts";
import { ClusterWriter } from "../../../src/timeline/cluster-writer.ts";
import { TimelineFiles } from "../../../src/timeline/files.ts";
import { LedgerIndex } from "../../../src/timeline/ledger-index.ts";
import { TimelineReader, type TimelineRange } from "../../../src/timeline/reader.ts";
import type { AuditSource } from "../../../src/timeline/source.ts";
import { FIXTURE_DIRECTORY, isSampled, unpack } from "../../timelines/fixture.ts";
import { emptyDirectory, record } from "./support.ts";

/** Returns a function that opens the timeline for an audit of one topic. All its readers share their indexes. */
function indexedReaders(range: TimelineRange): (topic: string) => TimelineReader {
  const indexes = new Map<string, LedgerIndex>();
  return (topic) =>
    new TimelineReader({
      ...range,
      select: (path, sizeBytes) =>
        indexes
          .getOrInsertComputed(path, () => new LedgerIndex())
          .positionsOf(path, sizeBytes, [topic]),
    });
}

function setUp() {
  const range = { directory: emptyDirectory(), endMs: Infinity };
  const cluster = new ClusterWriter(new TimelineFiles(range.directory, 0), () => 0);
  cluster.open({ target: { kind: "holdfast", name: "Holdfast" }, profile: "kafka" });
  const options = cluster.addProcess(1, Infinity);
  const ledger = new LedgerWriter({ logger: SILENT_LOGGER, onFailure: () => {} }, options);
  onTestFinished(() => {
    ledger.close();
    cluster.close();
  });
  let timeMs = 0;
  const origin = () => ({ timeMs: ++timeMs, nodeId: 1, connectionId: "c", clientId: "app" });

  /** Records a Produce request and its response. The request id is the time of the request. */
  function send(topic: string, resultTopic: string | null = topic): void {
    const batch = Buffer.from(`a record of ${topic}`);
    const ref = { topic, topicId: "id", partition: 0 };
    const request = { ...origin(), requestId: timeMs, acks: 1, transactionalId: null };
    const sent = [{ ...ref, sizeBytes: batch.length }];
    ledger.writeEvent({ kind: "produce", ...request, partitions: sent }, [batch]);
    const stored = { ...ref, error: null, baseOffset: 0, logStartOffset: 0 };
    ledger.writeEvent({
      kind: "produce-result",
      ...origin(),
      requestId: request.requestId,
      outcome: resultTopic === null ? "no-response" : "responded",
      faultId: null,
      partitions: resultTopic === null ? [] : [{ ...stored, topic: resultTopic }],
    });
    cluster.measure({ nodeId: 1, processId: options.processId }, { mayBeTorn: false });
  }

  return { range, ledger, origin, send, path: options.eventsPath, open: indexedReaders(range) };
}

function countDecodedFrames(reader: TimelineReader): number {
  using parse = vi.spyOn(JSON, "parse");
  Array.from(reader.events());
  return parse.mock.calls.length;
}

test("decodes as many frames for the 50th topic of a cluster as for the first", () => {
  const { send, open } = setUp();
  const counts = Array.from({ length: 50 }, (_, index) => {
    for (let count = 0; count < 10; count += 1) send(`topic-${index}`);
    return countDecodedFrames(open(`topic-${index}`));
  });
  // The file's header, and the topic's own 20 events.
  expect(new Set(counts)).toEqual(new Set([21]));
  // An earlier topic's audit also reads the file's last event.
  expect(countDecodedFrames(open("topic-7"))).toBe(22);
});

test("keeps the earlier events that may concern any topic", () => {
  const { ledger, origin, send, open } = setUp();
  const producer = { transactionalId: "tx", producerId: 1, producerEpoch: 0 };
  const member = { group: "g", memberId: "m", generationId: 1 };
  const partitions = [{ topic: "other", topicId: "id", partition: 0 }];
  ledger.writeEvent({
    kind: "init-producer-id",
    ...origin(),
    ...producer,
    transactionTimeoutMs: 1,
  });
  ledger.writeEvent({ kind: "assignment", ...origin(), ...member, partitions });
  send("other");
  // The node knew only the topic's id at the request, and then only at the response.
  send("", "orders");
  send("orders", "");
  send("orders", null);
  const topics = [{ topic: "other", risk: "single-replica" }] as const;
  ledger.writeEvent({ kind: "unsafe-topics", ...origin(), topics });
  send("other");
  const timesMs = Array.from(open("orders").events(), ({ timeMs }) => timeMs);
  expect(timesMs).toEqual([1, 2, 5, 6, 7, 8, 9, 10, 11, 13]);
});

test.for<[string, (path: string) => void]>([
  ["corrupt", (path) => overwrite(path, "a record of orders")],
  ["truncated", (path) => truncateSync(path, 500)],
  ["missing", (path) => rmSync(path)],
])("reports a file that is %s since its events were indexed", ([problem, damage]) => {
  const { range, send, path, open } = setUp();
  for (const topic of ["orders", "other", "orders"]) send(topic);
  Array.from(open("orders").events());
  damage(path);
  const [indexed, plain] = [open("orders"), new TimelineReader(range)];
  expect([...indexed.events()]).toEqual([...plain.events()]);
  expect(indexed.problems).toEqual(plain.problems);
  expect(indexed.problems).toEqual([expect.stringContaining(`is ${problem}`)]);
});

test("reports corruption behind the indexed events to every audit", () => {
  const { send, path, open } = setUp();
  send("orders");
  Array.from(open("orders").events());
  send("other");
  overwrite(path, "a record of other");
  for (const reader of [open("orders"), open("orders")]) {
    Array.from(reader.events());
    expect(reader.problems).toEqual([expect.stringContaining("is corrupt")]);
  }
});

function overwrite(path: string, text: string): void {
  const bytes = readFileSync(path);
  bytes.write("X", bytes.indexOf(text));
  writeFileSync(path, bytes);
}

describe("the audit of each topic has the same report with and without the index", () => {
  const names = readdirSync(FIXTURE_DIRECTORY).filter(
    (name) => name.endsWith(".br") && isSampled(join(FIXTURE_DIRECTORY, name)),
  );
  test.for(names)("in the saved timeline %s", async (name) => {
    const { source: saved } = unpack(readFileSync(join(FIXTURE_DIRECTORY, name)));
    // The audit of a test has no run.
    const source: AuditSource = { ...saved, runEvents: () => [] };
    const { directory } = record({ ...source, partitionStates: [] });
    const range = { directory, endMs: source.endMs };
    const open = indexedReaders(range);
    for (const { name: topic } of source.topics) {
      for (const trafficStartMs of [undefined, (source.startMs + source.endMs) / 2]) {
        const audit = (reader: TimelineReader) =>
          auditCluster(
            { ...source, events: () => reader.events() },
            { topics: [topic], trafficStartMs },
          );
        expect(await audit(open(topic))).toEqual(await audit(new TimelineReader(range)));
      }
    }
  });
});
