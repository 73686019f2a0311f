import { describe, expect, test } from "vitest";
import { randomBelow, type Random, SeededRandom } from "../../../../src/base/random.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  batchLastOffset,
  batchLeaderEpoch,
  isBatchCrcValid,
} from "../../../../src/protocol/records/batch.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import { LogManager } from "../../../../src/storage/manager/log-manager.ts";
import { diskWorld, LOG_DIRECTORY, type SimWorld } from "../../../support/sim-world.ts";
import { volume } from "../../../support/volume.ts";
import { CONFIG, split } from "../support/log-world.ts";

interface Sent {
  readonly batch: Buffer;
  readonly producerId: number;
  readonly baseSequence: number;
  readonly count: number;
}

/** The expected state of one partition. */
interface Model {
  topicId: Uuid;
  sent: Sent[];
  /** Everything below this offset must survive a process crash. */
  written: number;
  /** Everything below this offset must survive a power loss. */
  durable: number;
}

const LOG_CONFIG = { ...CONFIG, segmentBytes: 1_500, indexIntervalBytes: 150 };
const PARTITIONS = 3;
const SEEDS = volume(12);
const OPTIONS = {
  logDirs: [LOG_DIRECTORY],
  nodeId: 1,
  clusterId: "cluster",
  // Checkpoint often, so that recovery starts in the middle of a log.
  checkpointIntervalMs: 7,
  highWatermarkCheckpointIntervalMs: 11,
};

/**
 * Runs a series of broker processes. Each opens and verifies the logs, appends, and deletes and
 * recreates topics. It is then killed, loses power or shuts down cleanly at a random point,
 * possibly during recovery.
 */
class Crasher {
  readonly #world: SimWorld;
  readonly #random: Random;
  readonly #config: LogConfig;
  readonly #models: Model[] = [];
  #topicCount = 0;
  #epoch = 0;
  lostCount = 0;
  powerLossCount = 0;

  constructor(seed: number, config: LogConfig) {
    this.#random = new SeededRandom(seed).fork("crasher");
    this.#world = diskWorld(seed, this.#chance(2) ? 40 : Infinity);
    this.#config = config;
    for (let i = 0; i < PARTITIONS; i += 1) {
      this.#models.push({ topicId: this.#newTopicId(), sent: [], written: 0, durable: 0 });
    }
  }

  async life(): Promise<void> {
    const { run, steps } = this.#world;
    this.#epoch += 1;
    const random = this.#random.fork(`manager-${this.#epoch}`);
    const dependencies = { ...this.#world.startProcess(), random };
    const kill = (): void => {
      this.#world.kill();
      if (!this.#chance(3)) this.#losePower();
    };
    const opening = this.#open(dependencies);
    if (this.#chance(3)) {
      // Interrupt recovery itself. The next recovery must reach the same result.
      opening.catch(() => undefined);
      await steps(randomBelow(this.#random, 120));
      kill();
      return;
    }
    const { manager, logs } = await run(opening);
    for (const [index, log] of logs.entries()) await this.#check(log, this.#models[index]!);
    await this.#work(manager, logs);
    if (this.#chance(4)) {
      await run(manager.close(this.#epoch));
      this.#models.forEach((model, index) => {
        model.written = model.durable = logs[index]!.logEndOffset;
      });
      if (this.#chance(2)) this.#losePower();
      return;
    }
    this.#models.forEach((model, index) => {
      model.written = logs[index]!.writtenEndOffset;
      model.durable = logs[index]!.flushedEndOffset;
    });
    kill();
  }

  #losePower(): void {
    this.#world.losePower();
    this.powerLossCount += 1;
    for (const model of this.#models) model.written = model.durable;
  }

  async #open(
    dependencies: Parameters<typeof LogManager.open>[0],
  ): Promise<{ manager: LogManager; logs: Log[] }> {
    const manager = await LogManager.open(dependencies, OPTIONS);
    const logs = await Promise.all(
      this.#models.map(({ topicId }, partitionIndex) =>
        manager.openLog({ topic: "topic", partitionIndex, topicId }, this.#config),
      ),
    );
    return { manager, logs };
  }

  /**
   * Checks that the log is a prefix of what was appended, with matching leader epochs and producer
   * state.
   */
  async #check(log: Log, model: Model): Promise<void> {
    const { run } = this.#world;
    expect(log.failure).toBeNull();
    expect(log.logEndOffset).toBeGreaterThanOrEqual(model.written);
    expect(log.flushedEndOffset).toBe(log.logEndOffset);
    const found: Buffer[] = [];
    for (let offset = 0; offset < log.logEndOffset;) {
      const maxBytes = 1 + randomBelow(this.#random, 2_000);
      const options = { offset, endOffset: log.logEndOffset, maxBytes, minOneBatch: true };
      const { records, nextOffset } = await run(log.read(options));
      found.push(...split(records));
      expect(nextOffset).toBeGreaterThan(offset);
      offset = nextOffset;
    }
    this.lostCount += model.sent.length - found.length;
    model.sent = model.sent.slice(0, found.length);
    model.sent.forEach(({ batch }, index) => {
      expect(found[index]!.equals(batch)).toBe(true);
      expect(isBatchCrcValid(batch)).toBe(true);
      expect(log.leaderEpochAt(batchLastOffset(batch))).toBe(batchLeaderEpoch(batch));
    });
    model.written = model.durable = log.logEndOffset;
    this.#checkProducers(log, model);
  }

  /**
   * Checks that retries of each producer's last five batches are detected, whichever snapshot was
   * loaded.
   */
  #checkProducers(log: Log, model: Model): void {
    const ours = { leaderEpoch: this.#epoch, origin: "client" } as const;
    for (const producerId of [1, 2]) {
      const own = model.sent.filter((sent) => sent.producerId === producerId);
      for (const { batch, baseSequence, count } of own.slice(-5)) {
        const retry = batchOf(producerId, baseSequence, count, this.#random);
        const lastOffset = batchLastOffset(batch);
        expect(log.append(retry, ours)).toMatchObject({ kind: "duplicate", lastOffset });
      }
      const last = own.at(-1);
      if (last === undefined) continue;
      const gap = batchOf(producerId, last.baseSequence + last.count + 1, 1, this.#random);
      expect(() => log.append(gap, ours)).toThrow(KafkaError);
    }
  }

  async #work(manager: LogManager, logs: Log[]): Promise<void> {
    const { run, steps } = this.#world;
    for (let count = randomBelow(this.#random, 40); count > 0; count -= 1) {
      const index = randomBelow(this.#random, PARTITIONS);
      if (this.#chance(60)) {
        await run(manager.deleteLog("topic", index));
        const model = { topicId: this.#newTopicId(), sent: [], written: 0, durable: 0 };
        this.#models[index] = model;
        const id = { topic: "topic", partitionIndex: index, topicId: model.topicId };
        logs[index] = await run(manager.openLog(id, this.#config));
      }
      this.#append(logs[index]!, this.#models[index]!);
      if (this.#chance(3)) await steps(randomBelow(this.#random, 25));
    }
    await steps(randomBelow(this.#random, 40));
  }

  #append(log: Log, model: Model): void {
    const producerId = randomBelow(this.#random, 3);
    const last = model.sent.findLast((sent) => sent.producerId === producerId);
    const baseSequence = last === undefined ? 0 : last.baseSequence + last.count;
    const count = 1 + randomBelow(this.#random, 3);
    const batch = batchOf(producerId, baseSequence, count, this.#random);
    const result = log.append(batch, { leaderEpoch: this.#epoch, origin: "client" });
    expect(result.kind).toBe("appended");
    model.sent.push({ batch, producerId, baseSequence, count });
  }

  #newTopicId(): Uuid {
    this.#topicCount += 1;
    return Buffer.alloc(16, this.#topicCount).toString("base64url") as Uuid;
  }

  #chance(oneIn: number): boolean {
    return randomBelow(this.#random, oneIn) === 0;
  }
}

/** Builds a batch of random records. Producer id 0 stands for a non-idempotent producer. */
function batchOf(producerId: number, baseSequence: number, count: number, random: Random): Buffer {
  return buildBatch({
    timestampMs: 1_800_000_000_000,
    records: Array.from({ length: count }, () => ({
      key: null,
      value: random.bytes(randomBelow(random, 120)),
    })),
    ...(producerId === 0 ? {} : { producerId, producerEpoch: 0, baseSequence }),
  });
}

describe("repeated process crashes and power losses", () => {
  test.each([
    ["an fsync per batch", { flushMessages: 1 }],
    ["an fsync every four messages", { flushMessages: 4 }],
    ["an fsync after 10 ms", { flushMs: 10 }],
    ["no fsync", {}],
  ])(
    "with %s, each log recovers to a prefix that contains all durable data",
    async (_name, overrides) => {
      let lostCount = 0;
      let powerLossCount = 0;
      for (let seed = 0; seed < SEEDS; seed += 1) {
        const crasher = new Crasher(seed, { ...LOG_CONFIG, ...overrides });
        try {
          for (let life = 0; life < 8; life += 1) await crasher.life();
        } catch (error) {
          throw new Error(`seed ${seed}`, { cause: error });
        }
        lostCount += crasher.lostCount;
        powerLossCount += crasher.powerLossCount;
      }
      // Make sure that the run really lost data, or the test would prove nothing.
      expect(powerLossCount).toBeGreaterThan(SEEDS);
      expect(lostCount).toBeGreaterThan(SEEDS);
    },
  );
});
