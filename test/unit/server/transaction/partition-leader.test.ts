import { describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import {
  errorCode,
  type ErrorName,
  errorName,
  KafkaError,
} from "../../../../src/protocol/errors/kafka-error.ts";
import type { AddPartitionsToTxnRequest } from "../../../../src/protocol/messages/24-add-partitions-to-txn.ts";
import { readWithAborted } from "../../../../src/replica/fetch/read-records.ts";
import { produceHandler } from "../../../../src/server/api/handlers/00-produce.ts";
import { fetchHandler } from "../../../../src/server/api/handlers/01-fetch.ts";
import { listOffsetsHandler } from "../../../../src/server/api/handlers/02-list-offsets.ts";
import { writeTxnMarkersHandler } from "../../../../src/server/api/handlers/27-write-txn-markers.ts";
import { describeProducersHandler } from "../../../../src/server/api/handlers/61-describe-producers.ts";
import type {
  TransactionMarker,
  TransactionPeer,
} from "../../../../src/server/transaction/contract.ts";
import {
  MARKER_TIMEOUT_MS,
  markerWriter,
  MAX_MARKERS_PER_REQUEST,
} from "../../../../src/server/transaction/marker-writer.ts";
import { TransactionVerifier } from "../../../../src/server/transaction/verifier.ts";
import type { LogConfig } from "../../../../src/storage/log/log.ts";
import { settle } from "../../../support/manual-clock.ts";
import { HeldDisk, type Running, start } from "../../replica/real-replicas.ts";
import { assignmentOf, batch, OTHER_TOPIC_ID, stateOf, TOPIC_ID } from "../../replica/support.ts";
import { call, FakeContext, NO_OFFLOAD } from "../api/handlers/support.ts";
import { newFetchSessions } from "../support/fetch-sessions.ts";

// The partition leader's part in a transaction, on real logs. The test plays the coordinator.

const CLASSIC = 11;
const EPOCH_BUMP = 12;

interface Write {
  readonly version?: number;
  readonly producerId?: number;
  readonly producerEpoch?: number;
  readonly baseSequence?: number;
  readonly isTransactional?: boolean;
  readonly valueBytes?: number;
  readonly partitions?: readonly number[];
}

interface PendingVerification {
  readonly transaction: AddPartitionsToTxnRequest["transactions"][number];
  readonly respond: (error: ErrorName) => void;
  readonly reject: (error: KafkaError) => void;
}

class Leader {
  readonly running: Running;
  readonly verifier: TransactionVerifier;
  readonly verifications: PendingVerification[] = [];
  readonly offsetMarkers: [partitionIndex: number, marker: TransactionMarker][] = [];
  coordinatorId: number | null = 2;
  isVerificationEnabled = true;
  connectionId = "1";

  constructor(running: Running) {
    this.running = running;
    const coordinator: TransactionPeer = {
      addPartitionsToTxn: (request) => this.#hold(request),
      writeTxnMarkers: () => Promise.reject(new Error("unexpected marker")),
    };
    this.verifier = new TransactionVerifier({
      ...running,
      peers: () => coordinator,
      coordinatorOf: () =>
        this.coordinatorId === null ? null : { leader: this.coordinatorId, leaderEpoch: 100 },
      isEnabled: () => this.isVerificationEnabled,
    });
  }

  get partition() {
    return this.running.replicas.partition("t", 0)!;
  }

  /** Resolves with each partition's base offset or error. */
  async produce({ version = CLASSIC, partitions = [0], ...fields }: Write = {}): Promise<string> {
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    const records = batch(1, { ...producer, ...fields });
    const handler = produceHandler({
      ...this.running,
      logger: SILENT_LOGGER,
      verifier: this.verifier,
      leaderOf: () => null,
    });
    const context = new FakeContext(version);
    context.connectionId = this.connectionId;
    const response = await call(handler, context, {
      transactionalId: "id",
      acks: -1,
      timeoutMs: 30_000,
      topicData: [
        {
          name: "t",
          topicId: TOPIC_ID,
          partitionData: partitions.map((index) => ({ index, records })),
        },
      ],
    });
    if (typeof response === "symbol") throw new Error("expected a response");
    return response.responses[0]!.partitionResponses.map((each) =>
      each.errorCode === 0 ? each.baseOffset : errorName(each.errorCode),
    ).join();
  }

  /** Produces a batch that needs verification, and gives it the coordinator's result. */
  async produceVerified(write: Write = {}, result: ErrorName = "NONE"): Promise<string> {
    const sent = this.produce(write);
    await this.respond(result);
    return await sent;
  }

  /** Responds to one of the pending verifications, by default the oldest. */
  async respond(result: ErrorName = "NONE", index = 0): Promise<void> {
    await settle();
    this.verifications.splice(index, 1)[0]!.respond(result);
    await settle();
  }

  async writeMarker(fields: Partial<TransactionMarker> = {}, name = "t"): Promise<ErrorName> {
    const { isCommit = true, ...marker } = fields;
    const writeTxnMarkers = markerWriter({
      ...this.running,
      completeOffsetTransaction: (...args) => Promise.resolve(void this.offsetMarkers.push(args)),
    });
    const defaults = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 1 };
    const topics = [{ name, partitionIndexes: [0] }];
    const response = await call(writeTxnMarkersHandler({ writeTxnMarkers }), new FakeContext(2), {
      markers: [{ ...defaults, ...marker, transactionResult: isCommit, topics }],
    });
    if (typeof response === "symbol") throw new Error("expected a response");
    return errorName(response.markers[0]!.topics[0]!.partitions[0]!.errorCode);
  }

  async fetchCommitted(fetchOffset: number, minBytes = 0) {
    const handler = fetchHandler(
      {
        replicas: this.running.replicas,
        sessions: newFetchSessions(),
        leaderOf: () => null,
        followerChoice: () => undefined,
      },
      { fetchMaxBytes: 1_048_576 },
    );
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1_048_576 }];
    const response = await call(handler, new FakeContext(11), {
      replicaId: -1,
      maxWaitMs: 500,
      minBytes,
      isolationLevel: 1,
      topics: [{ topic: "t", partitions }],
      forgottenTopicsData: [],
    });
    if (typeof response === "symbol") throw new Error("expected a response");
    return response.responses[0]!.partitions[0]!;
  }

  async latestCommittedOffset(): Promise<number> {
    const handler = listOffsetsHandler({ replicas: this.running.replicas, offload: NO_OFFLOAD });
    const response = await call(handler, new FakeContext(7), {
      replicaId: -1,
      isolationLevel: 1,
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1n }] }],
    });
    if (typeof response === "symbol") throw new Error("expected a response");
    return response.topics[0]!.partitions[0]!.offset;
  }

  #hold({ transactions }: AddPartitionsToTxnRequest) {
    const transaction = transactions[0]!;
    return new Promise<ErrorName>((respond, reject) => {
      this.verifications.push({ transaction, respond, reject });
    }).then((error) => {
      const topicResults = transaction.topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({
          partitionIndex,
          partitionErrorCode: errorCode(error),
        })),
      }));
      return {
        throttleTimeMs: 0,
        resultsByTopicV3AndBelow: [],
        resultsByTransaction: [{ transactionalId: transaction.transactionalId, topicResults }],
      };
    });
  }
}

async function lead(config: Partial<LogConfig> = {}, disk = new HeldDisk()): Promise<Leader> {
  return new Leader(await start(disk, config));
}

describe("verification", () => {
  test("asks the coordinator only for a transaction's first batch", async () => {
    const leader = await lead();
    expect(await leader.produceVerified()).toBe("0");
    expect(await leader.produce({ baseSequence: 1 })).toBe("1");
    await leader.writeMarker();
    expect(await leader.produceVerified({ baseSequence: 2 })).toBe("3");
    expect(leader.verifier.stats).toMatchObject({ count: 2, failureCount: 0 });
  });

  test.each([
    [CLASSIC, true],
    [EPOCH_BUMP, false],
  ])("sends the partitions of a Produce v%i in one request", async (version, verifyOnly) => {
    const leader = await lead();
    await leader.running.replicas.becomeLeader(assignmentOf({ partitionIndex: 1 }));
    const sent = leader.produce({ version, partitions: [0, 1] });
    await settle();
    expect(leader.verifications).toMatchObject([
      { transaction: { verifyOnly, producerId: 7, topics: [{ name: "t", partitions: [0, 1] }] } },
    ]);
    await leader.respond();
    expect(await sent).toBe("0,0");
  });

  test("keeps a producer's batches in order, without delaying other producers", async () => {
    const leader = await lead();
    const first = leader.produce();
    await settle();
    const second = leader.produce({ baseSequence: 1 });
    await leader.respond("NONE", 1);
    expect(await leader.produce({ producerId: 8, isTransactional: false })).toBe("0");
    await leader.respond();
    expect([await first, await second]).toEqual(["1", "2"]);
  });

  test("queues a batch of an open transaction behind one that still waits", async () => {
    const leader = await lead();
    const first = leader.produce();
    await settle();
    const second = leader.produce({ baseSequence: 1 });
    await leader.respond();
    const third = leader.produce({ baseSequence: 2 });
    await leader.respond();
    expect([await first, await second, await third]).toEqual(["0", "1", "2"]);
  });

  test.each<[ErrorName, number, ErrorName]>([
    ["TRANSACTION_ABORTABLE", 10, "INVALID_TXN_STATE"],
    ["TRANSACTION_ABORTABLE", CLASSIC, "TRANSACTION_ABORTABLE"],
    ["PRODUCER_FENCED", CLASSIC, "INVALID_PRODUCER_EPOCH"],
    ["INVALID_PRODUCER_ID_MAPPING", CLASSIC, "INVALID_PRODUCER_ID_MAPPING"],
    ["CONCURRENT_TRANSACTIONS", CLASSIC, "NOT_ENOUGH_REPLICAS"],
    ["CONCURRENT_TRANSACTIONS", EPOCH_BUMP, "CONCURRENT_TRANSACTIONS"],
    ["NOT_COORDINATOR", EPOCH_BUMP, "NOT_ENOUGH_REPLICAS"],
    ["COORDINATOR_LOAD_IN_PROGRESS", 3, "NOT_ENOUGH_REPLICAS"],
    ["OPERATION_NOT_ATTEMPTED", CLASSIC, "NOT_ENOUGH_REPLICAS"],
  ])("reports the coordinator's %s in Produce v%i as %s", async (result, version, expected) => {
    const leader = await lead();
    expect(await leader.produceVerified({ version }, result)).toBe(expected);
    expect(leader.partition.logEndOffset).toBe(0);
  });

  test("has the producer retry while the coordinator is unknown or unreachable", async () => {
    const leader = await lead();
    const sent = leader.produce();
    await settle();
    leader.verifications[0]!.reject(new KafkaError("REQUEST_TIMED_OUT"));
    expect(await sent).toBe("NOT_ENOUGH_REPLICAS");
    leader.coordinatorId = null;
    expect(await leader.produce()).toBe("NOT_ENOUGH_REPLICAS");
    expect(leader.verifier.stats).toMatchObject({ count: 2, failureCount: 2 });
  });

  test("rejects a fenced epoch without asking the coordinator", async () => {
    const leader = await lead();
    await leader.writeMarker({ producerEpoch: 1 });
    expect(await leader.produce()).toBe("INVALID_PRODUCER_EPOCH");
  });

  test("can be disabled, except where the write must add its partition", async () => {
    const leader = await lead();
    leader.isVerificationEnabled = false;
    expect(await leader.produce()).toBe("0");
    expect(await leader.produce({ producerId: -1 })).toBe("INVALID_PRODUCER_ID_MAPPING");
    expect(await stateOf(leader.produce({ version: EPOCH_BUMP, producerId: 8 }))).toBe("pending");
    expect(leader.verifications).toHaveLength(1);
  });

  test("rejects a non-transactional batch of a producer with an open transaction", async () => {
    const leader = await lead();
    await leader.produceVerified();
    const write = { baseSequence: 1, isTransactional: false };
    expect(await leader.produce(write)).toBe("INVALID_TXN_STATE");
  });
});

describe("the verification guard", () => {
  test.each<[string, number, Partial<TransactionMarker>, string]>([
    ["a classic marker", CLASSIC, {}, "INVALID_TXN_STATE"],
    ["a fencing marker", CLASSIC, { producerEpoch: 1 }, "INVALID_PRODUCER_EPOCH"],
    ["another producer's marker", CLASSIC, { producerId: 8 }, "1"],
    [
      "its own marker",
      EPOCH_BUMP,
      { producerEpoch: 1, transactionVersion: 2 },
      "INVALID_PRODUCER_EPOCH",
    ],
    ["the previous transaction's marker", EPOCH_BUMP, { transactionVersion: 2 }, "1"],
  ])(
    "after %s during the verification of a Produce v%i",
    async (_name, version, marker, result) => {
      const leader = await lead();
      const sent = leader.produce({ version });
      await leader.writeMarker(marker);
      await leader.respond();
      expect(await sent).toBe(result);
    },
  );

  test("stays broken although a later verification succeeds", async () => {
    const leader = await lead();
    const late = leader.produce();
    await leader.writeMarker();
    const next = leader.produce();
    await leader.respond("NONE", 1);
    await leader.respond();
    expect([await late, await next]).toEqual(["INVALID_TXN_STATE", "1"]);
  });

  test("outlives the failure of another verification and the expiry of the producer", async () => {
    const leader = await lead();
    const failed = leader.produce();
    await settle();
    const late = leader.produce();
    await leader.respond("NOT_COORDINATOR");
    await leader.writeMarker({ producerEpoch: 1, transactionVersion: 2 });
    leader.running.clock.advanceSync(10);
    leader.running.logs.log("t", 0)!.expireProducers(1);
    await leader.respond();
    expect([await failed, await late]).toEqual(["NOT_ENOUGH_REPLICAS", "INVALID_TXN_STATE"]);
  });

  test("is broken by a new leader epoch", async () => {
    const leader = await lead();
    const sent = leader.produce();
    await leader.running.replicas.becomeLeader(assignmentOf({ leaderEpoch: 5 }));
    await leader.respond();
    expect(await sent).toBe("NOT_LEADER_OR_FOLLOWER");
  });
});

describe("sequence numbers", () => {
  test("restart at 0 after a marker has bumped the epoch", async () => {
    const leader = await lead();
    await leader.produceVerified({ version: EPOCH_BUMP });
    await leader.writeMarker({ producerEpoch: 1, transactionVersion: 2 });
    const next = { version: EPOCH_BUMP, producerEpoch: 1 };
    expect(await leader.produceVerified({ ...next, baseSequence: 1 })).toBe(
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
    );
    expect(await leader.produceVerified(next)).toBe("2");
  });

  test("of an unknown producer never start above 0 under transaction.version=2", async () => {
    const leader = await lead();
    const write = { version: EPOCH_BUMP, baseSequence: 1 };
    for (let count = 0; count < 3; count += 1) {
      expect(await leader.produceVerified(write)).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    }
  });

  test.each([true, false])(
    "of an unknown producer start above 0 only in a retry on one connection (transactional: %s)",
    async (isTransactional) => {
      const leader = await lead();
      leader.isVerificationEnabled = false;
      const write = { isTransactional, baseSequence: 1 };
      expect(await leader.produce(write)).toBe("NOT_ENOUGH_REPLICAS");
      leader.connectionId = "2";
      expect(await leader.produce(write)).toBe("NOT_ENOUGH_REPLICAS");
      expect(await leader.produce(write)).toBe("0");
    },
  );

  test("do not let a second batch overtake a first one that keeps failing verification", async () => {
    const leader = await lead();
    for (let count = 0; count < 3; count += 1) {
      await leader.produceVerified({}, "NOT_COORDINATOR");
      expect(await leader.produceVerified({ baseSequence: 1 })).toBe("NOT_ENOUGH_REPLICAS");
    }
    expect(await leader.produceVerified()).toBe("0");
  });
});

describe("WriteTxnMarkers", () => {
  test("waits for the fsync that the flush policy requires", async () => {
    const disk = new HeldDisk();
    const leader = await lead({ flushMessages: 1 }, disk);
    await leader.produceVerified();
    disk.hold("datasync");
    const written = leader.writeMarker();
    expect(await stateOf(written)).toBe("pending");
    expect(await leader.latestCommittedOffset()).toBe(0);
    disk.release("datasync");
    expect(await written).toBe("NONE");
    expect(await leader.latestCommittedOffset()).toBe(2);
  });

  test("times out without the followers, and appends nothing below min ISR", async () => {
    const leader = await lead();
    const { replicas, clock } = leader.running;
    const replicated = { replicas: [1, 2], minInsyncReplicas: 2 };
    await replicas.becomeLeader(assignmentOf({ ...replicated, isr: [1, 2], partitionEpoch: 1 }));
    const written = leader.writeMarker();
    await settle();
    clock.advanceSync(MARKER_TIMEOUT_MS + 100);
    expect(await written).toBe("REQUEST_TIMED_OUT");
    await replicas.becomeLeader(assignmentOf({ ...replicated, isr: [1], partitionEpoch: 2 }));
    expect(await leader.writeMarker()).toBe("NOT_ENOUGH_REPLICAS");
    expect(leader.partition.logEndOffset).toBe(1);
  });

  test("rejects fenced markers, unknown partitions and invalid producers", async () => {
    const leader = await lead();
    await leader.writeMarker({ producerEpoch: 1 });
    await leader.produceVerified({ producerEpoch: 1 });
    expect([
      await leader.writeMarker({ producerEpoch: 0 }),
      await leader.writeMarker({ producerEpoch: 1, transactionVersion: 2 }),
      await leader.writeMarker({ producerEpoch: 1, coordinatorEpoch: 0 }),
      await leader.writeMarker({}, "unknown"),
      await leader.writeMarker({ producerId: -1 }),
    ]).toEqual([
      "INVALID_PRODUCER_EPOCH",
      "INVALID_PRODUCER_EPOCH",
      "TRANSACTION_COORDINATOR_FENCED",
      "UNKNOWN_TOPIC_OR_PARTITION",
      "INVALID_REQUEST",
    ]);
    expect(leader.partition.logEndOffset).toBe(2);
  });

  test("limits the markers that one request appends", async () => {
    const { running, partition } = await lead();
    const write = markerWriter({ ...running, completeOffsetTransaction: () => Promise.resolve() });
    const partitionIndexes = Array.from({ length: MAX_MARKERS_PER_REQUEST + 1 }, () => 0);
    const marker = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 0 };
    const { markers } = await write({
      markers: [{ ...marker, transactionResult: false, topics: [{ name: "t", partitionIndexes }] }],
    });
    const { errorCode: code } = markers[0]!.topics[0]!.partitions.at(-1)!;
    expect(errorName(code)).toBe("THROTTLING_QUOTA_EXCEEDED");
    expect(partition.logEndOffset).toBe(MAX_MARKERS_PER_REQUEST);
  });

  test("leaves a marker for __consumer_offsets to the group coordinator", async () => {
    const leader = await lead();
    const topic = "__consumer_offsets";
    const assignment = assignmentOf({ topic, topicId: OTHER_TOPIC_ID });
    const offsets = await leader.running.replicas.becomeLeader(assignment);
    expect(await leader.writeMarker({ isCommit: false }, topic)).toBe("NONE");
    expect(leader.offsetMarkers).toMatchObject([[0, { producerId: 7, isCommit: false }]]);
    expect(offsets.logEndOffset).toBe(0);
  });
});

describe("read_committed", () => {
  test("never passes the high watermark to reach a transaction that starts above it", async () => {
    const disk = new HeldDisk();
    const leader = await lead({ flushMessages: 1 }, disk);
    disk.hold("datasync");
    void leader.produce({ producerId: 8, isTransactional: false });
    void leader.produce();
    await leader.respond();
    expect(leader.partition.logEndOffset).toBe(2);
    const { lastStableOffset, records } = await leader.fetchCommitted(0);
    expect([lastStableOffset, records?.length]).toEqual([0, 0]);
  });

  test("wakes a waiting fetch when a marker makes enough bytes readable", async () => {
    const leader = await lead();
    await leader.produceVerified({ valueBytes: 1_000 });
    const fetched = leader.fetchCommitted(0, 1_000);
    expect(await stateOf(fetched)).toBe("pending");
    await leader.writeMarker({ isCommit: false });
    expect(await stateOf(fetched)).toBe("resolved");
    expect(await fetched).toMatchObject({
      lastStableOffset: 2,
      abortedTransactions: [{ producerId: 7, firstOffset: 0 }],
    });
  });

  test("waits at the log start offset if the start of an open transaction was deleted", async () => {
    const leader = await lead();
    await leader.produceVerified();
    await leader.produce({ baseSequence: 1 });
    await leader.partition.log.advanceLogStartOffset(1);
    expect(await leader.latestCommittedOffset()).toBe(1);
    await leader.writeMarker({ isCommit: false });
    expect(await leader.fetchCommitted(1)).toMatchObject({
      lastStableOffset: 3,
      abortedTransactions: [{ producerId: 7, firstOffset: 0 }],
    });
  });

  test("does not return aborted records whose marker was deleted during the read", async () => {
    const leader = await lead();
    await leader.produceVerified();
    await leader.writeMarker({ isCommit: false });
    const log = leader.running.logs.log("t", 0)!;
    await log.retireSegment(log.segments.active);
    const lookUp = log.abortedTransactions.bind(log);
    log.abortedTransactions = async (...range) => {
      await log.advanceLogStartOffset(2);
      return await lookUp(...range);
    };
    expect(errorName((await leader.fetchCommitted(0)).errorCode)).toBe("OFFSET_OUT_OF_RANGE");
  });

  test("needs no lookup of aborted transactions past the active segment's last abort", async () => {
    const leader = await lead({ segmentMs: Infinity });
    const log = leader.running.logs.log("t", 0)!;
    await leader.produceVerified();
    expect(log.mayHaveAbortFrom(0)).toBe(false);
    await leader.writeMarker({ isCommit: false });
    expect([0, 1, 2].map((offset) => log.mayHaveAbortFrom(offset))).toEqual([true, true, false]);
    log.rollSegment();
    expect([0, 1, 2].map((offset) => log.mayHaveAbortFrom(offset))).toEqual([true, true, false]);
  });

  test("withholds only the transaction whose marker is corrupt", async () => {
    const disk = new HeldDisk();
    const before = await lead({ segmentMs: Infinity }, disk);
    await before.produceVerified({ producerId: 8 });
    await before.produceVerified();
    await before.writeMarker({ producerId: 8 });
    const log = before.running.logs.log("t", 0)!;
    const markerPosition = log.sizeBytes;
    await before.writeMarker({ isCommit: false });
    await before.produceVerified({ baseSequence: 1 });
    await before.writeMarker();
    await before.running.close();
    const file = await disk.open(`${log.directory}/00000000000000000000.log`);
    await file.writev([Buffer.from("corrupt")], markerPosition + 30);
    await file.close();
    // Recovery rebuilds the transaction index without the abort.
    const leader = await lead({}, disk);
    expect(leader.partition.log.corruptRanges).toMatchObject([{ offset: 3, endOffset: 4 }]);
    const read = async (offset: number) => {
      const options = { offset, endOffset: offset + 1, maxBytes: 1, minOneBatch: true };
      return await stateOf(readWithAborted(leader.partition.log, options));
    };
    expect([await read(0), await read(1)]).toEqual(["resolved", "CORRUPT_MESSAGE"]);
    expect(leader.partition.log.mayHaveAbortFrom(1)).toBe(true);
  });

  test("keeps an open transaction through producer expiry and a restart", async () => {
    const disk = new HeldDisk();
    const before = await lead({}, disk);
    await before.produceVerified();
    before.running.clock.advanceSync(10);
    const log = before.running.logs.log("t", 0)!;
    log.expireProducers(1);
    expect(log.oldestTransactionIdleMs).toBe(10);
    await before.running.close();
    const leader = await lead({}, disk);
    expect(await leader.latestCommittedOffset()).toBe(0);
    expect(await leader.produce({ baseSequence: 1 })).toBe("1");
  });
});

test("DescribeProducers reports the first offset of a transaction until its marker", async () => {
  const leader = await lead();
  const described = async () => {
    const response = await call(describeProducersHandler(leader.running), new FakeContext(0), {
      topics: [{ name: "t", partitionIndexes: [0] }],
    });
    if (typeof response === "symbol") throw new Error("expected a response");
    return response.topics[0]!.partitions[0]!.activeProducers;
  };
  await leader.produce({ producerId: 3, isTransactional: false });
  await leader.produceVerified();
  await leader.produce({ baseSequence: 1 });
  expect(await described()).toMatchObject([
    { producerId: 3, currentTxnStartOffset: -1 },
    { producerId: 7, lastSequence: 1, coordinatorEpoch: -1, currentTxnStartOffset: 1 },
  ]);
  await leader.writeMarker();
  expect((await described())[1]).toMatchObject({ coordinatorEpoch: 1, currentTxnStartOffset: -1 });
});
