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
import { ManualClock } from "../../base/manual-clock.ts";
import { frame, MemoryConnection } from "../support/memory-connection.ts";
import { RecordingLogger } from "../support/recording-logger.ts";

const answer = (text: string): RequestOutcome => ({
  kind: "response",
  chunks: [Buffer.from(text)],
});

/** Creates a connection whose requests complete when the test calls `respond`. */
function setUp(
  options: {
    budget?: MemoryBudget;
    budgetBytes?: number;
    turns?: PartialFrameQueue;
    turnTime?: TickBudget;
    maxRequestBytes?: number;
    maxIdleMs?: number;
    onOffence?: () => void;
  } = {},
) {
  const connection = new MemoryConnection();
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const budget = options.budget ?? new MemoryBudget(options.budgetBytes ?? -1);
  const started: string[] = [];
  const open = new Map<string, (outcome: RequestOutcome) => void>();
  const pool = new BufferPool({ maxFreeBytes: 1024 * 1024 });
  const hooks = new Map<string, RequestHooks>();
  let closedCount = 0;
  let knownCount = 0;
  const client = new ClientConnection(
    {
      connection,
      clock,
      logger,
      budget,
      pool,
      startRequest: (bytes, _info, registered) => {
        const name = bytes.toString("latin1", 0, 20);
        started.push(name);
        hooks.set(name, registered);
        if (name.startsWith("now")) return answer(`<${name}>`);
        if (name.startsWith("silent")) return { kind: "none" };
        if (name.startsWith("close")) return { kind: "close" };
        return new Promise((resolve) => open.set(name, resolve));
      },
      partialFrames: options.turns ?? new PartialFrameQueue(),
      tickBudget: options.turnTime ?? new TickBudget(clock),
      mayOverlap: (bytes) => !bytes.toString("latin1").startsWith("alone"),
      bypassesMemoryBudget: (bytes) => !bytes.toString("latin1").includes("large answer"),
      admitsLarge: (head) => head.toString("latin1", 0, 4) !== "junk",
      onVerified: () => (knownCount += 1),
      onMisbehavior: options.onOffence ?? ((): void => client.drain()),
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
    knownCount: () => knownCount,
    answer: async (name: string, outcome: RequestOutcome = answer(`<${name}>`)) => {
      open.get(name)!(outcome);
      await Promise.resolve();
      await Promise.resolve();
    },
  };
}

describe("answers", () => {
  test("leave in the order of the requests, however they finish", async () => {
    const { connection, started, answer } = setUp();
    connection.send(Buffer.concat([frame("a"), frame("b"), frame("c")]));
    expect(started).toEqual(["a", "b", "c"]);
    await answer("c");
    await answer("b");
    expect(connection.written).toEqual([]);
    await answer("a");
    expect(connection.text).toBe("<a><b><c>");
    expect(connection.written).toHaveLength(1);
  });

  test("that may be large are made one at a time, in the order of all requests", async () => {
    const { connection, started, answer } = setUp();
    connection.send(Buffer.concat(["a", "alone1", "alone2", "b", "c"].map((name) => frame(name))));
    expect(started).toEqual(["a"]);
    await answer("a");
    expect(started).toEqual(["a", "alone1"]);
    await answer("alone1");
    expect(started).toEqual(["a", "alone1", "alone2"]);
    await answer("alone2");
    expect(started).toEqual(["a", "alone1", "alone2", "b", "c"]);
    await answer("c");
    await answer("b");
    expect(connection.text).toBe("<a><alone1><alone2><b><c>");
  });

  test("are left out for a request without a response, and later ones go on", async () => {
    const { connection, answer } = setUp();
    connection.send(frame("a"), frame("silent"), frame("b"));
    await answer("b");
    await answer("a");
    expect(connection.text).toBe("<a><b>");
  });

  test("of earlier requests leave before a connection is closed by a later one", async () => {
    const { connection, started, answer } = setUp();
    connection.send(Buffer.concat([frame("a"), frame("close"), frame("b")]));
    expect(started).toEqual(["a", "close"]);
    expect(connection.isEnded).toBe(false);
    await answer("a");
    expect(connection.text).toBe("<a>");
    expect(connection.isEnded).toBe(true);
  });

  test("of thousands of small requests in one chunk neither recurse nor pile up", () => {
    const { connection, started } = setUp();
    connection.send(Buffer.concat(Array.from({ length: 20_000 }, () => frame("now"))));
    expect(started).toHaveLength(20_000);
    expect(connection.text).toBe("<now>".repeat(20_000));
    expect(connection.isPaused).toBe(false);
  });

  test("to many requests in one chunk leave the event loop a turn after 5 ms of work", async () => {
    let nowMs = 0;
    const turns: (() => void)[] = [];
    const busy = { nowMs: () => (nowMs += 2), afterPoll: (turn: () => void) => turns.push(turn) };
    const own = setUp({ turnTime: new TickBudget(busy) });
    own.connection.send(Buffer.concat(Array.from({ length: 20 }, (_, n) => frame(`now ${n}`))));
    expect(own.started.length).toBe(4);
    for (const turn of turns.splice(0)) turn();
    await own.clock.stall(0);
    expect(own.started.length).toBe(8);
  });

  test("of a closed connection are dropped", async () => {
    const { connection, answer, closedCount, budget } = setUp();
    connection.send(frame("a"));
    connection.destroy();
    await answer("a");
    expect(connection.written).toEqual([]);
    expect(closedCount()).toBe(1);
    expect(budget.usedBytes).toBe(0);
  });
});

describe("reading stops", () => {
  test("at the limit of requests in work, and goes on as they finish", async () => {
    const { connection, started, answer } = setUp();
    const names = Array.from({ length: MAX_IN_FLIGHT_REQUESTS + 2 }, (_, index) => `r${index}`);
    connection.send(Buffer.concat(names.map((name) => frame(name))));
    expect(started).toHaveLength(MAX_IN_FLIGHT_REQUESTS);
    expect(connection.isPaused).toBe(true);
    await answer("r0");
    expect(started).toHaveLength(MAX_IN_FLIGHT_REQUESTS + 1);
    expect(connection.isPaused).toBe(true);
    await answer("r1");
    await answer("r2");
    expect(started).toEqual(names);
    expect(connection.isPaused).toBe(false);
  });

  test("at the limit of bytes in work, but a larger request still gets in alone", async () => {
    const { connection, started, answer } = setUp();
    const large = Buffer.alloc(MAX_IN_FLIGHT_REQUEST_BYTES + 1, "x");
    connection.send(frame(large), frame("next"));
    expect(started).toEqual(["x".repeat(20)]);
    expect(connection.isPaused).toBe(true);
    await answer("x".repeat(20));
    expect(started).toEqual(["x".repeat(20), "next"]);
    expect(connection.isPaused).toBe(false);
  });

  test("while the client does not read its answers", () => {
    const { connection, started } = setUp();
    connection.takesMore = false;
    connection.send(frame("now-1"), frame("now-2"));
    expect(started).toEqual(["now-1"]);
    expect(connection.isPaused).toBe(true);
    connection.drain();
    expect(started).toEqual(["now-1", "now-2"]);
    expect(connection.isPaused).toBe(false);
  });

  test("while the node's budget is used up by others, except for one request", () => {
    const { connection, started, budget } = setUp({ budgetBytes: 1000 });
    budget.take(1000);
    connection.send(frame("a"), frame("b"));
    expect(started).toEqual(["a"]);
    expect(connection.isPaused).toBe(true);
    budget.release(1000);
    expect(started).toEqual(["a", "b"]);
    expect(connection.isPaused).toBe(false);
  });

  test("for good when the broker drains, which ends after the last answer", async () => {
    const { connection, client, started, answer } = setUp();
    connection.send(frame("a"));
    client.drain();
    connection.send(frame("b"));
    expect(started).toEqual(["a"]);
    expect(connection.isEnded).toBe(false);
    await answer("a");
    expect(connection.text).toBe("<a>");
    expect(connection.isEnded).toBe(true);
  });
});

describe("answers that the client has not taken", () => {
  test("count as the node's memory until they have left", async () => {
    const { connection, budget, answer } = setUp();
    connection.send(frame("a"));
    connection.takesMore = false;
    await answer("a", { kind: "response", chunks: [Buffer.alloc(1000), Buffer.alloc(500)] });
    expect(budget.usedBytes).toBe(1500);
    connection.drain();
    expect(budget.usedBytes).toBe(0);
  });

  test("keep others from being read, but not from one request at a time", async () => {
    const slow = setUp({ budgetBytes: 1000 });
    slow.connection.send(frame("a"));
    slow.connection.takesMore = false;
    await slow.answer("a", { kind: "response", chunks: [Buffer.alloc(2000)] });
    expect(slow.connection.isPaused).toBe(true);
    slow.connection.drain();
    expect(slow.connection.isPaused).toBe(false);
  });

  test("keep what was lent to them until they have left", async () => {
    const { connection, hooks, answer } = setUp();
    const back: string[] = [];
    connection.send(frame("a"), frame("silent"));
    hooks.get("a")!.onSent(() => back.push("a"));
    hooks.get("silent")!.onSent(() => back.push("silent"));
    connection.takesMore = false;
    await answer("a");
    expect(back).toEqual([]);
    connection.drain();
    expect(back).toEqual(["a", "silent"]);
  });

  test("give back what was lent to them when the connection closes", async () => {
    const { connection, hooks, answer } = setUp();
    const back: string[] = [];
    connection.send(frame("a"), frame("b"), frame("c"));
    for (const name of ["a", "b", "c"]) hooks.get(name)!.onSent(() => back.push(name));
    connection.takesMore = false;
    await answer("a");
    await answer("c");
    connection.destroy();
    expect(back).toEqual(["a", "c"]);
    await answer("b");
    expect(back).toEqual(["a", "c", "b"]);
  });
});

describe("the memory of a frame", () => {
  test("is used again when its request may overlap and is done, and not before", async () => {
    const { connection, pool, answer } = setUp();
    connection.send(frame(`a${" ".repeat(16_000)}`));
    expect(pool.freeBytes).toBe(0);
    await answer(`a${" ".repeat(19)}`);
    expect(pool.freeBytes).toBeGreaterThan(16_000);
  });

  test("is left to those who may have kept a part of it", async () => {
    const { connection, pool, answer } = setUp();
    connection.send(frame(`alone${" ".repeat(16_000)}`));
    await answer(`alone${" ".repeat(15)}`);
    expect(pool.freeBytes).toBe(0);
  });

  test("is given back when the connection closes before it is complete", () => {
    const { connection, pool } = setUp();
    connection.send(frame(Buffer.alloc(100_000)).subarray(0, 50_000));
    connection.destroy();
    expect(pool.freeBytes).toBeGreaterThan(100_000);
  });
});

test("a drain lets go of what is parked and may go unanswered", async () => {
  const { connection, client, hooks, answer } = setUp();
  connection.send(frame("fetch"), frame("produce"));
  hooks.get("fetch")!.onClose(() => void answer("fetch", { kind: "none" }));
  client.drain();
  await answer("produce");
  expect(connection.text).toBe("<produce>");
  expect(connection.isEnded).toBe(true);
});

describe("a connection is closed", () => {
  test.each([
    ["a frame above socket.request.max.bytes", frame(Buffer.alloc(101)), "101 bytes"],
    ["a negative size", Buffer.from([0xff, 0xff, 0xff, 0xff]), "-1 bytes"],
    ["HTTP", Buffer.from("GET / HTTP/1.1\r\n"), "looks like HTTP"],
    ["TLS", Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00]), "looks like TLS"],
  ])("for %s, with one line that says why", (_name, bytes, why) => {
    const { connection, logger } = setUp({ maxRequestBytes: 100 });
    connection.send(bytes);
    expect(connection.isEnded).toBe(true);
    expect(logger.lines).toHaveLength(1);
    expect(logger.lines[0]!.message).toContain(why);
  });

  test.each([
    ["a refused request", frame("close")],
    ["a stream that is not Kafka's", Buffer.from("GET / HTTP/1.1\r\n")],
  ])("after %s it reads on, to see the peer's end behind what still comes", (_name, bytes) => {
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

  test("when the client has ended its half, and what is parked learns of it", () => {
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

  test("what was answered before the close is not told of it", async () => {
    const { connection, hooks, answer } = setUp();
    connection.send(frame("a"));
    const freed: string[] = [];
    hooks.get("a")!.onClose(() => freed.push("a"));
    await answer("a");
    connection.destroy();
    expect(freed).toEqual([]);
  });

  test("after connections.max.idle.ms of silence, but not while a request is parked", async () => {
    const { connection, clock, answer } = setUp({ maxIdleMs: 1000 });
    await clock.advance(900);
    connection.send(frame("a"));
    await clock.advance(5000);
    expect(connection.isDestroyed).toBe(false);
    await answer("a");
    await clock.advance(999);
    expect(connection.isDestroyed).toBe(false);
    await clock.advance(1002);
    expect(connection.isDestroyed).toBe(true);
    expect(clock.pendingCount).toBe(0);
  });
});

/** Exhausts the memory budget and adds a waiter. */
function makeShort(budget: MemoryBudget): void {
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

  test("what is half read, waits or was not taken yet counts, and comes back in the end", async () => {
    const budget = new MemoryBudget(100 * MIB);
    const { connection, answer } = setUp({ budget });
    connection.send(frame("alone"));
    connection.send(frame("waits"));
    connection.send(partOf(MIB, 5_000));
    expect(budget.usedBytes).toBeGreaterThanOrEqual(10 + 5_000);
    connection.takesMore = false;
    await answer("alone", { kind: "response", chunks: [Buffer.alloc(7_000)] });
    expect(budget.usedBytes).toBeGreaterThanOrEqual(5_000 + 7_000);
    connection.destroy();
    await answer("waits").catch(() => undefined);
    expect(budget.usedBytes).toBe(0);
  });

  test("without room only the first that is in the middle of a frame reads on", () => {
    const budget = new MemoryBudget(MIB);
    const turns = new PartialFrameQueue();
    const [first, second] = [setUp({ budget, turns }), setUp({ budget, turns })];
    first.connection.send(partOf(2 * MIB, 60_000));
    second.connection.send(partOf(2 * MIB, 60_000));
    expect(budget.hasCapacity).toBe(false);
    expect([first.connection.isPaused, second.connection.isPaused]).toEqual([false, true]);
    first.connection.destroy();
    expect(second.connection.isPaused).toBe(false);
    second.connection.destroy();
    expect(budget.usedBytes).toBe(0);
  });

  test("a request whose answer is large waits for room, others begin", () => {
    const budget = new MemoryBudget(1_000);
    budget.take(1_000);
    const large = setUp({ budget });
    large.connection.send(frame("now large answer"));
    expect(large.started).toEqual([]);
    const small = setUp({ budget });
    small.connection.send(frame("now"));
    expect(small.started).toEqual(["now"]);
    budget.release(1_000);
    expect(large.started).toEqual(["now large answer"]);
  });

  test("a shortage cuts off who has been writing one frame for too long, and nobody else", async () => {
    const budget = new MemoryBudget(MIB);
    const slow = setUp({ budget });
    slow.connection.send(partOf(MIB, 40_000));
    await slow.clock.advance(20_000);
    slow.client.closeIfHoldingMemory();
    expect(slow.connection.isDestroyed).toBe(false);
    makeShort(budget);
    slow.client.closeIfHoldingMemory();
    expect(slow.connection.isDestroyed).toBe(true);
    const idle = setUp({ budget });
    idle.connection.send(frame("a"));
    await idle.clock.advance(100_000);
    idle.client.closeIfHoldingMemory();
    expect(idle.connection.isDestroyed).toBe(false);
  });

  /** Creates a client that does not read its 1000-byte response. */
  function deaf() {
    const all = setUp({ budgetBytes: MIB });
    all.connection.takesMore = false;
    all.connection.queuedBytes = 1_000;
    all.connection.send(frame("first"));
    return all;
  }
  const THOUSAND: RequestOutcome = { kind: "response", chunks: [Buffer.alloc(1_000)] };

  test("a shortage cuts off who takes nothing of an answer for two seconds", async () => {
    const { connection, client, clock, budget, answer } = deaf();
    await answer("first", THOUSAND);
    makeShort(budget);
    await clock.advance(2_000);
    client.closeIfHoldingMemory();
    expect(connection.isDestroyed).toBe(false);
    await clock.advance(1);
    client.closeIfHoldingMemory();
    expect(connection.isDestroyed).toBe(true);
    expect(budget.usedBytes).toBe(MIB - 1_000);
  });

  test("a shortage cuts off who goes on taking one answer for ten seconds, and not sooner", async () => {
    const { connection, client, clock, budget, answer } = deaf();
    await answer("first", THOUSAND);
    makeShort(budget);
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

  test("while memory is tight and nobody waits, ten seconds without a byte are too long", async () => {
    const { connection, client, clock, budget, answer } = deaf();
    await answer("first", THOUSAND);
    budget.take(MIB / 2);
    for (let turn = 0; turn < 3; turn += 1) {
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

  test("while memory is tight nobody gets an answer who has not taken the one before", async () => {
    const { connection, started, budget, answer } = deaf();
    budget.take(MIB / 2);
    await answer("first", THOUSAND);
    connection.send(frame("second"));
    expect(started).toEqual(["first"]);
    connection.drain();
    expect(started).toEqual(["first", "second"]);
  });

  test("of who is cut off nothing more is started", async () => {
    const { connection, client, started, budget, answer } = deaf();
    budget.take(MIB / 2);
    await answer("first", THOUSAND);
    connection.send(frame("second"));
    client.destroy();
    expect(started).toEqual(["first"]);
    expect(budget.usedBytes).toBe(MIB / 2);
  });
});

describe("a peer that is not known yet", () => {
  test("is refused a large frame by its first bytes", () => {
    const { connection, logger } = setUp();
    connection.send(partOf(50_000, 3, "junk"));
    expect(connection.isEnded).toBe(false);
    connection.send(Buffer.alloc(2_000, "k"));
    expect(connection.isEnded).toBe(true);
    expect(logger.lines[0]!.message).toContain("Frame of 50000 bytes is not a valid request");
  });

  test("and sends garbage is not served while he waits for his end, nor read twice", () => {
    let garbageCount = 0;
    const { connection, client, started } = setUp({ onOffence: () => (garbageCount += 1) });
    connection.send(partOf(-1, 0));
    expect([garbageCount, connection.isEnded, connection.isPaused]).toEqual([1, false, false]);
    connection.send(frame("now"));
    expect([garbageCount, started, connection.isPaused]).toEqual([1, [], true]);
    client.drain();
    expect([connection.isEnded, connection.isPaused]).toEqual([true, false]);
  });

  test("and has offended is read to his end when his turn is next, but not served", () => {
    const { connection, client, started } = setUp({ onOffence: () => undefined });
    connection.send(partOf(-1, 0), frame("now"));
    client.listenForEnd();
    connection.send(frame("now"));
    expect([started, connection.isPaused, connection.isEnded]).toEqual([[], false, false]);
  });

  test("is the only one to wait: a client is told of his garbage at once", () => {
    const { connection } = setUp({ onOffence: () => expect.unreachable() });
    connection.send(frame("now"), partOf(-1, 0));
    expect(connection.isEnded).toBe(true);
  });

  describe("and sends the rest of a frame in pieces", () => {
    /**
     * Sends each piece after its delay. `count` is how many were sent when the connection was
     * flagged, or null if it never was.
     */
    async function offendsAfter(
      pieces: readonly (readonly [ms: number, bytes: number])[],
      first = "",
    ) {
      let offenceCount = 0;
      const { connection, clock, logger, budget } = setUp({ onOffence: () => (offenceCount += 1) });
      if (first !== "") connection.send(frame(first));
      connection.send(partOf(1_000, 10));
      let count = 0;
      for (const [ms, bytes] of pieces) {
        await clock.advance(ms);
        connection.send(Buffer.alloc(bytes));
        count += 1;
        if (offenceCount > 0 || connection.isEnded) return { count, connection, logger, budget };
      }
      return { count: null, connection, logger, budget };
    }
    const drop = [1_000, 1] as const;

    test("is a trickler at the second drop: nothing is held for him, and he is not read on", async () => {
      const { count, connection, logger, budget } = await offendsAfter([drop, drop, drop]);
      expect([count, budget.usedBytes]).toEqual([2, 0]);
      expect(logger.lines[0]!.message).toContain("by fewer than 16 bytes in 500 ms");
      connection.send(Buffer.alloc(1));
      expect(connection.isPaused).toBe(true);
    });

    test.each([
      ["byte by byte, but without long waits", Array.from({ length: 50 }, () => [500, 1] as const)],
      [
        "after long waits, but not by drops",
        Array.from({ length: 50 }, () => [9_000, 16] as const),
      ],
      ["with a drop now and then", [drop, [0, 100], drop, [0, 100], drop] as const],
      ["of which the second drop is the last", [[0, 988], drop, drop] as const],
    ])("%s is none", async (_, pieces) => {
      expect((await offendsAfter(pieces)).count).toBeNull();
    });

    test("is the only one to be a trickler: a client may take his time, as with Kafka", async () => {
      expect((await offendsAfter([drop, drop, drop], "now")).count).toBeNull();
    });
  });

  test("may send 32 KiB of anything", () => {
    const { connection, started } = setUp();
    connection.send(frame(Buffer.alloc(32 * 1024, "junk")));
    expect(started).toHaveLength(1);
  });

  test("is known when a request of it was answered, once", async () => {
    const { connection, answer, knownCount } = setUp();
    connection.send(frame("silent"));
    connection.send(frame("a"));
    expect(knownCount()).toBe(0);
    await answer("a");
    connection.send(frame("now"));
    expect(knownCount()).toBe(1);
  });

  test("that was told of the end and does not end is cut off soon", async () => {
    const { connection, clock, closedCount } = setUp();
    connection.send(partOf(-1, 0));
    expect(connection.isEnded).toBe(true);
    await clock.advance(4_999);
    expect(closedCount()).toBe(0);
    await clock.advance(1);
    expect(closedCount()).toBe(1);
  });
});
