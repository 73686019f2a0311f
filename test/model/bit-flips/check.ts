import { must } from "../../../src/base/assert.ts";
import { METADATA_PARTITION } from "../../../src/raft/log/metadata-log.ts";
import { QuorumStateError } from "../../../src/raft/log/quorum-state.ts";
import { batchNextOffset, batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import { DirectoryError, type LogManager } from "../../../src/storage/manager/log-manager.ts";
import { offsetsLostWithJournal } from "./journal.ts";
import { BROKER_EPOCH, CONFIG, type Files, Machine, PARTITIONS } from "./machine.ts";
import { appendMore, type Observation, observe } from "./observation.ts";

/**
 * The effect of a flipped bit:
 * - "start fails": the broker does not start, and names the corrupt file.
 * - "read fails": reading the corrupt batch returns CORRUPT_MESSAGE; all other batches are served.
 * - "logged": the corruption was detected, logged and repaired, with no effect on clients.
 * - "silent": nothing was logged, and there is no effect on clients.
 */
export type Outcome = "start fails" | "read fails" | "logged" | "silent";

/** Everything observed during one start of the storage layer, and the files that it left. */
export interface Start {
  readonly logs: ReadonlyMap<string, Observation>;
  readonly identity: string;
  readonly metadata: readonly string[] | null;
  readonly after: ReadonlyMap<string, string>;
  readonly logged: readonly string[];
  readonly files: Files;
}

/**
 * Starts the storage layer on `files`, reads everything, appends, and shuts down cleanly. If
 * `scope` names a partition directory, opens only that partition.
 */
export async function start(files: Files, scope: string | null = null): Promise<Start> {
  const machine = new Machine(files);
  const manager = await machine.openLogs();
  const isMetadata = scope === null || scope === METADATA_PARTITION;
  const metadata = isMetadata ? await replay(machine, manager) : null;
  const logs = new Map<string, Observation>();
  const after = new Map<string, string>();
  for (const partition of PARTITIONS) {
    const name = `${partition.topic}-${partition.partitionIndex}`;
    if (scope !== null && scope !== name) continue;
    const log = await manager.openLog(partition, CONFIG);
    logs.set(name, await observe(log));
    after.set(name, await appendMore(log));
  }
  const { clusterId, previousBrokerEpoch } = manager;
  const directoryId = manager.directories[0]?.directoryId;
  await manager.close(BROKER_EPOCH);
  const identity = JSON.stringify({ clusterId, directoryId, previousBrokerEpoch });
  return { logs, identity, metadata, after, logged: machine.logged, files: machine.files() };
}

/** Replays the metadata log, appends one record, and returns the values that it delivered. */
async function replay(machine: Machine, manager: LogManager): Promise<readonly string[]> {
  const metadata: string[] = [];
  const raft = await machine.openRaft(manager).catch(async (error: unknown) => {
    await manager.close(null);
    throw error;
  });
  await raft.start({
    onCommitted: (batches) => {
      for (const { records } of batches) metadata.push(...records.map(String));
    },
    onLeaderChange: () => undefined,
    onFailure: (error) => {
      throw error;
    },
  });
  await raft.append(raft.leader.leaderEpoch, [Buffer.from("after")]).committed;
  await raft.close();
  return metadata;
}

export interface Flip {
  readonly path: string;
  readonly bit: number;
}

export function flip(files: Files, { path, bit }: Flip): Map<string, Buffer> {
  const bytes = Buffer.from(files.get(path) ?? Buffer.alloc(0));
  bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
  return new Map([...files, [path, bytes]]);
}

/**
 * Starts on the files with one bit flipped and returns the outcome. Throws if a client would see
 * wrong data or lose any.
 */
export async function check(
  files: Files,
  expected: Start,
  flipped: Flip,
  isRestarted: boolean,
): Promise<Outcome> {
  let found: Start;
  try {
    found = await start(flip(files, flipped), scopeOf(flipped.path));
  } catch (error) {
    const isStartError = error instanceof DirectoryError || error instanceof QuorumStateError;
    if (!isStartError || !mayFailStart(flipped.path)) throw error;
    return "start fails";
  }
  const outcome = compare(found, expected, flipped, files);
  if (isRestarted) {
    // A second start must serve everything that the first one did.
    const again = await start(found.files, scopeOf(flipped.path));
    for (const [name, { batches, rejected }] of found.logs) {
      const later = again.logs.get(name);
      for (const [offset, bytes] of batches) {
        same(
          `the batch at ${offset} of ${name} after a restart`,
          later?.batches.get(offset),
          bytes,
        );
      }
      const isNew = later?.rejected.find((offset) => !rejected.includes(offset));
      if (isNew !== undefined) throw new Error(`offset ${isNew} is rejected after a restart`);
    }
  }
  return outcome;
}

/**
 * Returns the partition directory that contains the file, or null for a file that affects the whole
 * log directory.
 */
function scopeOf(path: string): string | null {
  return path.split("/").at(-2) === "data" ? null : (path.split("/").at(-2) ?? null);
}

/** Whether corruption of this file may fail the start, because its content cannot be rebuilt. */
function mayFailStart(path: string): boolean {
  return path.endsWith("/meta.properties") || path.includes("/__cluster_metadata-0/");
}

function compare(found: Start, expected: Start, flipped: Flip, files: Files): Outcome {
  let isRejected = false;
  for (const [name, seen] of found.logs) {
    const wanted = must(expected.logs.get(name), "the partition must exist in the original");
    const allowed = corruptOffsets(flipped, name, files);
    const hasRejection = compareLogs(name, seen, wanted, allowed);
    // If the corrupt batch was the producer's last, its retry is not recognized, so skip this
    // comparison.
    if (!hasRejection)
      same(`the result of appending to ${name}`, found.after.get(name), expected.after.get(name));
    isRejected ||= hasRejection;
  }
  // A corrupt clean shutdown marker only makes the shutdown count as unclean (rule
  // `restart-fencing`).
  if (!flipped.path.endsWith("/.kafka_cleanshutdown")) {
    same("the node's identity", found.identity, expected.identity);
  }
  if (found.metadata !== null) {
    same("the metadata", found.metadata.join(), expected.metadata?.join());
  }
  if (isRejected) return "read fails";
  return found.logged.length > 0 ? "logged" : "silent";
}

/**
 * Compares a log with the original and returns whether a read was rejected. Only the corrupt batch
 * may be.
 */
function compareLogs(
  name: string,
  seen: Observation,
  wanted: Observation,
  allowed: { readonly from: number; readonly to: number } | null,
): boolean {
  same(`the start of ${name}`, seen.logStartOffset, wanted.logStartOffset);
  same(`the end of ${name}`, seen.logEndOffset, wanted.logEndOffset);
  for (const offset of seen.rejected) {
    const isAllowed = allowed !== null && offset >= allowed.from && offset < allowed.to;
    if (!isAllowed) throw new Error(`the intact offset ${offset} of ${name} is rejected`);
  }
  for (const [offset, bytes] of seen.batches) {
    same(`the batch at ${offset} of ${name}`, bytes, wanted.batches.get(offset));
  }
  for (const offset of wanted.batches.keys()) {
    if (seen.batches.has(offset) || seen.rejected.includes(offset)) continue;
    throw new Error(`the batch at ${offset} of ${name} is lost`);
  }
  const isRejected = seen.rejected.length > 0;
  for (const [query, expectedResult] of wanted.queryResults) {
    const given = seen.queryResults.get(query);
    if (isRejected && (given === "rejected" || query === "aborted")) continue;
    if (isRejected && /timestamp|at or after/.test(query)) continue;
    if (query === "first unstable" && isHeldBack(given, seen.rejected)) continue;
    same(`${query} of ${name}`, given, expectedResult);
  }
  return isRejected;
}

/**
 * Whether a transaction stays open because its marker is corrupt. A read_committed consumer then
 * waits instead of reading aborted data (invariant `no-aborted-reads`).
 */
function isHeldBack(firstUnstable: string | undefined, rejected: readonly number[]): boolean {
  return rejected.some((offset) => Number(firstUnstable) < offset);
}

/**
 * Returns the offset range of the batch that contains the flipped bit, or null if the bit is not in
 * this partition's segments. For a bit in the journal, it is the batches that have no other copy.
 */
function corruptOffsets(flipped: Flip, name: string, files: Files) {
  if (flipped.path.endsWith(".journal"))
    return offsetsLostWithJournal(files, flip(files, flipped), name);
  if (!flipped.path.includes(`/${name}/`) || !flipped.path.endsWith(".log")) return null;
  const bytes = files.get(flipped.path) ?? Buffer.alloc(0);
  for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) {
    if (flipped.bit >> 3 >= at + batchSizeBytes(bytes, at)) continue;
    return { from: Number(bytes.readBigInt64BE(at)), to: batchNextOffset(bytes, at) };
  }
  return null;
}

function same(description: string, found: unknown, wanted: unknown): void {
  if (found === wanted) return;
  throw new Error(
    `${description} is ${String(found).slice(0, 200)}, not ${String(wanted).slice(0, 200)}`,
  );
}
