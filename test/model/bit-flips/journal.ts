import { must } from "../../../src/base/assert.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  batchSizeBytes,
} from "../../../src/protocol/records/batch.ts";
import { journalPaths, replayedSegments } from "../../../src/sim/cluster/durable-journal.ts";
import { VolatileDisk } from "../../../src/storage/disk/volatile-disk.ts";
import { whenFlushed } from "../../support/when-flushed.ts";
import { batch, CONFIG, type Files, LOG_DIR, Machine, PARTITIONS } from "./machine.ts";

/** Long enough for the recovery points to be checkpointed, but not the journal. */
const RECOVERY_POINT_INTERVAL_MS = 6_000;

/** The states in which different crashes leave a log directory with a journal. */
export interface CrashedDirectories {
  readonly journalPath: string;
  /** After kill -9: the segments are complete. */
  readonly killed: Files;
  /** After a power loss: only the journal has the last batches below the recovery points. */
  readonly poweredOff: Files;
  /** After an earlier power loss: those batches are above the recovery points. */
  readonly beforeCheckpoint: Files;
}

/** Restarts on a closed directory, and appends to all partitions at once through the journal. */
export async function crashedDirectories(closed: Files): Promise<CrashedDirectories> {
  const machine = new Machine(closed);
  const cache = new VolatileDisk(machine, {
    directories: [LOG_DIR],
    ageMs: Infinity,
    capacityBytes: Infinity,
  });
  const manager = await machine.openLogs(cache);
  const logs = await Promise.all(PARTITIONS.map((each) => manager.openLog(each, CONFIG)));
  for (const log of logs) log.rollSegment();
  for (let index = 30; index < 40; index += 1) {
    for (const log of logs) log.append(batch(index), { leaderEpoch: 2, origin: "client" });
    await Promise.all(logs.map(whenFlushed));
  }
  const beforeCheckpoint = machine.files();
  await machine.clock.advance(RECOVERY_POINT_INTERVAL_MS);
  const poweredOff = machine.files();
  await cache.flushAll();
  const journalPath = must(journalPaths(machine.disk, LOG_DIR)[0], "the logs must use the journal");
  return { journalPath, killed: machine.files(), poweredOff, beforeCheckpoint };
}

/** Returns the offsets of the batch that only the intact journal can restore, or null if none. */
export function offsetsLostWithJournal(intact: Files, corrupt: Files, partition: string) {
  const segmentsOf = (files: Files) =>
    replayedSegments(new Machine(files).disk, `${LOG_DIR}/${partition}`);
  const left = segmentsOf(corrupt);
  for (const [path, bytes] of segmentsOf(intact)) {
    for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) {
      const end = at + batchSizeBytes(bytes, at);
      if (left.get(path)?.subarray(at, end).equals(bytes.subarray(at, end)) === true) continue;
      return { from: batchBaseOffset(bytes, at), to: batchNextOffset(bytes, at) };
    }
  }
  return null;
}
