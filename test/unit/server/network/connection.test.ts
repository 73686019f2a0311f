import { describe, expect, test } from "vitest";
import { BufferPool } from "../../../../src/base/buffer-pool.ts";
import {
  ClientConnection,
  MAX_IN_FLIGHT_REQUEST_BYTES,
  MAX_IN_FLIGHT_REQUESTS,
  type RequestOutcome,
  type RequestHooks,
} from "../../../../src/server/network/connection.ts";
import { MemoryBudget } from "../../../../src/base/memory-budget.ts";
import { TickBudget } from "../../../../src/base/time-slice.ts";
import { PartialFrameQueue } from "../../../../src/server/network/partial-frame-queue.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { frame, MemoryConnection } from "../support/memory-connection.ts";
import { RecordingLogger } from "../support/recording-logger.ts";

const responseOf = (text: string): RequestOutcome => ({
  kind: "response",
  chunks: [Buffer.from(text)],
});

/** Creates a connection whose requests complete when the test calls `respond`. */
function setUp(
  options: {
    budget?: MemoryBudget;
    budgetBytes?: number;
    partialFrames?: PartialFrameQueue;
    tickBudget?: TickBudget;
    maxRequestBytes?: number;
    maxIdleMs?: number;
    onMisbehavior?: () => void;
  } = {},
) {
  const connection = new MemoryConnection();
  const clock = new ManualClock({ polls: "manual" });
  const logger = new RecordingLogger();
  const budget = options.budget ?? new MemoryBudget(options.budgetBytes ?? -1);
  const started: string[] = [];
  const open = new Map<string, (outcome: RequestOutcome) => void>();
  const pool = new BufferPool({ maxFreeBytes: 1024 * 1024 });
  const hooks = new Map<string, RequestHooks>();
  let closedCount = 0;
  let verifiedCount = 0;
  const client = new ClientConnection(
    {
      sasl: null,
      connection,
      clock,
      logger,
      budget,
      pool,
      startRequest: (bytes, _info, registered) => {
        const name = bytes.toString("latin1", 0, 20);
        started.push(name);
        hooks.set(name, registered);
        if (name.startsWith("now")) return responseOf(`<${name}>`);
        if (name.startsWith("silent")) return { kind: "none" };
        if (name.startsWith("close")) return { kind: "close" };
        return new Promise((resolve) => open.set(name, resolve));
      },
      partialFrames: options.partialFrames ?? new PartialFrameQueue(),
      tickBudget: options.tickBudget ?? new TickBudget(clock),
      mayOverlap: (bytes) => !bytes.toString("latin1").startsWith("alone"),
      bypassesMemoryBudget: (bytes) => !bytes.toString("latin1").includes("large response"),
      admitsLarge: (head) => head.toString("latin1", 0, 4) !== "junk",
      onVerified: () => (verifiedCount += 1),
      onMisbehavior: options.onMisbehavior ?? ((): void => client.drain()),
      onClosed: () => (closedCount += 1),
    },
    {
      connectionId: "c-1",
      listenerName: "PLAINTEXT",
      maxRequestBytes: options.maxRequestBytes ?? 100 * 1024 * 1024,
      maxIdleMs: options.maxIdleMs ?? -1,
    },
  );
  client.start();
  return {
    connection,
    clock,
    logger,
    budget,
    pool,
    client,
    started,
    hooks,
    closedCount: () => closedCount,
    knownCount: () => verifiedCount,
    respond: async (name: string, outcome: RequestOutcome = responseOf(`<${name}>`)) => {
      open.get(name)!(outcome);
      await Promise.resolve();
      await Promise.resolve();
    },
  };
}

describe("responses", () => {
  test("are sent in request order, whatever order they complete in", async () => {
    const { connection, started, respond } = setUp();
    connection.send(Buffer.concat([frame("a"), frame("b"), frame("c")]));
    expect(started).toEqual(["a", "b", "c"]);
    await respond("c");
    await respond("b");
    expect(connection.written).toEqual([]);
    await respond("a");
    expect(connection.text).toBe("<a><b><c>");
    expect(connection.written).toHaveLength(1);
  });

  test("to non-overlapping requests are produced one at a time", async () => {
    const { connection, started, respond } = setUp();
    connection.send(Buffer.concat(["a", "alone1", "alone2", "b", "c"].map((name) => frame(name))));
    expect(started).toEqual(["a"]);
    await respond("a");
    expect(started).toEqual(["a", "alone1"]);
    await respond("alone1");
    expect(started).toEqual(["a", "alone1", "alone2"]);
    await respond("alone2");
    expect(started).toEqual(["a", "alone1", "alone2", "b", "c"]);
    await respond("c");
    await respond("b");
    expect(connection.text).toBe("<a><alone1><alone2><b><c>");
  });

  test("are skipped for a request that has none", async () => {
    const { connection, respond } = setUp();
    connection.send(frame("a"), frame("silent"), frame("b"));
    await respond("b");
    await respond("a");
    expect(connection.text).toBe("<a><b>");
  });

  test("to earlier requests are sent before a later request closes the connection", async () => {
    const { connection, started, respond } = setUp();
    connection.send(Buffer.concat([frame("a"), frame("close"), frame("b")]));
    expect(started).toEqual(["a", "close"]);
    expect(connection.isEnded).toBe(false);
    await respond("a");
    expect(connection.text).toBe("<a>");
    expect(connection.isEnded).toBe(true);
  });

  test("to thousands of pipelined requests are sent without recursion", () => {
    const { connection, started } = setUp();
    connection.send(Buffer.concat(Array.from({ length: 20_000 }, () => frame("now"))));
    expect(started).toHaveLength(20_000);
    expect(connection.text).toBe("<now>".repeat(20_000));
    expect(connection.isPaused).toBe(false);
  });

  test("to pipelined requests yield to the event loop after 5 ms of work", async () => {
    let nowMs = 0;
    const polls: (() => void)[] = [];
    const busy = { nowMs: () => (nowMs += 2), afterPoll: (poll: () => void) => polls.push(poll) };
    const own = setUp({ tickBudget: new TickBudget(busy) });
    own.connection.send(Buffer.concat(Array.from({ length: 20 }, (_, n) => frame(`now ${n}`))));
    expect(own.started.length).toBe(4);
    for (const poll of polls.splice(0)) poll();
    await own.clock.jump(0);
    expect(own.started.length).toBe(8);
  });

  test("are dropped once the connection has closed", async () => {
    const { connection, respond, closedCount, budget } = setUp();
    connection.send(frame("a"));
    connection.destroy();
    await respond("a");
    expect(connection.written).toEqual([]);
    expect(closedCount()).toBe(1);
    expect(budget.usedBytes).toBe(0);
  });
});

describe("reading pauses", () => {
  test("at the limit of in-flight requests, and resumes as they complete", async () => {
    const { connection, started, respond } = setUp();
    const names = Array.from({ length: MAX_IN_FLIGHT_REQUESTS + 2 }, (_, index) => `r${index}`);
    connection.send(Buffer.concat(names.map((name) => frame(name))));
    expect(started).toHaveLength(MAX_IN_FLIGHT_REQUESTS);
    expect(connection.isPaused).toBe(true);
    await respond("r0");
    expect(started).toHaveLength(MAX_IN_FLIGHT_REQUESTS + 1);
    expect(connection.isPaused).toBe(true);
    await respond("r1");
    await respond("r2");
    expect(started).toEqual(names);
    expect(connection.isPaused).toBe(false);
  });

  test("at the limit of in-flight bytes, although one larger request is allowed", async () => {
    const { connection, started, respond } = setUp();
    const large = Buffer.alloc(MAX_IN_FLIGHT_REQUEST_BYTES + 1, "x");
    connection.send(frame(large), frame("next"));
    expect(started).toEqual(["x".repeat(20)]);
    expect(connection.isPaused).toBe(true);
    await respond("x".repeat(20));
    expect(started).toEqual(["x".repeat(20), "next"]);
    expect(connection.isPaused).toBe(false);
  });

  test("while the client does not read its responses", () => {
    const { connection, started } = setUp();
    connection.isWritable = false;
    connection.send(frame("now-1"), frame("now-2"));
    expect(started).toEqual(["now-1"]);
    expect(connection.isPaused).toBe(true);
    connection.drain();
    expect(started).toEqual(["now-1", "now-2"]);
    expect(connection.isPaused).toBe(false);
  });

  test("while the memory budget is exhausted, although one request is allowed", () => {
    const { connection, started, budget } = setUp({ budgetBytes: 1000 });
    budget.take(1000);
    connection.send(frame("a"), frame("b"));
    expect(started).toEqual(["a"]);
    expect(connection.isPaused).toBe(true);
    budget.release(1000);
    expect(started).toEqual(["a", "b"]);
    expect(connection.isPaused).toBe(false);
  });

  test("permanently on drain, and the connection closes after the last response", async () => {
    const { connection, client, started, respond } = setUp();
    connection.send(frame("a"));
    client.drain();
    connection.send(frame("b"));
    expect(started).toEqual(["a"]);
    expect(connection.isEnded).toBe(false);
    await respond("a");
    expect(connection.text).toBe("<a>");
    expect(connection.isEnded).toBe(true);
  });
});

describe("unsent responses", () => {
  test("count against the memory budget until they are sent", async () => {
    const { connection, budget, respond } = setUp();
    connection.send(frame("a"));
    connection.isWritable = false;
    await respond("a", { kind: "response", chunks: [Buffer.alloc(1000), Buffer.alloc(500)] });
    expect(budget.usedBytes).toBe(1500);
    connection.drain();
    expect(budget.usedBytes).toBe(0);
  });

  test("pause reading until they are sent", async () => {
    const slow = setUp({ budgetBytes: 1000 });
    slow.connection.send(frame("a"));
    slow.connection.isWritable = false;
    await slow.respond("a", { kind: "response", chunks: [Buffer.alloc(2000)] });
    expect(slow.connection.isPaused).toBe(true);
    slow.connection.drain();
    expect(slow.connection.isPaused).toBe(false);
  });

  test("keep their borrowed buffers until they are sent", async () => {
    const { connection, hooks, respond } = setUp();
    const released: string[] = [];
    connection.send(frame("a"), frame("silent"));
    hooks.get("a")!.onSent(() => released.push("a"));
    hooks.get("silent")!.onSent(() => released.push("silent"));
    connection.isWritable = false;
    await respond("a");
    expect(released).toEqual([]);
    connection.drain();
    expect(released).toEqual(["a", "silent"]);
  });

  test("are announced before they are written, and only if they are written", async () => {
    const { connection, hooks, respond } = setUp();
    const announced: string[] = [];
    connection.send(frame("a"), frame("b"), frame("c"), frame("d"));
    for (const [name, each] of hooks) {
      each.onSending(() => announced.push(`${name} after "${connection.written.join("")}"`));
    }
    await respond("b");
    await respond("d");
    expect(announced).toEqual([]);
    await respond("a");
    connection.destroy();
    await respond("c");
    expect(announced).toEqual(['a after ""', 'b after ""']);
  });

  test("release their borrowed buffers when the connection closes", async () => {
    const { connection, hooks, respond } = setUp();
    const released: string[] = [];
    connection.send(frame("a"), frame("b"), frame("c"));
    for (const name of ["a", "b", "c"]) hooks.get(name)!.onSent(() => released.push(name));
    connection.isWritable = false;
    await respond("a");
    await respond("c");
    connection.destroy();
    expect(released).toEqual(["a", "c"]);
    await respond("b");
    expect(released).toEqual(["a", "c", "b"]);
  });
});

describe("a request's buffer", () => {
  test("returns to the pool when an overlapping request completes, and not before", async () => {
    const { connection, pool, respond } = setUp();
    connection.send(frame(`a${" ".repeat(16_000)}`));
    expect(pool.freeBytes).toBe(0);
    await respond(`a${" ".repeat(19)}`);
    expect(pool.freeBytes).toBeGreaterThan(16_000);
  });

  test("is not reused for a non-overlapping request, whose handler may keep a reference", async () => {
    const { connection, pool, respond } = setUp();
    connection.send(frame(`alone${" ".repeat(16_000)}`));
    await respond(`alone${" ".repeat(15)}`);
    expect(pool.freeBytes).toBe(0);
  });

  test("returns to the pool if the connection closes mid-frame", () => {
    const { connection, pool } = setUp();
    connection.send(frame(Buffer.alloc(100_000)).subarray(0, 50_000));
    connection.destroy();
    expect(pool.freeBytes).toBeGreaterThan(100_000);
  });
});

test("drain cancels delayed requests and completes the others", async () => {
  const { connection, client, hooks, respond } = setUp();
  connection.send(frame("fetch"), frame("produce"));
  hooks.get("fetch")!.onClose(() => void respond("fetch", { kind: "none" }));
  client.drain();
  await respond("produce");
  expect(connection.text).toBe("<produce>");
  expect(connection.isEnded).toBe(true);
});

describe("a connection is closed", () => {
  test.each([
    ["a frame above socket.request.max.bytes", frame(Buffer.alloc(101)), "101 bytes"],
    ["a negative size", Buffer.from([0xff, 0xff, 0xff, 0xff]), "-1 bytes"],
    ["HTTP", Buffer.from("GET / HTTP/1.1\r\n"), "seems to use HTTP"],
    ["TLS", Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00]), "seems to use TLS"],
  ])("for %s, with one log message that gives the reason", (_name, bytes, why) => {
    const { connection, logger } = setUp({ maxRequestBytes: 100 });
    connection.send(bytes);
    expect(connection.isEnded).toBe(true);
    expect(logger.lines).toHaveLength(1);
    expect(logger.lines[0]!.message).toContain(why);
  });

  test.each([
    ["a rejected request", frame("close")],
    ["a non-Kafka stream", Buffer.from("GET / HTTP/1.1\r\n")],
  ])("after %s, discarding further input until the client closes", (_name, bytes) => {
    const { connection, started, closedCount } = setUp({ maxRequestBytes: 100 });
    connection.send(bytes);
    expect(connection.isEnded).toBe(true);
    expect(connection.isPaused).toBe(false);
    const startedBefore = started.length;
    connection.send(frame("more"));
    expect(started).toHaveLength(startedBefore);
    connection.endInput();
    expect(closedCount()).toBe(1);
  });

  test("when the client half-closes, which cancels its delayed requests", () => {
    const { connection, hooks } = setUp();
    connection.send(frame("a"));
    const freed: string[] = [];
    hooks.get("a")!.onClose(() => freed.push("a"));
    connection.endInput();
    expect(connection.isDestroyed).toBe(true);
    expect(freed).toEqual(["a"]);
    hooks.get("a")!.onClose(() => freed.push("late"));
    expect(freed).toEqual(["a", "late"]);
  });

  test("without cancelling requests that have already completed", async () => {
    const { connection, hooks, respond } = setUp();
    connection.send(frame("a"));
    const freed: string[] = [];
    hooks.get("a")!.onClose(() => freed.push("a"));
    await respond("a");
    connection.destroy();
    expect(freed).toEqual([]);
  });

  test("after connections.max.idle.ms, unless a request is in flight", async () => {
    const { connection, clock, respond } = setUp({ maxIdleMs: 1000 });
    await clock.advance(900);
    connection.send(frame("a"));
    await clock.advance(5000);
    expect(connection.isDestroyed).toBe(false);
    await respond("a");
    await clock.advance(999);
    expect(connection.isDestroyed).toBe(false);
    await clock.advance(1002);
    expect(connection.isDestroyed).toBe(true);
    expect(clock.pendingCount).toBe(0);
  });
});

/** Exhausts the memory budget and adds a waiter. */
function exhaustWithWaiter(budget: MemoryBudget): void {
  budget.take(budget.availableBytes);
  budget.whenAvailable(() => true);
}

/** Returns the first `byteCount` bytes of a frame of `sizeBytes`. */
function partOf(sizeBytes: number, byteCount: number, begin = "part"): Buffer {
  const part = Buffer.alloc(4 + byteCount, begin);
  part.writeInt32BE(sizeBytes);
  return part;
}

describe("memory", () => {
  const MIB = 1024 * 1024;

  test("charges partial frames, queued requests and unsent responses, and releases them on close", async () => {
    const budget = new MemoryBudget(100 * MIB);
    const { connection, respond } = setUp({ budget });
    connection.send(frame("alone"));
    connection.send(frame("waits"));
    connection.send(partOf(MIB, 5_000));
    expect(budget.usedBytes).toBeGreaterThanOrEqual(10 + 5_000);
    connection.isWritable = false;
    await respond("alone", { kind: "response", chunks: [Buffer.alloc(7_000)] });
    expect(budget.usedBytes).toBeGreaterThanOrEqual(5_000 + 7_000);
    connection.destroy();
    await respond("waits").catch(() => undefined);
    expect(budget.usedBytes).toBe(0);
  });

  test("lets only the oldest partial frame keep reading when the budget is exhausted", () => {
    const budget = new MemoryBudget(MIB);
    const partialFrames = new PartialFrameQueue();
    const first = setUp({ budget, partialFrames });
    const second = setUp({ budget, partialFrames });
    first.connection.send(partOf(2 * MIB, 60_000));
    second.connection.send(partOf(2 * MIB, 60_000));
    expect(budget.hasCapacity).toBe(false);
    expect([first.connection.isPaused, second.connection.isPaused]).toEqual([false, true]);
    first.connection.destroy();
    expect(second.connection.isPaused).toBe(false);
    second.connection.destroy();
    expect(budget.usedBytes).toBe(0);
  });

  test("delays a request with a large response until memory is available, but starts others", () => {
    const budget = new MemoryBudget(1_000);
    budget.take(1_000);
    const large = setUp({ budget });
    large.connection.send(frame("now large response"));
    expect(large.started).toEqual([]);
    const small = setUp({ budget });
    small.connection.send(frame("now"));
    expect(small.started).toEqual(["now"]);
    budget.release(1_000);
    expect(large.started).toEqual(["now large response"]);
  });

  test("closes a connection that sends a frame too slowly, only while others wait for memory", async () => {
    const budget = new MemoryBudget(MIB);
    const slow = setUp({ budget });
    slow.connection.send(partOf(MIB, 40_000));
    await slow.clock.advance(20_000);
    slow.client.closeIfHoldingMemory();
    expect(slow.connection.isDestroyed).toBe(false);
    exhaustWithWaiter(budget);
    slow.client.closeIfHoldingMemory();
    expect(slow.connection.isDestroyed).toBe(true);
    const idle = setUp({ budget });
    idle.connection.send(frame("a"));
    await idle.clock.advance(100_000);
    idle.client.closeIfHoldingMemory();
    expect(idle.connection.isDestroyed).toBe(false);
  });

  /** Creates a client that does not read its 1000-byte response. */
  function stalledReader() {
    const all = setUp({ budgetBytes: MIB });
    all.connection.isWritable = false;
    all.connection.queuedBytes = 1_000;
    all.connection.send(frame("first"));
    return all;
  }
  const THOUSAND: RequestOutcome = { kind: "response", chunks: [Buffer.alloc(1_000)] };

  test("closes a connection that reads nothing for two seconds while others wait for memory", async () => {
    const { connection, client, clock, budget, respond } = stalledReader();
    await respond("first", THOUSAND);
    exhaustWithWaiter(budget);
    await clock.advance(2_000);
    client.closeIfHoldingMemory();
    expect(connection.isDestroyed).toBe(false);
    await clock.advance(1);
    client.closeIfHoldingMemory();
    expect(connection.isDestroyed).toBe(true);
    expect(budget.usedBytes).toBe(MIB - 1_000);
  });

  test("closes a connection that takes ten seconds to read a response while others wait for memory", async () => {
    const { connection, client, clock, budget, respond } = stalledReader();
    await respond("first", THOUSAND);
    exhaustWithWaiter(budget);
    for (let second = 1; second <= 10; second += 1) {
      await clock.advance(1_000);
      connection.queuedBytes -= 1;
      client.closeIfHoldingMemory();
      expect(connection.isDestroyed).toBe(false);
    }
    await clock.advance(1);
    connection.queuedBytes -= 1;
    client.closeIfHoldingMemory();
    expect(connection.isDestroyed).toBe(true);
  });

  test("closes a connection that reads nothing for ten seconds while memory is tight", async () => {
    const { connection, client, clock, budget, respond } = stalledReader();
    await respond("first", THOUSAND);
    budget.take(MIB / 2);
    for (let round = 0; round < 3; round += 1) {
      connection.queuedBytes -= 1;
      client.closeIfHoldingMemory();
      await clock.advance(10_000);
      client.closeIfHoldingMemory();
      expect(connection.isDestroyed).toBe(false);
    }
    await clock.advance(1);
    client.closeIfHoldingMemory();
    expect(connection.isDestroyed).toBe(true);
  });

  test("starts no request for a client with unsent responses while memory is tight", async () => {
    const { connection, started, budget, respond } = stalledReader();
    budget.take(MIB / 2);
    await respond("first", THOUSAND);
    connection.send(frame("second"));
    expect(started).toEqual(["first"]);
    connection.drain();
    expect(started).toEqual(["first", "second"]);
  });

  test("starts no queued request after the connection is destroyed", async () => {
    const { connection, client, started, budget, respond } = stalledReader();
    budget.take(MIB / 2);
    await respond("first", THOUSAND);
    connection.send(frame("second"));
    client.destroy();
    expect(started).toEqual(["first"]);
    expect(budget.usedBytes).toBe(MIB / 2);
  });
});

describe("an unverified connection", () => {
  test("is closed if a large frame starts with an invalid header", () => {
    const { connection, logger } = setUp();
    connection.send(partOf(50_000, 3, "junk"));
    expect(connection.isEnded).toBe(false);
    connection.send(Buffer.alloc(2_000, "k"));
    expect(connection.isEnded).toBe(true);
    expect(logger.lines[0]!.message).toContain("Frame of 50000 bytes is not a valid request");
  });

  test("is neither served nor read after it sends invalid data", () => {
    let garbageCount = 0;
    const { connection, client, started } = setUp({ onMisbehavior: () => (garbageCount += 1) });
    connection.send(partOf(-1, 0));
    expect([garbageCount, connection.isEnded, connection.isPaused]).toEqual([1, false, false]);
    connection.send(frame("now"));
    expect([garbageCount, started, connection.isPaused]).toEqual([1, [], true]);
    client.drain();
    expect([connection.isEnded, connection.isPaused]).toEqual([true, false]);
  });

  test("is read but not served when it is next in the tarpit", () => {
    const { connection, client, started } = setUp({ onMisbehavior: () => undefined });
    connection.send(partOf(-1, 0), frame("now"));
    client.listenForEnd();
    connection.send(frame("now"));
    expect([started, connection.isPaused, connection.isEnded]).toEqual([[], false, false]);
  });

  test("is the only kind to be tarpitted: a verified connection is closed immediately", () => {
    const { connection } = setUp({ onMisbehavior: () => expect.unreachable() });
    connection.send(frame("now"), partOf(-1, 0));
    expect(connection.isEnded).toBe(true);
  });

  describe("that sends a frame in pieces", () => {
    /**
     * Sends each piece after its delay. `count` is how many were sent when the connection was
     * flagged, or null if it never was.
     */
    async function sendInPieces(
      pieces: readonly (readonly [ms: number, bytes: number])[],
      first = "",
    ) {
      let flaggedCount = 0;
      const { connection, clock, logger, budget } = setUp({
        onMisbehavior: () => (flaggedCount += 1),
      });
      if (first !== "") connection.send(frame(first));
      connection.send(partOf(1_000, 10));
      let count = 0;
      for (const [ms, bytes] of pieces) {
        await clock.advance(ms);
        connection.send(Buffer.alloc(bytes));
        count += 1;
        if (flaggedCount > 0 || connection.isEnded) return { count, connection, logger, budget };
      }
      return { count: null, connection, logger, budget };
    }
    const tinyRead = [1_000, 1] as const;

    test("is flagged on the second tiny, delayed read, and its memory is released", async () => {
      const { count, connection, logger, budget } = await sendInPieces([
        tinyRead,
        tinyRead,
        tinyRead,
      ]);
      expect([count, budget.usedBytes]).toEqual([2, 0]);
      expect(logger.lines[0]!.message).toContain("fewer than 16 bytes per 500 ms");
      connection.send(Buffer.alloc(1));
      expect(connection.isPaused).toBe(true);
    });

    test.each([
      ["tiny reads without long delays", Array.from({ length: 50 }, () => [500, 1] as const)],
      ["long delays without tiny reads", Array.from({ length: 50 }, () => [9_000, 16] as const)],
      [
        "an occasional tiny, delayed read",
        [tinyRead, [0, 100], tinyRead, [0, 100], tinyRead] as const,
      ],
      ["a second tiny read that completes the frame", [[0, 988], tinyRead, tinyRead] as const],
    ])("is not flagged for %s", async (_, pieces) => {
      expect((await sendInPieces(pieces)).count).toBeNull();
    });

    test("is not flagged once verified, so a real client may be slow, as with Kafka", async () => {
      expect((await sendInPieces([tinyRead, tinyRead, tinyRead], "now")).count).toBeNull();
    });
  });

  test("may send any frame of up to 32 KiB", () => {
    const { connection, started } = setUp();
    connection.send(frame(Buffer.alloc(32 * 1024, "junk")));
    expect(started).toHaveLength(1);
  });

  test("becomes verified on its first response, once", async () => {
    const { connection, respond, knownCount: verifiedCount } = setUp();
    connection.send(frame("silent"));
    connection.send(frame("a"));
    expect(verifiedCount()).toBe(0);
    await respond("a");
    connection.send(frame("now"));
    expect(verifiedCount()).toBe(1);
  });

  test("is destroyed after five seconds if the client does not close its side", async () => {
    const { connection, clock, closedCount } = setUp();
    connection.send(partOf(-1, 0));
    expect(connection.isEnded).toBe(true);
    await clock.advance(4_999);
    expect(closedCount()).toBe(0);
    await clock.advance(1);
    expect(closedCount()).toBe(1);
  });
});
