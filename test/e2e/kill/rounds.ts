import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Admin } from "kafkajs";
import type { ClusterNode } from "../../../src/index.ts";
import { type Crash, killNow, startNodes } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";
import { AckLog } from "./ack-log.ts";
import { auditKeyed, auditPlain, type ConsumedRecord, readLog, type TopicReport } from "./audit.ts";

export interface KillPlan {
  /** Min number of kills that follow an ack closely. */
  readonly rounds: number;
  /** Acknowledged records in the non-compacted topic that a round waits for before the kill. */
  readonly ackedPerRound: number;
  readonly recordsPerSecond: number;
  readonly crash: Crash;
  /**
   * Whether the kills go on until retention and DeleteRecords have both removed records, and the
   * logs are read only after compaction. The kills keep interrupting the cleaner.
   */
  readonly isCleaned: boolean;
}

export interface KillReport {
  /** Rounds whose kill came within CLOSE_MS of an ack. */
  readonly rounds: number;
  /**
   * Rounds whose kill came later because the machine was slow. They do not count toward the plan.
   */
  readonly lateRounds: number;
  readonly sent: number;
  /**
   * Records that a producer failed to deliver. Must be 0, since the producers retry indefinitely.
   */
  readonly failed: number;
  readonly crashedProducers: number;
  readonly plain: TopicReport;
  readonly keyed: TopicReport;
  readonly deletions: {
    /**
     * DeleteRecords requests that succeeded. `byRetention` counts how often the log start offset
     * was above all requested offsets.
     */
    readonly completed: number;
    readonly byRetention: number;
    /**
     * Restarts after which the log start offset was below an earlier one or below an acknowledged
     * deletion.
     */
    readonly undone: readonly string[];
    /** Number of offsets deleted although neither DeleteRecords nor retention.bytes allowed it. */
    readonly unauthorized: number;
  };
  /** For each round, the time from the producer's ack to the kill. */
  readonly ackToKillMs: readonly number[];
  /** For each round, the time from starting the broker until it serves. */
  readonly restartMs: readonly number[];
}

export const PLAIN = "plain";
export const KEYED = "keyed";
const KEYS = 200;

const RETENTION_BYTES = 524_288;
/** Max size in the log of one producer.py record in a batch of its own. */
const MAX_RECORD_BYTES = 180;

/** Broker config that keeps segment rolling, retention and compaction running constantly. */
export const BUSY = {
  "log.roll.ms": 100,
  "log.initial.task.delay.ms": 0,
  "log.retention.check.interval.ms": 50,
  "log.segment.delete.delay.ms": 100,
  "log.cleaner.backoff.ms": 50,
};

/** Overrides `BUSY` so that nothing is fsynced in the background, as a roll would do. */
export const NO_ROLLING = { "log.roll.ms": 3_600_000 };

/** A round counts only if the kill came within this time of an ack. */
const CLOSE_MS = 50;
/**
 * DeleteRecords is sent once in this many rounds. Every other time, the kill does not wait for the
 * response.
 */
const DELETE_EVERY = 3;

/**
 * Repeatedly crashes a broker with the config `BUSY` and restarts it on the same port and directory, under two
 * idempotent acks=all librdkafka producers. Meanwhile segments roll, retention and DeleteRecords
 * trim one topic, and the cleaner compacts the other. Finally compares both logs with the acks.
 */
export async function killRounds(broker: ClusterNode, plan: KillPlan): Promise<KillReport> {
  const bootstrap = broker.address;
  const starts = new LogStarts(bootstrap);
  const rate = String(plan.recordsPerSecond);
  await createTopics(bootstrap);
  const producers = [
    spawnPython("test/e2e/kill/producer.py", bootstrap, PLAIN, rate),
    spawnPython("test/e2e/kill/producer.py", bootstrap, KEYED, rate, String(KEYS)),
  ] as const;
  const plainAcks = new AckLog(producers[0]);
  const keyedAcks = new AckLog(producers[1]);
  const ackToKillMs: number[] = [];
  const restartMs: number[] = [];
  try {
    const isDone = () =>
      ackToKillMs.filter((ageMs) => ageMs < CLOSE_MS).length >= plan.rounds &&
      (!plan.isCleaned || starts.isRaisedByBoth);
    let hasProducerEnded = false;
    while (!isDone() && !hasProducerEnded) {
      const round = ackToKillMs.length;
      const deleting = round % DELETE_EVERY === DELETE_EVERY - 1 ? starts.deleteHalf() : null;
      if (round % 2 === 0) await deleting;
      const killed = plainAcks.onFreshAck(plainAcks.count + plan.ackedPerRound, async (ageMs) => {
        const gone = killNow([broker], plan.crash);
        ackToKillMs.push(ageMs());
        await gone;
      });
      hasProducerEnded = !(await Promise.race([killed, keyedAcks.finished.then(() => false)]));
      // If a producer has ended, no ack has caused the crash.
      if (broker.state === "running") await broker[plan.crash]();
      await deleting;
      const startedMs = performance.now();
      await startNodes([broker]);
      restartMs.push(performance.now() - startedMs);
      await starts.observe(`round ${round}`);
    }
    for (const { stdin } of producers) stdin.end();
    const ends = await Promise.all([plainAcks.finished, keyedAcks.finished]);
    const found = await readLog(bootstrap, PLAIN);
    const low = await starts.observe("the end");
    let keyed: readonly ConsumedRecord[] = [];
    const isRead = async () => {
      keyed = await readLog(bootstrap, KEYED);
      return !plan.isCleaned || (await isCompacted(broker, keyed));
    };
    await until(isRead, "compaction has removed half of the records below the active segment");
    return {
      rounds: ackToKillMs.filter((ageMs) => ageMs < CLOSE_MS).length,
      lateRounds: ackToKillMs.filter((ageMs) => ageMs >= CLOSE_MS).length,
      sent: ends[0].sent + ends[1].sent,
      failed: ends[0].failed + ends[1].failed,
      crashedProducers: ends.filter(({ isCrashed }) => isCrashed).length,
      plain: auditPlain(plainAcks.offsets, found, low),
      keyed: auditKeyed(keyedAcks.offsets, keyed, writtenAs),
      deletions: starts.report(found.length),
      ackToKillMs,
      restartMs,
    };
  } finally {
    for (const producer of producers) producer.kill("SIGKILL");
    if (broker.state === "running") await broker.stop();
  }
}

/**
 * Whether the cleaner has removed half of the records below the active segment, or all but one for each key. It never
 * compacts the active segment, which may hold most records if the producer has sent a backlog at the end.
 */
async function isCompacted(
  broker: ClusterNode,
  records: readonly ConsumedRecord[],
): Promise<boolean> {
  const names = await readdir(join(broker.dataDir, `${KEYED}-0`));
  const segments = names.filter((name) => name.endsWith(".log"));
  const activeBaseOffset = Math.max(...segments.map((name) => Number.parseInt(name, 10)));
  const keptCount = records.filter(({ offset }) => offset < activeBaseOffset).length;
  return keptCount <= Math.max(activeBaseOffset / 2, KEYS);
}

async function createTopics(bootstrap: string): Promise<void> {
  const admin = kafkaClient(bootstrap).admin();
  await admin.connect();
  const topic = (name: string, configs: Record<string, string>) => ({
    topic: name,
    numPartitions: 1,
    replicationFactor: 1,
    configEntries: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  });
  await admin.createTopics({
    topics: [
      topic(PLAIN, { "retention.bytes": String(RETENTION_BYTES) }),
      topic(KEYED, {
        "cleanup.policy": "compact",
        "min.cleanable.dirty.ratio": "0.01",
        "delete.retention.ms": "0",
      }),
    ],
  });
  await admin.disconnect();
}

/**
 * Returns the key under which producer.py writes a value, and whether it writes a tombstone
 * instead.
 */
function writtenAs(value: number): { readonly key: string; readonly isTombstone: boolean } {
  const key = value % KEYS;
  const pass = Math.floor(value / KEYS);
  const isLastTwentieth = key >= KEYS * 0.95;
  if (isLastTwentieth && pass > 5) return { key: `k${key - KEYS / 2}`, isTombstone: false };
  const isTombstone = key >= KEYS * 0.9 && (pass === 5 || (pass % 2 === 1 && !isLastTwentieth));
  return { key: `k${key}`, isTombstone };
}

/**
 * Tracks the log start offset of the non-compacted topic and checks that it moves only forward and
 * only when allowed.
 */
class LogStarts {
  readonly #bootstrap: string;
  readonly #undone: string[] = [];
  /** The highest log start offset observed or acknowledged by DeleteRecords. */
  #floor = 0;
  #completed = 0;
  #byRetention = 0;
  #maxRequested = 0;
  #low = 0;

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap;
  }

  /** Whether both retention and DeleteRecords have raised the log start offset. */
  get isRaisedByBoth(): boolean {
    return this.#byRetention > 0 && this.#completed > 0;
  }

  /** Reads the log start offset after a restart and records a violation if it has moved back. */
  async observe(when: string): Promise<number> {
    const { low } = await this.#offsets();
    if (low < this.#floor) this.#undone.push(`${when}: ${low} after ${this.#floor}`);
    if (low > this.#maxRequested) this.#byRetention += 1;
    this.#floor = Math.max(this.#floor, low);
    this.#low = low;
    return low;
  }

  /**
   * Deletes the older half of the log. A successful response means that the deletion must survive.
   * Never rejects.
   */
  async deleteHalf(): Promise<void> {
    const admin = kafkaClient(this.#bootstrap).admin({ retry: { retries: 0 } });
    try {
      await admin.connect();
      // Use the same admin client: kafkajs deletes only from partitions whose leader it has already
      // looked up.
      const { low, high } = await offsetsOf(admin);
      const offset = Math.floor((low + high) / 2);
      this.#maxRequested = Math.max(this.#maxRequested, offset);
      await admin.deleteTopicRecords({
        topic: PLAIN,
        partitions: [{ partition: 0, offset: String(offset) }],
      });
      this.#completed += 1;
      this.#floor = Math.max(this.#floor, offset);
    } catch {
      // The broker was killed before it responded, so the deletion may or may not have happened.
    } finally {
      await admin.disconnect();
    }
  }

  report(keptCount: number): KillReport["deletions"] {
    const mustKeep = Math.floor(RETENTION_BYTES / MAX_RECORD_BYTES);
    const isAllowed = this.#low <= this.#maxRequested || keptCount >= mustKeep;
    return {
      completed: this.#completed,
      byRetention: this.#byRetention,
      undone: this.#undone,
      unauthorized: isAllowed ? 0 : this.#low - this.#maxRequested,
    };
  }

  async #offsets(): Promise<{ low: number; high: number }> {
    const admin = kafkaClient(this.#bootstrap).admin();
    await admin.connect();
    const offsets = await offsetsOf(admin);
    await admin.disconnect();
    return offsets;
  }
}

async function offsetsOf(admin: Admin): Promise<{ low: number; high: number }> {
  const [partition] = await admin.fetchTopicOffsets(PLAIN);
  return { low: Number(partition!.low), high: Number(partition!.high) };
}
