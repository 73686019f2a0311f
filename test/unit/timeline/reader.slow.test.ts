import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { ClusterWriter } from "../../../src/timeline/cluster-writer.ts";
import { TimelineFiles } from "../../../src/timeline/files.ts";
import { TimelineReader } from "../../../src/timeline/reader.ts";
import { LedgerWriter } from "../../../src/intercept/ledger/files.ts";
import { RecordingLogger } from "../server/support/recording-logger.ts";
import { emptyDirectory } from "./support.ts";

const END_MS = 100;

function setUp() {
  const directory = emptyDirectory();
  let nowMs = 0;
  const cluster = new ClusterWriter(new TimelineFiles(directory, 0), () => nowMs);
  cluster.open({ target: { kind: "holdfast", name: "Holdfast" }, profile: "durable" });
  onTestFinished(() => cluster.close());

  /** Starts the ledger of a process. Its request ids are the times of its Produce requests. */
  function open(nodeId: number, maxEventBytes = Infinity) {
    const options = cluster.addProcess(nodeId, maxEventBytes);
    const { processId, eventsPath } = options;
    const failures: string[] = [];
    const onFailure = (reason: string): void => {
      failures.push(reason);
      cluster.append({ kind: "broker-failure", processId, reason });
    };
    const writer = new LedgerWriter({ logger: new RecordingLogger(), onFailure }, options);
    const origin = { nodeId, connectionId: "c", clientId: "app" };
    return {
      eventsPath,
      failures,
      produce(timeMs: number, ...batches: Buffer[]): void {
        const partitions = batches.map(({ length: sizeBytes }, partition) => {
          return { topic: "t", topicId: "id", partition, sizeBytes };
        });
        const request = { requestId: timeMs, acks: 1, transactionalId: null, partitions };
        writer.writeEvent({ kind: "produce", timeMs, ...origin, ...request }, batches);
      },
      respond(timeMs: number, requestId: number): void {
        const result = { requestId, outcome: "responded", faultId: null, partitions: [] } as const;
        writer.writeEvent({ kind: "produce-result", timeMs, ...origin, ...result });
      },
      measure(mayBeTorn = false): void {
        cluster.measure({ nodeId, processId }, { mayBeTorn });
      },
      exit(timeMs: number): void {
        nowMs = timeMs;
        cluster.append({ kind: "broker-exit", processId });
      },
    };
  }

  function read() {
    const reader = new TimelineReader({ directory, endMs: END_MS });
    const lines = Array.from(reader.events(), (event) =>
      event.kind === "produce-result"
        ? `${event.timeMs} ${event.outcome} ${event.requestId}`
        : `${event.timeMs} ${event.kind}`,
    );
    return { reader, lines, problems: reader.problems };
  }

  return { open, read };
}

describe("the events", () => {
  test("of all nodes and their restarts are merged by time, and can be read again", () => {
    const { open, read } = setUp();
    const first = open(1);
    const other = open(2);
    const restarted = open(1);
    first.produce(1);
    other.produce(2);
    first.respond(3, 1);
    restarted.produce(5);
    other.respond(6, 2);
    restarted.respond(7, 5);
    first.exit(4);
    const { reader, ...found } = read();
    expect(found).toEqual({
      lines: [
        "1 produce",
        "2 produce",
        "3 responded 1",
        "5 produce",
        "6 responded 2",
        "7 responded 5",
      ],
      problems: [],
    });
    expect([...reader.events()]).toHaveLength(6);
  });

  test("keep the bytes of each batch, whatever its size", () => {
    const { open, read } = setUp();
    const node = open(1);
    const batches = [0, 1, 300_000, 5_000_000, 7].map((size, index) => Buffer.alloc(size, index));
    for (const [index, batch] of batches.entries()) node.produce(index, batch, Buffer.from("next"));
    const found = [...read().reader.events()].flatMap((event) =>
      event.kind === "produce" ? [event.partitions.map(({ batch }) => batch)] : [],
    );
    expect(found.map(([batch], index) => batch!.equals(batches[index]!))).not.toContain(false);
    expect(found.map(([, next]) => String(next))).toEqual(batches.map(() => "next"));
  });

  test("give no response to a request whose process exited, and leave one in flight pending", () => {
    const { open, read } = setUp();
    const killed = open(1);
    const running = open(2);
    killed.produce(1);
    running.produce(2);
    killed.exit(9);
    expect(read().lines.slice(2)).toEqual(["9 no-response 1", "100 pending 2"]);
  });

  test("include the requests but not the acknowledgements that follow the audit's beginning", () => {
    const { open, read } = setUp();
    const node = open(1);
    node.produce(99);
    node.measure();
    node.respond(101, 99);
    node.produce(102);
    node.respond(103, 102);
    open(2).produce(104);
    expect(read().lines).toEqual([
      "99 produce",
      "100 pending 99",
      "102 produce",
      "102 pending 102",
      "104 produce",
      "104 pending 104",
    ]);
  });
});

describe("a ledger", () => {
  function writeTwo() {
    const { open, read } = setUp();
    const node = open(1);
    node.produce(1, Buffer.from("batch"));
    const firstBytes = readFileSync(node.eventsPath).length;
    node.respond(2, 1);
    return { node, read, firstBytes, bytes: readFileSync(node.eventsPath) };
  }

  test("whose last frame a kill has torn at any byte is complete", () => {
    const { node, read, firstBytes, bytes } = writeTwo();
    node.exit(3);
    for (let eventBytes = bytes.length - 1; eventBytes >= firstBytes; eventBytes -= 1) {
      truncateSync(node.eventsPath, eventBytes);
      expect(read()).toMatchObject({
        lines: ["1 produce", "3 no-response 1"],
        problems: [],
      });
    }
  });

  test.each([true, false])("that is truncated later is incomplete (killed: %s)", (mayBeTorn) => {
    const { node, read, bytes } = writeTwo();
    node.exit(3);
    node.measure(mayBeTorn);
    for (let sizeBytes = bytes.length - 1; sizeBytes >= 0; sizeBytes -= 1) {
      truncateSync(node.eventsPath, sizeBytes);
      const { lines, problems } = read();
      expect(problems).toEqual([expect.stringContaining("of node 1 is truncated after")]);
      expect(lines).not.toContain("3 no-response 1");
    }
  });

  test("with any corrupt byte is incomplete, even after a kill", () => {
    const { node, read, bytes } = writeTwo();
    node.exit(3);
    node.measure(true);
    for (const position of bytes.keys()) {
      writeFileSync(
        node.eventsPath,
        bytes.map((byte, at) => (at === position ? byte ^ 1 : byte)),
      );
      expect(read().problems).toEqual([expect.stringContaining("is corrupt at byte")]);
    }
  });

  test("that is deleted, or truncated while its node writes, is incomplete", () => {
    const { node, read } = writeTwo();
    truncateSync(node.eventsPath, 0);
    node.produce(3);
    expect(read().problems).toEqual([expect.stringContaining("is corrupt")]);
    rmSync(node.eventsPath);
    expect(read().problems).toEqual([expect.stringContaining("is missing")]);
  });

  test("that the supervisor has missed too is one problem", () => {
    const { node, read } = writeTwo();
    rmSync(node.eventsPath);
    node.measure();
    expect(read().problems).toEqual([expect.stringContaining(node.eventsPath)]);
  });

  test("that reaches its size limit stops, reports it once and is incomplete", () => {
    const { open, read } = setUp();
    const node = open(1, 1_000);
    node.produce(1);
    node.produce(2, Buffer.alloc(1_000));
    node.produce(3);
    expect(node.failures).toHaveLength(1);
    expect(read()).toMatchObject({
      lines: ["1 produce", "100 pending 1"],
      problems: [expect.stringMatching(/^Node 1 did not record all .*ledger\.maxBytes/)],
    });
  });
});
