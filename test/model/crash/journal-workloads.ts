import { assert, must } from "../../../src/base/assert.ts";
import { batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import {
  FrameEncoder,
  journalFileName,
  MARKER_BYTES,
} from "../../../src/storage/journal/format.ts";
import type { PartitionId } from "../../../src/storage/manager/log-manager.ts";
import type { LogConfig } from "../../../src/storage/segment/log-config.ts";
import { expectStorageError, killed } from "./fault-workloads.ts";
import type { FaultRule } from "./recorder.ts";
import type { Image } from "./trace.ts";
import { COMPACTED, type Script, setupOf, type Workload } from "./workload.ts";
import type { World } from "./world.ts";

/** A script for the partitions t-0 and u-0, which share a log directory. */
type PairScript = (world: World, t: PartitionId, u: PartitionId) => Promise<void>;

const JOURNAL = /\.journal\b/;
const SEGMENT = /\.log$/;
const FIRST_SEGMENT = "t-0/00000000000000000000.log";
const CHECKPOINT_INTERVAL_MS = 60_000;
const STALE_MARKER = Buffer.alloc(MARKER_BYTES, 1);
const STALE_JOURNAL = `/data/${journalFileName(STALE_MARKER)}`;

/** Creates both partitions with one batch each, and shuts down cleanly. */
async function createPair(world: World): Promise<void> {
  await world.start();
  for (const topic of ["t", "u"]) {
    world.node.manager.preferPath(topic, 0, "/data");
    world.append(await world.create(topic));
  }
  await world.stop();
}

/** Starts the node and fsyncs a batch of u-0, so that the next batch of t-0 uses the journal. */
function onPair(script: PairScript): Script {
  return async (world) => {
    await world.start();
    const idOf = (topic: string): PartitionId =>
      must(
        world.logs.find(({ id }) => id.topic === topic),
        "the log must be open",
      ).id;
    await appendVia("segment", world, idOf("u"));
    await script(world, idOf("t"), idOf("u"));
    await world.settle();
  };
}

/** Appends a batch, and asserts which file is to make it durable. */
async function appendVia(
  file: "journal" | "segment",
  world: World,
  id: PartitionId,
): Promise<void> {
  const start = world.trace.events.length;
  world.append(id);
  await world.settle();
  const isJournaled = world.trace.events
    .slice(start)
    .some(({ kind, where }) => kind === "write" && JOURNAL.test(where()));
  assert(isJournaled === (file === "journal"), `the batch of ${id.topic} must use the ${file}`);
}

/** Leaves the fsyncs of two commits in progress. */
async function overlapCommits(world: World, t: PartitionId, u: PartitionId): Promise<void> {
  world.disk.heldSyncs = JOURNAL;
  for (const id of [t, u]) await appendVia("journal", world, id);
  assert(world.disk.heldCount === 2, "two commits must be in progress");
}

/** Leaves a checkpoint's fsync of t-0 in progress, with newer batches in a second journal file. */
async function overlapCheckpoint(world: World, t: PartitionId, u: PartitionId): Promise<void> {
  await appendVia("journal", world, t);
  world.disk.heldSyncs = SEGMENT;
  await world.advance(CHECKPOINT_INTERVAL_MS);
  for (const id of [u, t]) await appendVia("journal", world, id);
  assert((await journalCount(world)) === 2, "a checkpoint must be in progress");
}

async function releaseSyncs(world: World): Promise<void> {
  world.disk.heldSyncs = null;
  await world.settle();
}

async function journalCount(world: World): Promise<number> {
  return (await world.disk.list("/data")).filter((name) => JOURNAL.test(name)).length;
}

/** Puts a batch into the journal, and rolls its segment. */
async function journalAndRoll(world: World, id: PartitionId): Promise<void> {
  await appendVia("journal", world, id);
  world.append(id, { valueBytes: 320 });
  await world.settle();
  assert(world.log(id).segmentBaseOffsets.length === 2, "the segment must have been rolled");
}

/** Keeps only the first batch of t-0, so that the journal has the only copy of the rest. */
function withLostTail(image: Image): Image {
  const path = `/data/${FIRST_SEGMENT}`;
  const content = must(image.files.get(path), "the segment must exist");
  return {
    ...image,
    files: new Map(image.files).set(path, content.subarray(0, batchSizeBytes(content))),
  };
}

/** Adds a journal from before Kafka took over the directory, rewrote t-0 and shut down cleanly. */
function withStaleJournal(image: Image): Image {
  const frame = new FrameEncoder(STALE_MARKER);
  frame.add(Buffer.from(FIRST_SEGMENT), 0, [Buffer.alloc(80, "stale")]);
  return { ...image, files: new Map(image.files).set(STALE_JOURNAL, frame.finish()) };
}

function journaling(
  kind: Workload["kind"],
  name: string,
  script: PairScript,
  config: Partial<LogConfig> = {},
): Workload {
  return {
    name: kind === "long" ? `journal-${name}` : `${kind}-journal-${name}`,
    kind,
    // In a new leader epoch, the first batch would bypass the journal and stale ones would stand out.
    setup: { ...setupOf(config), isEpochKept: true },
    hasManyRecoveries: true,
    prepare: createPair,
    script: onPair(script),
  };
}

/**
 * Builds a workload in which a disk call that `before` has left pending fails. The log directory
 * must go offline and keep its journal for the next process (rule `fsync-failure-is-final`).
 */
function failing(name: string, fault: FaultRule, before: PairScript): Workload {
  return killed(
    journaling("fault", name, async (world, t, u) => {
      await before(world, t, u);
      world.disk.fault = fault;
      await releaseSyncs(world);
      assert(world.disk.faultCount === 1, "exactly one disk call must have failed");
      for (const id of [t, u]) await expectStorageError(world.flush(id));
      await world.advance(CHECKPOINT_INTERVAL_MS);
    }),
  );
}

const COMMIT = journaling("short", "commit", (world, t) => appendVia("journal", world, t));

/** Workloads in which two logs share the journal of their log directory. */
export const JOURNAL_WORKLOADS: readonly Workload[] = [
  COMMIT,
  {
    ...COMMIT,
    name: "short-journal-replay",
    prepare: async (world) => {
      await createPair(world);
      await COMMIT.script(world);
    },
    corrupt: withLostTail,
    script: (world) => world.start(),
  },
  {
    ...COMMIT,
    name: "short-journal-stale",
    setup: { ...COMMIT.setup, staleJournal: STALE_JOURNAL },
    hasManyRecoveries: false,
    corrupt: withStaleJournal,
    script: (world) => world.start(),
  },
  journaling("short", "truncate", async (world, t) => {
    await appendVia("journal", world, t);
    await world.truncate(t, 1);
    world.append(t, { valueBytes: 90 });
  }),
  journaling("long", "overlap", async (world, t, u) => {
    await overlapCommits(world, t, u);
    // These two wait for a free slot, and then share a commit.
    for (const id of [t, u]) world.append(id);
    await world.settle();
    world.disk.isNewestFirst = true;
    await releaseSyncs(world);
  }),
  // A commit overtakes an earlier fsync of the segment, and then an fsync overtakes a commit.
  journaling("long", "mixed", async (world, t, u) => {
    world.disk.heldSyncs = SEGMENT;
    await appendVia("segment", world, u);
    for (const id of [t, u]) await appendVia("journal", world, id);
    await releaseSyncs(world);
    world.disk.heldSyncs = JOURNAL;
    await appendVia("journal", world, t);
    await appendVia("segment", world, t);
    await releaseSyncs(world);
  }),
  journaling("long", "checkpoint", async (world, t, u) => {
    await overlapCheckpoint(world, t, u);
    await releaseSyncs(world);
    assert((await journalCount(world)) === 1, "the checkpoint must have deleted the older file");
  }),
  journaling("long", "stop", async (world, t) => {
    await appendVia("journal", world, t);
    await world.stop();
  }),
  journaling("long", "retention", async (world, t, u) => {
    await journalAndRoll(world, t);
    for (const id of [u, t]) await appendVia("journal", world, id);
    await world.removeSegments(t, 2);
  }),
  journaling(
    "long",
    "compaction",
    async (world, t) => {
      await journalAndRoll(world, t);
      const { sizeBytes } = world.log(t);
      await world.advance(20_000);
      assert(world.log(t).sizeBytes < sizeBytes, "the log must have been compacted");
    },
    COMPACTED,
  ),
  journaling("long", "recreate", async (world, t, u) => {
    for (const id of [t, u]) await appendVia("journal", world, id);
    await world.delete(t);
    const recreated = await world.create("t");
    world.append(recreated, { valueBytes: 90 });
    await world.settle();
    await appendVia("journal", world, recreated);
  }),
  {
    // The log returns to its old path without the batch that was journaled there.
    ...journaling("long", "move", async (world, t) => {
      await appendVia("journal", world, t);
      await world.move(t, "/other");
      await world.truncate(t, 1);
      await world.move(t, "/data");
    }),
    setup: { ...COMMIT.setup, logDirs: ["/data", "/other"] },
  },
  failing("write", { operation: "write", path: JOURNAL }, async (world, t, u) => {
    await appendVia("journal", world, t);
    world.append(u);
  }),
  failing("first-commit", { operation: "datasync", path: JOURNAL }, overlapCommits),
  failing("second-commit", { operation: "datasync", path: JOURNAL, skipCount: 1 }, overlapCommits),
  failing("checkpoint", { operation: "datasync", path: SEGMENT }, overlapCheckpoint),
  // Outside the journal, EUCLEAN fails only one log.
  failing("euclean", { operation: "datasync", path: SEGMENT, code: "EUCLEAN" }, overlapCheckpoint),
  failing("segment-sync", { operation: "datasync", path: SEGMENT }, async (world, t) => {
    await appendVia("journal", world, t);
    world.append(t);
  }),
];
