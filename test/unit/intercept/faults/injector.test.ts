import { describe, expect, test } from "vitest";
import { delay } from "../../../../src/base/clock.ts";
import { BufferPool } from "../../../../src/base/buffer-pool.ts";
import { MemoryBudget } from "../../../../src/base/memory-budget.ts";
import { TickBudget } from "../../../../src/base/time-slice.ts";
import { NO_RESPONSE } from "../../../../src/intercept/call.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { codecFor, joined } from "../../../../src/protocol/codec/codec.ts";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { FrameDecoder } from "../../../../src/protocol/frame.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../../../../src/protocol/header.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { handlerFor } from "../../../../src/server/api/api-handler.ts";
import { Dispatcher } from "../../../../src/server/api/dispatch.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { ACTION_NAMES, actionNamed } from "../../../../src/intercept/faults/actions.ts";
import { FaultInjector } from "../../../../src/intercept/faults/injector.ts";
import type { RequestFaultHost, RequestRule } from "../../../../src/intercept/faults/rules.ts";
import { ClientConnection } from "../../../../src/server/network/connection.ts";
import { PartialFrameQueue } from "../../../../src/server/network/partial-frame-queue.ts";
import { drained, ManualClock } from "../../../support/manual-clock.ts";
import { newFetchSessions } from "../../server/support/fetch-sessions.ts";
import { MemoryConnection } from "../../server/support/memory-connection.ts";
import { RecordingLogger } from "../../server/support/recording-logger.ts";
import { PUBLIC } from "../../../../src/server/api/authorization.ts";

type Action = RequestRule extends infer Rule
  ? Rule extends unknown
    ? Omit<Rule, "id">
    : never
  : never;

const VERSION = 9;
/** Large enough that a request is read into a pooled buffer. */
const RECORD_BYTES = 20_000;
/** The handler takes this long for partition SLOW_PARTITION, and no time for the others. */
const SLOW_MS = 50;
const SLOW_PARTITION = 9;

/**
 * A node that serves only Produce, with one rule for partition 1. Each request writes one partition,
 * and uses its index as the correlation id and as every byte of its records.
 */
function setUp(action: Action, times = Infinity) {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const budget = new MemoryBudget(1024 * 1024);
  const pool = new BufferPool({ maxFreeBytes: 1024 * 1024 });
  const appended: number[] = [];
  const events: string[] = [];
  const log = new Map<number, readonly string[] | null>();
  let claimCount = 0;
  const host: RequestFaultHost = {
    rules: [{ id: 1, partition: 1, ...action }],
    exemptClientId: "exempt",
    heldApis: [],
    hold: () => Promise.reject(new Error("No API is held")),
    claim: (rules) => drained().then(() => ((claimCount += 1) <= times ? rules[0]! : null)),
    confirm: () => events.push("confirm"),
    crash: () => events.push("crash"),
    log: ({ correlationId }) => {
      log.set(correlationId, null);
      return (errors) => log.set(correlationId, errors);
    },
  };
  const handler = handlerFor(APIS.produce, PUBLIC, async ({ acks, topicData }) => {
    const { index, records } = topicData[0]!.partitionData[0]!;
    appended.push(records!.at(-1)!);
    if (index === SLOW_PARTITION) await delay(clock, SLOW_MS);
    const partitionResponses = [{ index, errorCode: 0, baseOffset: 0 }];
    return acks === 0 ? NO_RESPONSE : { responses: [{ name: "t", partitionResponses }] };
  });
  const injector = new FaultInjector({
    host,
    clock,
    budget,
    fetchSessions: newFetchSessions(),
    shareRulesOf: () => undefined,
    topicNameOf: () => undefined,
  });
  const dispatcher = new Dispatcher(
    [handler],
    { clock, logger, authorizer: () => UNRESTRICTED },
    injector.intercept,
  );

  const connect = (options: { acks?: number; clientId?: string } = {}) => {
    const socket = new MemoryConnection();
    const connection = new ClientConnection(
      {
        sasl: null,
        connection: socket,
        clock,
        logger,
        budget,
        pool,
        partialFrames: new PartialFrameQueue(),
        tickBudget: new TickBudget(clock),
        startRequest: (...request) => dispatcher.start(...request),
        mayOverlap: () => true,
        bypassesMemoryBudget: () => true,
        admitsLarge: () => true,
        onVerified: ignore,
        onMisbehavior: ignore,
        onClosed: ignore,
      },
      { connectionId: "c", listenerName: "PLAINTEXT", maxRequestBytes: 1e6, maxIdleMs: -1 },
    );
    connection.start();
    const send = async (...partitions: number[]) => {
      for (const index of partitions) {
        const frame = produceFrame(index, options);
        socket.send(frame.subarray(0, 100), frame.subarray(100));
      }
      await settle();
    };
    /** Sends one request for each batch, and returns the errors of all responses so far. */
    const sendBatches = async (...batches: (readonly [partition: number, records: Buffer])[]) => {
      for (const [index, records] of batches) socket.send(produceFrame(index, { records }));
      for (const _ of batches) await settle();
      return responsesIn(socket).map(({ responses: [topic] }) =>
        errorName(topic!.partitionResponses[0]!.errorCode),
      );
    };
    const responses = () => responsesIn(socket);
    const ids = () => responses().map(({ correlationId }) => correlationId);
    return { socket, connection, send, sendBatches, responses, ids };
  };
  const settle = async () => {
    for (let tick = 0; tick < 5; tick += 1) await clock.runUntilIdle();
  };
  return { clock, budget, appended, events, log, injector, connect, settle };
}

function ignore(): void {
  // The test does not follow this event.
}

function produceFrame(
  index: number,
  {
    acks = -1,
    clientId = "app",
    records = Buffer.alloc(RECORD_BYTES, index),
  }: { acks?: number; clientId?: string; records?: Buffer },
): Buffer {
  const partitionData = [{ index, records }];
  const body = { acks, timeoutMs: 1, topicData: [{ name: "t", partitionData }] };
  return joined(
    encodeRequestFrame(APIS.produce, VERSION, { correlationId: index, clientId }, body),
  );
}

function responsesIn({ written }: MemoryConnection) {
  const decoder = new FrameDecoder(1e6, new BufferPool({ maxFreeBytes: 0 }), () => true);
  return written
    .flatMap((chunk) => [...decoder.push(chunk)])
    .map((frame) => {
      const { correlationId, bodyOffset } = decodeResponseHeader(frame, APIS.produce, VERSION);
      const body = codecFor(APIS.produce.response, VERSION).decode(frame, bodyOffset);
      return { correlationId, ...body };
    });
}

// The audit believes these traits, and nothing else compares them with the code of a new action.
test.each(ACTION_NAMES)("the action %s does what its definition declares", async (action) => {
  const { parameters, effect, closesConnection = false } = actionNamed(action);
  const values = { error: "NOT_ENOUGH_REPLICAS", delayMs: 100 };
  const node = setUp({
    action,
    ...Object.fromEntries(parameters.map((name) => [name, values[name]])),
  } as Action);
  const client = node.connect();
  await client.send(1);
  await node.clock.advance(100);
  await node.settle();
  expect(node.appended).toEqual(effect === "full" ? [1] : []);
  expect(client.socket.isEnded).toBe(closesConnection);
  expect(node.events).toBeOneOf([["confirm"], ["crash"]]);
});

describe("a fault on the second of three pipelined Produce requests", () => {
  const error = "NOT_ENOUGH_REPLICAS";
  test.each<[Action, appended: number[], responses: number[], isEnded: boolean]>([
    [{ action: "error", error }, [0, 2], [0, 1, 2], false],
    [{ action: "error-after-effect", error }, [0, 1, 2], [0, 1, 2], false],
    [{ action: "drop-request" }, [0], [0], true],
    [{ action: "drop-response" }, [0, 1], [0], true],
    [{ action: "blackhole" }, [0], [0], false],
    [{ action: "stall", delayMs: 100 }, [0], [0], false],
    [{ action: "stall", delayMs: 99 }, [0], [0], true],
    [{ action: "delay-request", delayMs: 100 }, [0], [0], false],
    [{ action: "delay-response", delayMs: 100 }, [0, 1, 2], [0], false],
    [{ action: "throttle", delayMs: 100 }, [0, 1], [0, 1], false],
  ])("%o", async (action, appended, responses, isEnded) => {
    const node = setUp(action);
    const client = node.connect();
    await client.send(0, 1, 2);
    await node.clock.advance(99);
    expect([node.appended, client.ids(), client.socket.isEnded]).toEqual([
      appended,
      responses,
      isEnded,
    ]);
    expect(node.events).toEqual(["confirm"]);
    expect(node.log.get(1)).toEqual(
      responses.includes(1) ? ("error" in action ? [error] : []) : null,
    );

    await node.clock.advance(1);
    if ("delayMs" in action && action.action !== "stall")
      expect([node.appended, client.ids()]).toEqual([
        [0, 1, 2],
        [0, 1, 2],
      ]);
    expect(node.budget.usedBytes).toBe(0);
  });

  test.each<[Action, appended: number[], isEnded: boolean]>([
    [{ action: "error", error }, [0], true],
    [{ action: "error-after-effect", error }, [0, 1], true],
    [{ action: "drop-request" }, [0], true],
    [{ action: "drop-response" }, [0, 1], true],
    [{ action: "blackhole" }, [0, 2], false],
    [{ action: "delay-request", delayMs: 100 }, [0], false],
    [{ action: "delay-response", delayMs: 100 }, [0, 1, 2], false],
    [{ action: "throttle", delayMs: 100 }, [0, 1], false],
    [{ action: "kill" }, [0, 1], false],
  ])("%o with acks=0", async (action, appended, isEnded) => {
    const node = setUp(action);
    const client = node.connect({ acks: 0 });
    await client.send(0, 1, 2);
    expect([node.appended, client.ids(), client.socket.isEnded]).toEqual([appended, [], isEnded]);
    expect(node.events).toEqual([action.action === "kill" ? "crash" : "confirm"]);
  });
});

describe("after an error fault has rejected a batch", () => {
  const error = "NOT_LEADER_OR_FOLLOWER";

  function batchAt(
    baseSequence: number,
    { partition = 1, producerId = 7, producerEpoch = 0 } = {},
  ) {
    const records = [{ key: null, value: null }];
    const batch = buildBatch({ records, timestampMs: 0, producerId, producerEpoch, baseSequence });
    return [partition, batch] as const;
  }

  test.each([1, 2])(
    "the partition's idempotent batches fail until the retry, without counting as hits (times: %i)",
    async (times) => {
      const node = setUp({ action: "error", error }, times);
      const client = node.connect();
      const other = batchAt(1, { partition: 2 });
      const batches = [batchAt(0), batchAt(1), other, batchAt(2), batchAt(0), batchAt(1)];
      const errors = await client.sendBatches(...batches);
      expect(errors).toEqual([error, error, "NONE", error, "NONE", "NONE"]);
      expect([node.appended.length, node.events.length]).toEqual([3, times]);
    },
  );

  test("a producer that never retries gets the error for at most four more batches", async () => {
    const client = setUp({ action: "error", error }, 1).connect();
    const errors = await client.sendBatches(...[0, 1, 2, 3, 4, 5].map((each) => batchAt(each)));
    expect(errors).toEqual([error, error, error, error, error, "NONE"]);
  });

  test.each([
    ["has no producer id", error, { producerId: -1 }, batchAt(1, { producerId: -1 })],
    ["has another producer id", error, {}, batchAt(1, { producerId: 8 })],
    ["has a new epoch", error, {}, batchAt(1, { producerEpoch: 1 })],
    ["follows a retry on another connection", error, {}, batchAt(2)],
    ["follows an error that is not retriable", "MESSAGE_TOO_LARGE", {}, batchAt(1)],
  ] as const)("the next batch is served if it %s", async (_what, injected, first, next) => {
    const client = setUp({ action: "error", error: injected }, 1).connect();
    expect(await client.sendBatches(batchAt(0, first), next)).toEqual([injected, "NONE"]);
  });
});

test("a throttled response carries the throttle time", async () => {
  const client = setUp({ action: "throttle", delayMs: 100 }).connect();
  await client.send(0, 1);
  expect(client.responses().map(({ throttleTimeMs }) => throttleTimeMs)).toEqual([0, 100]);
});

test("a delayed request keeps its buffer and takes effect after its client has left", async () => {
  const node = setUp({ action: "delay-request", delayMs: 100 });
  const client = node.connect();
  await client.send(1);
  client.socket.destroy();
  await node.connect().send(2, 3);
  expect(node.budget.usedBytes).toBeGreaterThan(RECORD_BYTES);
  await node.clock.advance(100);
  expect(node.appended).toEqual([2, 3, 1]);
  expect(node.budget.usedBytes).toBe(0);
});

test.each<Action>([
  { action: "delay-request", delayMs: 1e9 },
  { action: "delay-response", delayMs: 1e9 },
  { action: "throttle", delayMs: 1e9 },
  { action: "blackhole" },
  { action: "stall", delayMs: 1e9 },
])("%o does not delay shutdown", async (action) => {
  const node = setUp(action);
  const client = node.connect();
  await client.send(1, 2);
  node.injector.close();
  client.connection.drain();
  await node.settle();
  expect(client.socket.isEnded).toBe(true);
  client.socket.destroy();
  expect([node.clock.pendingCount, node.budget.usedBytes]).toEqual([0, 0]);
});

test.each([
  { action: "kill", isEnded: true },
  { action: "power-off", isEnded: false },
] as const)(
  "$action waits until the response has left, and no later one does",
  async ({ action, isEnded }) => {
    const node = setUp({ action });
    const client = node.connect();
    const other = node.connect();
    client.socket.isWritable = false;
    await client.send(SLOW_PARTITION, 1, 2);
    await node.clock.advance(1);
    await other.send(SLOW_PARTITION, 3);
    await node.clock.advance(SLOW_MS);
    expect([client.ids(), other.ids(), node.events]).toEqual([[SLOW_PARTITION, 1], [], []]);
    expect(other.socket.isEnded).toBe(isEnded);
    client.socket.drain();
    expect(node.events).toEqual(["crash"]);
  },
);

test("the exempt client gets no fault and is not logged", async () => {
  const node = setUp({ action: "drop-request" });
  const client = node.connect({ clientId: "exempt" });
  await client.send(1);
  expect([client.ids(), node.log.size]).toEqual([[1], 0]);
});
