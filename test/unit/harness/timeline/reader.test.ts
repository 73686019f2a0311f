import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ledgerFileName } from "../../../../src/harness/timeline/file-names.ts";
import { type LedgerProcess, LedgerReader } from "../../../../src/harness/timeline/reader.ts";
import { LedgerWriter } from "../../../../src/intercept/ledger/files.ts";
import { RecordingLogger } from "../../server/support/recording-logger.ts";

const END_MS = 100;

function setUp() {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-ledger-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let processCount = 0;

  /** Starts the ledger of a process. Its request ids are the times of its Produce requests. */
  function open(nodeId: number, maxEventBytes = Infinity) {
    const id = { nodeId, processId: ++processCount };
    const eventsPath = join(directory, ledgerFileName(id, "events"));
    const metadataPath = join(directory, ledgerFileName(id, "metadata"));
    const failures: string[] = [];
    const writer = new LedgerWriter(
      { logger: new RecordingLogger(), onFailure: (reason) => failures.push(reason) },
      { processId: id.processId, clockOffsetMs: 0, eventsPath, metadataPath, maxEventBytes },
    );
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
      describe(state: Partial<LedgerProcess> = {}): LedgerProcess {
        const failure = failures[0] ?? null;
        return { ...id, ...writer.sizes, exitMs: null, mayBeTorn: false, failure, ...state };
      },
    };
  }

  function read(...processes: LedgerProcess[]) {
    const reader = new LedgerReader({ directory, endMs: END_MS, processes });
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
    const [first, other, restarted] = [open(1), open(2), open(1)];
    first.produce(1);
    other.produce(2);
    first.respond(3, 1);
    restarted.produce(5);
    other.respond(6, 2);
    restarted.respond(7, 5);
    const { reader, ...found } = read(
      first.describe({ exitMs: 4 }),
      other.describe(),
      restarted.describe(),
    );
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
    const found = [...read(node.describe()).reader.events()].flatMap((event) =>
      event.kind === "produce" ? [event.partitions.map(({ batch }) => batch)] : [],
    );
    expect(found.map(([batch], index) => batch!.equals(batches[index]!))).not.toContain(false);
    expect(found.map(([, next]) => String(next))).toEqual(batches.map(() => "next"));
  });

  test("give no response to a request whose process exited, and leave one in flight pending", () => {
    const { open, read } = setUp();
    const [killed, running] = [open(1), open(2)];
    killed.produce(1);
    running.produce(2);
    expect(read(killed.describe({ exitMs: 9 }), running.describe()).lines.slice(2)).toEqual([
      "9 no-response 1",
      "100 pending 2",
    ]);
  });

  test("include the requests but not the acknowledgements that follow the audit's beginning", () => {
    const { open, read } = setUp();
    const node = open(1);
    node.produce(99);
    const known = node.describe();
    node.respond(101, 99);
    node.produce(102);
    node.respond(103, 102);
    open(2).produce(104);
    expect(read(known).lines).toEqual([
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
    const firstBytes = node.describe().eventBytes;
    node.respond(2, 1);
    return { node, read, firstBytes, bytes: readFileSync(node.eventsPath) };
  }

  test("whose last frame a kill has torn at any byte is complete", () => {
    const { node, read, firstBytes, bytes } = writeTwo();
    for (let eventBytes = bytes.length - 1; eventBytes >= firstBytes; eventBytes -= 1) {
      truncateSync(node.eventsPath, eventBytes);
      expect(read(node.describe({ eventBytes, exitMs: 3, mayBeTorn: true }))).toMatchObject({
        lines: ["1 produce", "3 no-response 1"],
        problems: [],
      });
    }
  });

  test.each([true, false])("that is truncated later is incomplete (killed: %s)", (mayBeTorn) => {
    const { node, read, bytes } = writeTwo();
    for (let sizeBytes = bytes.length - 1; sizeBytes >= 0; sizeBytes -= 1) {
      truncateSync(node.eventsPath, sizeBytes);
      const { lines, problems } = read(node.describe({ exitMs: 3, mayBeTorn }));
      expect(problems).toEqual([expect.stringContaining("of node 1 is truncated after")]);
      expect(lines).not.toContain("3 no-response 1");
    }
  });

  test("with any corrupt byte is incomplete, even after a kill", () => {
    const { node, read, bytes } = writeTwo();
    for (const position of bytes.keys()) {
      writeFileSync(
        node.eventsPath,
        bytes.map((byte, at) => (at === position ? byte ^ 1 : byte)),
      );
      expect(read(node.describe({ exitMs: 3, mayBeTorn: true })).problems).toEqual([
        expect.stringContaining("is corrupt at byte"),
      ]);
    }
  });

  test("that is deleted, or truncated while its node writes, is incomplete", () => {
    const { node, read } = writeTwo();
    truncateSync(node.eventsPath, 0);
    node.produce(3);
    expect(read(node.describe()).problems).toEqual([expect.stringContaining("is corrupt")]);
    rmSync(node.eventsPath);
    expect(read(node.describe()).problems).toEqual([expect.stringContaining("is truncated")]);
  });

  test("that reaches its size limit stops, reports it once and is incomplete", () => {
    const { open, read } = setUp();
    const node = open(1, 1_000);
    node.produce(1);
    node.produce(2, Buffer.alloc(1_000));
    node.produce(3);
    expect(node.failures).toHaveLength(1);
    expect(read(node.describe())).toMatchObject({
      lines: ["1 produce", "100 pending 1"],
      problems: [expect.stringMatching(/^Node 1 did not record all .*ledger\.maxBytes/)],
    });
  });
});
