import { isCorruptMessage } from "../../../src/protocol/errors/kafka-error.ts";
import { batchBaseOffset, batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import { batchBody, iterateBatchRecords } from "../../../src/protocol/records/record.ts";
import { readMissing } from "../../../src/replica/missing-batches.ts";
import { repairLog } from "../../../src/storage/cleaner/log-repair.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import type { Directory } from "./directories.ts";
import { BROKER_EPOCH, type Files, Machine, PARTITION } from "./machine.ts";
import { mutate, type Mutation } from "./mutations.ts";
import { describeBatches, describeProducers } from "./observation.ts";
import { same } from "./replica-check.ts";

/** A log's batches by base offset. */
type Batches = ReadonlyMap<number, Buffer>;

/** Position of the lowest byte of a batch's length. */
const LENGTH_POSITION = 11;
/** One for what recovery finds, and one for each of two faults that only a read finds. */
const MAX_ATTEMPTS = 3;

/** Yields each fault of a directory's segments alone, and with each other fault that leaves it visible. */
export function* faultPairsOf({ files }: Directory): Generator<Mutation[]> {
  const faults = [...files]
    .filter(([path]) => path.endsWith(".log"))
    .flatMap(([path, content]) => [...faultsOf(path, content)]);
  for (const [index, first] of faults.entries()) {
    yield [first];
    for (const second of faults.slice(index + 1))
      if (first.kind === "replace" || first.path !== second.path) yield [first, second];
  }
}

/**
 * Yields, in file order, the loss of a segment, its truncation before and inside each batch, and a
 * flipped bit in each batch's header and in its last byte.
 */
function* faultsOf(path: string, content: Buffer): Generator<Mutation> {
  yield { kind: "delete", path, position: 0 };
  for (let at = 0; at < content.length; at += batchSizeBytes(content, at)) {
    const header = at + LENGTH_POSITION;
    const last = at + batchSizeBytes(content, at) - 1;
    yield { kind: "truncate", path, position: at };
    yield { kind: "replace", path, position: header, byte: content[header]! ^ 1 };
    yield { kind: "truncate", path, position: last };
    yield { kind: "replace", path, position: last, byte: content[last]! ^ 1 };
  }
}

/**
 * Returns a check that starts a follower on the mutated files of `directory`, and lets it repair its
 * log and catch up from `sourceDirectory`. The check throws unless the follower then has the source's
 * records, also after a restart.
 */
export async function repairCheck(
  directory: Directory,
  sourceDirectory: Directory,
): Promise<(mutations: readonly Mutation[]) => Promise<void>> {
  const { log: source } = await start(sourceDirectory, sourceDirectory.files);
  const { log: intact } = await start(directory, directory.files);
  const sourceBatches = await readBatches(source);
  const ownBatches = await readBatches(intact);
  const compare = async (log: Log): Promise<void> => {
    compareBatches(await readBatches(log), ownBatches, sourceBatches);
    same("the number of corrupt ranges", log.corruptRanges.length, 0);
    same("the log start offset", log.logStartOffset, source.logStartOffset);
    same("the producer state", describeProducers(log), describeProducers(source));
    for (const offset of sourceBatches.keys())
      same(`the epoch of ${offset}`, log.leaderEpochAt(offset), source.leaderEpochAt(offset));
  };
  return async (mutations) => {
    const { machine, logs, log } = await start(
      directory,
      mutations.reduce(mutate, directory.files),
    );
    await repair(machine, log, source);
    for (const [offset, batch] of sourceBatches)
      if (offset >= log.logEndOffset) log.appendReplicated(batch);
    await log.flush();
    await compare(log);
    await logs.close(BROKER_EPOCH);
    await compare((await start(directory, machine.files())).log);
  };
}

async function start({ config }: Directory, files: Files) {
  const machine = new Machine(files);
  const logs = await machine.openLogs();
  logs.setLossListener(() => Promise.resolve());
  const log = await logs.openLog(PARTITION, config);
  logs.finishStart();
  return { machine, logs, log };
}

/** Repairs the corruption that recovery has found, and then each that a consumer runs into. */
async function repair(machine: Machine, log: Log, source: Log): Promise<void> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
    await repairLog(machine, log, (range, offset) =>
      readMissing(source, { range, offset, ...PARTITION }),
    );
    await readBatches(log).catch((error: unknown) => {
      if (!isCorruptMessage(error)) throw error;
    });
    if (log.corruptRanges.length === 0) return;
  }
  throw new Error(`the log stays corrupt: ${JSON.stringify(log.corruptRanges)}`);
}

async function readBatches(log: Log): Promise<Batches> {
  const batches = new Map<number, Buffer>();
  const oneBatch = { endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
  for (let offset = log.logStartOffset; ;) {
    const { records, nextOffset } = await log.read({ offset, ...oneBatch });
    if (records.length === 0) return batches;
    batches.set(batchBaseOffset(records), Buffer.from(records));
    offset = nextOffset;
  }
}

/**
 * Replicas compact independently, so each batch may be as either one had it, and may be absent only
 * if one of them had removed it. Such a mix must not bring back a deleted key.
 */
function compareBatches(found: Batches, own: Batches, source: Batches): void {
  for (const offset of new Set([...found.keys(), ...source.keys()])) {
    const batch = found.get(offset) ?? Buffer.alloc(0);
    if (![own, source].some((each) => batch.equals(each.get(offset) ?? Buffer.alloc(0))))
      throw new Error(`offset ${offset} holds ${describeBatches(batch)}, as on neither replica`);
  }
  same("the set of keys", liveKeysOf(found), liveKeysOf(source));
}

/** Returns the keys whose last record is not a tombstone. */
function liveKeysOf(batches: Batches): string {
  const keys = new Set<string>();
  for (const batch of batches.values()) {
    for (const { key, value } of iterateBatchRecords(batch, 0, batchBody(batch, 0).body)) {
      if (value === null) keys.delete(String(key));
      else keys.add(String(key));
    }
  }
  return [...keys].sort().join();
}
