// The log directories that are mutated. The real write path and the real cleaner produce them.
import assert from "node:assert/strict";
import { buildBatch, type NewBatch } from "../../../src/protocol/records/batch-builder.ts";
import { buildMarkerBatch } from "../../../src/protocol/records/marker-batch.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../../src/storage/segment/log-config.ts";
import { WALL_ORIGIN_MS } from "../../support/manual-clock.ts";
import { whenFlushed } from "../../support/when-flushed.ts";
import { BROKER_EPOCH, type Files, Machine, PARTITION } from "./machine.ts";

/** An intact log directory with a replica of `PARTITION`. */
export interface Directory {
  readonly name: string;
  readonly files: Files;
  /** The files to mutate. */
  readonly paths: readonly string[];
  readonly config: LogConfig;
  /** The checkpointed recovery point. After a clean shutdown, it is the log end offset. */
  readonly recoveryPoint: number;
}

/** The writes to a log before and after the last checkpoint that precedes the crash. */
interface History {
  readonly name: string;
  readonly config: LogConfig;
  readonly beforeCheckpoint: (writer: Writer) => Promise<void>;
  readonly afterCheckpoint: (writer: Writer) => void;
}

/** The files that are the same in every history, and are mutated only in the first. */
const COMMON_FILE = /(meta\.properties|partition\.metadata|cleanshutdown)$/;
/** About every second batch gets an index entry. */
const CONFIG = { ...DEFAULT_LOG_CONFIG, indexIntervalBytes: 100, flushMessages: 1 };
const CLEANER = {
  backoffMs: 15_000,
  dedupeBufferBytes: 4096,
  maxBytesPerSecond: Infinity,
};
/** Long enough for all checkpoints, the removal of deleted files, and several rounds of cleaning. */
const SETTLE_MS = 130_000;
/** Long enough for the recovery points to be checkpointed, but not the journal. */
const RECOVERY_POINT_INTERVAL_MS = 6_000;

// Epochs skip numbers, so that a flipped bit can yield one between those of the neighboring batches.
const HISTORIES: readonly History[] = [
  {
    name: "plain",
    config: CONFIG,
    beforeCheckpoint: async (writer) => {
      writer.write("a").roll();
      writer.write("b").write("cd").elect(2).write("e").roll();
      writer.write("f", { producerId: 1, producerEpoch: 0, baseSequence: 0 }).roll();
      writer.elect(4).write("gh");
      await writer.deleteRecords(2);
    },
    afterCheckpoint: (writer) => writer.elect(7).write("i").write("j").elect(15).write("k"),
  },
  {
    name: "compacted",
    config: {
      ...CONFIG,
      cleanupPolicy: { compacts: true, deletes: false },
      // Keeps the cleaner from merging the segments.
      segmentBytes: 450,
      deleteRetentionMs: 1,
      minCleanableDirtyRatio: 0,
    },
    beforeCheckpoint: async (writer) => {
      writer.write("a").write("b").write("ac").elect(2).write("c").write("da").write("a").roll();
      writer.write("c").tombstone("c").elect(4).write("e").write("f").write("a").roll();
      await writer.settle();
      writer.write("g").roll().write("b");
      await writer.settle();
    },
    afterCheckpoint: (writer) => writer.write("h").roll().elect(7).write("i"),
  },
  {
    name: "transactional",
    config: CONFIG,
    beforeCheckpoint: async (writer) => {
      writer.transact(1, 0).roll();
      writer.transact(1, 1).transact(2, 0).elect(2).end(1, "abort").roll();
      writer.transact(1, 2).end(2, "commit").roll();
      writer.transact(2, 1);
      await writer.deleteRecords(1);
    },
    afterCheckpoint: (writer) => writer.elect(3).end(1, "abort").transact(2, 2),
  },
];

/** Returns each history after a crash and after a clean shutdown, and a directory with a journal. */
export async function buildDirectories(): Promise<Directory[]> {
  const directories: Directory[] = [];
  for (const history of HISTORIES) directories.push(...(await play(history, CLEANER)));
  return [...directories, await buildJournaledDirectory()];
}

/** Returns the compacted history on a replica whose cleaner has not run yet. */
export function buildUncleanedDirectories(): Promise<Directory[]> {
  const history = HISTORIES.find(({ name }) => name === "compacted")!;
  return play({ ...history, name: "uncleaned" }, { ...CLEANER, backoffMs: 10 * SETTLE_MS });
}

async function play(
  { name, config, beforeCheckpoint, afterCheckpoint }: History,
  cleaner: typeof CLEANER,
): Promise<Directory[]> {
  const directories: Directory[] = [];
  const machine = new Machine();
  const logs = await machine.openLogs({ cleaner });
  logs.finishStart();
  const log = await logs.openLog(PARTITION, config);
  const save = (ending: string, recoveryPoint: number): void => {
    const files = machine.files();
    const paths = [...files.keys()].filter((path) => name === "plain" || !COMMON_FILE.test(path));
    directories.push({ name: `${name}/${ending}`, files, paths, config, recoveryPoint });
  };
  const writer = new Writer(machine, log);
  await beforeCheckpoint(writer);
  await writer.settle();
  assert.equal(log.purgedEndOffset > 0, name === "compacted", "only that log purges a tombstone");
  const recoveryPoint = log.logEndOffset;
  afterCheckpoint(writer);
  await log.flush();
  await machine.clock.runUntilIdle();
  save("crash", recoveryPoint);
  await logs.close(BROKER_EPOCH);
  save("clean", log.logEndOffset);
  return directories;
}

/** After this power loss, only the journal has the batches on both sides of the recovery point. */
async function buildJournaledDirectory(): Promise<Directory> {
  const machine = new Machine();
  const logs = await machine.openLogs();
  logs.finishStart();
  const log = await logs.openLog(PARTITION, CONFIG);
  // A log that is flushed on its own does not use the journal.
  const both = [log, await logs.openLog({ ...PARTITION, partitionIndex: 1 }, CONFIG)];
  const writeToBoth = async (keys: string): Promise<void> => {
    for (const each of both) new Writer(machine, each).write(keys);
    await Promise.all(both.map(whenFlushed));
  };
  await writeToBoth("a");
  await writeToBoth("b");
  const segment = log.segments.active.path(".log");
  const fsynced = machine.files().get(segment)!;
  await writeToBoth("c");
  await machine.clock.advance(RECOVERY_POINT_INTERVAL_MS);
  const recoveryPoint = log.logEndOffset;
  await writeToBoth("d");
  await writeToBoth("e");
  const files = new Map(machine.files()).set(segment, fsynced);
  const journal = [...files.keys()].find((path) => path.endsWith(".journal"));
  assert(journal !== undefined, "the logs must use the journal");
  const paths = [journal, segment, `${log.directory}/partition.metadata`];
  return { name: "journal/power-loss", files, paths, config: CONFIG, recoveryPoint };
}

/** Appends the batches of a history. A batch's timestamp is `WALL_ORIGIN_MS` plus its offset. */
class Writer {
  readonly log: Log;
  readonly #machine: Machine;
  #leaderEpoch = 0;

  constructor(machine: Machine, log: Log) {
    this.#machine = machine;
    this.log = log;
  }

  /** Appends one batch, with a record for each letter of `keys`. */
  write(keys: string, fields: Partial<NewBatch> = {}): this {
    const records = keys.split("").map((key) => ({ key: Buffer.from(key), value: Buffer.of(1) }));
    const batch = buildBatch({ timestampMs: this.#timestampMs(), records, ...fields });
    this.log.append(batch, { leaderEpoch: this.#leaderEpoch, origin: "client" });
    return this;
  }

  tombstone(key: string): this {
    return this.write(key, { records: [{ key: Buffer.from(key), value: null }] });
  }

  transact(producerId: number, baseSequence: number): this {
    return this.write("a", { producerId, producerEpoch: 0, baseSequence, isTransactional: true });
  }

  end(producerId: number, decision: "commit" | "abort"): this {
    const isCommit = decision === "commit";
    const marker = { producerId, producerEpoch: 0, coordinatorEpoch: 0, isCommit };
    const batch = buildMarkerBatch(marker, this.#timestampMs());
    this.log.append(batch, { leaderEpoch: this.#leaderEpoch, origin: "coordinator" });
    return this;
  }

  elect(leaderEpoch: number): this {
    this.#leaderEpoch = leaderEpoch;
    return this;
  }

  roll(): this {
    this.log.rollSegment();
    return this;
  }

  async deleteRecords(endOffset: number): Promise<void> {
    await this.settle();
    await this.log.advanceLogStartOffset(endOffset);
  }

  async settle(): Promise<void> {
    await this.log.flush();
    await this.#machine.clock.advance(SETTLE_MS);
  }

  #timestampMs(): number {
    return WALL_ORIGIN_MS + this.log.logEndOffset;
  }
}
