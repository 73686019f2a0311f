import { describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import {
  decodeFetchedBatches,
  encodeFetchedBatches,
  readMissing,
} from "../../../src/replica/missing-batches.ts";
import type { LeaderAssignment } from "../../../src/replica/partition/assignments.ts";
import { FollowerPartition } from "../../../src/replica/partition/follower-partition.ts";
import type { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { DirectoryWindow } from "../../../src/replica/stream/directory-window.ts";
import { OutboundSession } from "../../../src/replica/stream/outbound-session.ts";
import {
  decodeLeaderMessage,
  encodeLeaderMessage,
} from "../../../src/replica/stream/replication-codec.ts";
import { repairLog } from "../../../src/storage/cleaner/log-repair.ts";
import type { FetchMissing } from "../../../src/storage/cleaner/segment-repair.ts";
import { offsetFileName, PURGE_CHECKPOINT } from "../../../src/storage/format/file-names.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import {
  CLEANER,
  COMPACTED,
  CompactionWorld,
  type End,
} from "../storage/support/compaction-world.ts";
import { abortMarker, commitMarker } from "../storage/support/markers.ts";
import { assignmentOf, TOPIC_ID } from "./support.ts";

// Replicas of a compacted partition, each with a real log and cleaner (rule `no-missed-purge`).

const CONFIG = { ...COMPACTED, deleteRetentionMs: 0 };
const PRODUCER = { producerId: 7, producerEpoch: 0 };
const IDENTITY = { topic: "t", partitionIndex: 0, topicId: TOPIC_ID };

class Replica {
  readonly id: number;
  readonly world: CompactionWorld;
  readonly #isKafka: boolean;
  brokerEpoch = 0;
  log!: Log;
  leader!: LeaderPartition;
  #replicas!: ReplicaManager;
  #followed!: FollowerPartition;
  #session: OutboundSession | null = null;
  /** How often a leader has told this replica to discard its log. */
  resetCount = 0;

  constructor(id: number, { isKafka = false } = {}) {
    this.id = id;
    this.#isKafka = isKafka;
    this.world = new CompactionWorld(1, { cleaner: { ...CLEANER, retainsLastBatchOnly: isKafka } });
  }

  async start(): Promise<this> {
    const logs = await this.world.start();
    const { clock } = this.world.ports;
    this.brokerEpoch += 1;
    this.#replicas = new ReplicaManager({
      nodeId: this.id,
      clock,
      logger: SILENT_LOGGER,
      logs,
      ignoresMissedPurges: this.#isKafka,
    });
    this.log = await this.world.run(logs.openLog(IDENTITY, CONFIG));
    return this;
  }

  async restart(how: End): Promise<void> {
    await this.world.end(how);
    await this.start();
  }

  async lead(leaderEpoch: number, overrides: Partial<LeaderAssignment> = {}): Promise<this> {
    const assignment = { config: CONFIG, replicas: [1, 2, 3], isr: [this.id], leaderEpoch };
    this.leader = await this.world.run(
      this.#replicas.becomeLeader(assignmentOf({ ...assignment, ...overrides })),
    );
    return this;
  }

  async append(...batches: Buffer[]): Promise<void> {
    for (const batch of batches) {
      const options = { requiredAcks: -1, origin: "coordinator" } as const;
      await this.world.run(this.leader.appendAsLeader(batch, options).acked);
    }
  }

  /** Runs enough cleaning rounds to remove all that is obsolete. */
  async compact(): Promise<void> {
    for (let round = 0; round < 4; round += 1) {
      await this.append(record("filler", "x"));
      this.log.rollSegment();
      while ((await this.world.cleanedOffset("t")) < this.log.logEndOffset) {
        await this.world.advance(20);
      }
    }
  }

  /** Replicates one batch at a time until this log reaches `endOffset`, and stays connected. */
  async follow(source: Replica, endOffset = source.log.logEndOffset): Promise<void> {
    while (this.log.logEndOffset < endOffset) {
      const session =
        this.#session?.isEnded === false ? this.#session : await this.#connect(source);
      if (session === null) continue;
      session.setReady(await source.world.run(session.read(1)));
      const frames = [session.takeRecords(session.readyBytes).frame];
      const [frame] = decodeLeaderMessage(encodeLeaderMessage({ frames, sessionEnds: [] })).frames;
      const outcome = this.#followed.appendFrame(frame!);
      await this.world.run(Promise.resolve(outcome).then(() => this.log.flush()));
      const receivedOffset = this.log.logEndOffset;
      if (outcome === "appended") session.applyProgress({ receivedOffset, safeOffset: 0 });
      else this.disconnect();
    }
    await this.world.advance(50);
  }

  disconnect(): void {
    this.#session?.end();
  }

  /** Returns the keys that a read_committed consumer finds a value for, apart from the filler. */
  async keys(): Promise<string[]> {
    const { committed } = await this.world.read(this.log);
    const values = new Map(committed.map(({ key, value }) => [key, value]));
    return [...values.keys()].filter((key) => key !== "filler" && values.get(key) !== null);
  }

  get hasOpenTransaction(): boolean {
    return this.log.firstUnstableOffset(this.log.logEndOffset) !== null;
  }

  async #connect(source: Replica): Promise<OutboundSession | null> {
    const { leaderEpoch } = source.leader;
    const identity = { ...IDENTITY, leaderId: source.id, leaderEpoch };
    this.#followed = new FollowerPartition(this.log, identity, 0, {
      logger: SILENT_LOGGER,
      checkpointRecoveryPoint: () => this.world.manager.checkpointRecoveryPoint(this.log),
      logStarts: { advance: () => Promise.resolve(), durableStartOf: () => 0 },
      onFailed: () => undefined,
      onReady: () => undefined,
    });
    const position = { ...identity, ...this.#followed.position, slot: 0, session: 1, directory: 0 };
    const session = new OutboundSession(position, new DirectoryWindow());
    const follower = { brokerId: this.id, brokerEpoch: this.brokerEpoch };
    const watcher = { onUpdate: () => undefined, onEnd: () => void session.end() };
    const outcome = source.leader.openSession(follower, position, watcher);
    if ("kind" in outcome) {
      if (outcome.kind !== "outOfRange") throw new Error(`Not served: ${JSON.stringify(outcome)}`);
      this.resetCount += 1;
      await this.world.run(this.#followed.reconcile(outcome));
      return null;
    }
    session.begin(outcome);
    this.#session = session;
    return session;
  }
}

function record(key: string, value: string | null, producer = {}): Buffer {
  const records = [{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }];
  return buildBatch({ records, timestampMs: 1_000_000, ...producer });
}

function transactional(key: string, producerEpoch = 0): Buffer {
  return record(key, "x", { ...PRODUCER, producerEpoch, baseSequence: 0, isTransactional: true });
}

test("with the kafka profile, a slow follower misses an abort marker and serves its record", async () => {
  const leader = await (await new Replica(1, { isKafka: true }).start()).lead(1);
  const follower = await new Replica(2).start();
  await leader.append(transactional("aborted"));
  await follower.follow(leader);
  const next = record("committed", "x", { ...PRODUCER, baseSequence: 1, isTransactional: true });
  await leader.append(abortMarker(PRODUCER), next, commitMarker(PRODUCER));
  await leader.compact();
  await follower.follow(leader);
  expect(await follower.keys()).toEqual(["aborted", "committed"]);
});

/** Each case writes a record, and later what removes it. Only the key "kept" must remain. */
const CASES = {
  tombstone: () => ({
    first: record("gone", "x"),
    rest: [record("gone", null), record("kept", "x")],
  }),
  "abort marker": () => ({
    first: transactional("gone"),
    rest: [
      abortMarker(PRODUCER),
      transactional("kept", 1),
      commitMarker({ ...PRODUCER, producerEpoch: 1 }),
    ],
  }),
  "commit marker": () => ({
    first: transactional("kept"),
    rest: [
      commitMarker({ ...PRODUCER, producerEpoch: 1 }),
      record("kept", "y"),
      record("other", null, { ...PRODUCER, producerEpoch: 2, baseSequence: 0 }),
    ],
  }),
};

describe.each(Object.entries(CASES))("with an expired %s", (_name, batchesOf) => {
  /** Returns a leader with all the batches, and a connected follower that has only the first. */
  async function lagging() {
    const { first, rest } = batchesOf();
    const leader = await (await new Replica(1).start()).lead(1);
    const follower = await new Replica(2).start();
    await leader.append(first);
    await follower.follow(leader);
    await leader.append(...rest);
    return { leader, follower };
  }

  async function expectSound(replica: Replica, resetCount: number): Promise<void> {
    expect(await replica.keys()).toEqual(["kept"]);
    expect(replica.hasOpenTransaction).toBe(false);
    expect(replica.resetCount).toBe(resetCount);
  }

  test.each([null, "order", "power"] as const)(
    "a follower that was away during the purge copies the log again (leader restart: %s)",
    async (how) => {
      const { leader, follower } = await lagging();
      follower.disconnect();
      await leader.compact();
      if (how !== null) {
        await leader.restart(how);
        await leader.lead(2);
      }
      await follower.follow(leader);
      await expectSound(follower, 1);
    },
  );

  test("a leader that has lost its purge checkpoint still makes the follower start again", async () => {
    const { leader, follower } = await lagging();
    follower.disconnect();
    await leader.compact();
    const { world, log } = leader;
    await world.run(world.ports.disk.remove(`${log.directory}/${PURGE_CHECKPOINT}`));
    await leader.restart("order");
    await follower.follow(await leader.lead(2));
    await expectSound(follower, 1);
  });

  test("a leader that has lost its high watermark still makes the follower start again", async () => {
    const { leader, follower } = await lagging();
    follower.disconnect();
    await leader.compact();
    const { world } = leader;
    await world.end("order");
    const path = `${world.manager.pathOf("t", 0)}/replication-offset-checkpoint`;
    await world.run(world.ports.disk.remove(path));
    await leader.start();
    await leader.lead(2, { isr: [1, 3] });
    expect(leader.leader.highWatermark).toBe(0);
    await follower.follow(leader);
    await expectSound(follower, 1);
  });

  test("the leader purges nothing that a connected follower has yet to copy", async () => {
    const { leader, follower } = await lagging();
    await leader.compact();
    expect(leader.log.purgedEndOffset).toBe(0);
    await follower.follow(leader);
    await leader.compact();
    expect(leader.log.purgedEndOffset).toBeGreaterThan(1);
    follower.disconnect();
    await follower.follow(leader);
    await expectSound(follower, 0);
  });

  test("a log that was cleaned without a purge reports none after a restart", async () => {
    const { leader } = await lagging();
    await leader.compact();
    await leader.restart("power");
    expect(leader.log.purgedEndOffset).toBe(0);
  });

  test("a leader that has only copied a purged log also makes the follower start again", async () => {
    const { leader, follower } = await lagging();
    follower.disconnect();
    await leader.compact();
    const successor = await new Replica(3).start();
    await successor.follow(leader);
    await successor.restart("power");
    await follower.follow(await successor.lead(2));
    await expectSound(successor, 0);
    await expectSound(follower, 1);
  });

  test("a follower keeps its log while the leader's is corrupt", async () => {
    const { leader, follower } = await lagging();
    follower.disconnect();
    await leader.compact();
    const range = { position: 0, endPosition: 1, offset: 0, endOffset: 1, reason: "bit rot" };
    leader.log.segments.list[0]!.corruptRanges.add(range);
    await expect(follower.follow(leader)).rejects.toThrow("CORRUPT_MESSAGE");
    expect(follower.log.logEndOffset).toBe(1);
  });

  test("a repair from a replica that has purged it also replaces the earlier segments", async () => {
    const { leader, follower } = await lagging();
    // The follower's cleaner must not run before the corruption.
    follower.log.updateConfig({ ...CONFIG, minCleanableDirtyRatio: 1 });
    follower.log.rollSegment();
    await follower.follow(leader);
    follower.disconnect();
    await leader.compact();
    await follower.follow(leader);
    await follower.world.run(follower.log.retireSegment(follower.log.segments.active));
    const range = { position: 1, endPosition: 2, offset: 1, endOffset: 2, reason: "bit rot" };
    follower.log.segments.list[1]!.corruptRanges.add(range);
    const fetch: FetchMissing = async (range, offset) => {
      const found = await leader.world.run(readMissing(leader.log, { ...IDENTITY, range, offset }));
      return decodeFetchedBatches(encodeFetchedBatches(found), offset);
    };
    // Both simulated disks have to make progress.
    const repair = { isDone: false };
    void repairLog(follower.world.ports, follower.log, fetch).then(() => (repair.isDone = true));
    while (!repair.isDone) await follower.world.steps(1);
    expect(follower.log.corruptRanges).toEqual([]);
    expect(follower.log.purgedEndOffset).toBe(leader.log.purgedEndOffset);
    await expectSound(follower, 0);
  });
});

test.each([{ isr: [1, 2] }, { eligibleLeaderReplicas: [2] }, { completeCandidates: [2] }])(
  "a follower with all committed records keeps them below a purged offset (%j)",
  async (sets) => {
    const leader = await (await new Replica(1).start()).lead(1);
    await leader.append(record("committed", "x"));
    await leader.lead(2, { isr: [1, 3], partitionEpoch: 1 });
    leader.log.append(record("uncommitted", "x"), { leaderEpoch: 2, origin: "client" });
    // An unclean election can leave such an offset behind.
    await leader.world.run(leader.log.recordPurge(10));
    await leader.lead(3, { isr: [1, 3], partitionEpoch: 2, ...sets });
    expect(leader.leader.isHighWatermarkKnown).toBe(false);
    const outcome = leader.leader.openSession(
      { brokerId: 2, brokerEpoch: 1 },
      { leaderEpoch: 3, fetchOffset: 1, lastFetchedEpoch: 1, logStartOffset: 0 },
      { onUpdate: () => undefined, onEnd: () => undefined },
    );
    expect(outcome).not.toHaveProperty("kind");
  },
);

test("a first copy continues after a reconnect, but not in another leader epoch", async () => {
  const leader = await (await new Replica(1).start()).lead(1);
  await leader.append(record("a", "x"), record("b", "x"), record("c", "x"), record("d", null));
  await leader.compact();
  const follower = await new Replica(2).start();
  await follower.follow(leader, 1);
  follower.disconnect();
  await follower.follow(leader, 2);
  expect(follower.resetCount).toBe(0);
  await follower.follow(await leader.lead(2));
  expect(follower.resetCount).toBe(1);
  expect(await follower.keys()).toEqual(["a", "b", "c"]);
});

test("a producer snapshot from before a purged marker does not reopen its transaction", async () => {
  const leader = await (await new Replica(1).start()).lead(1);
  const { first, rest } = CASES["commit marker"]();
  await leader.append(first);
  await leader.world.run(leader.log.retireSegment(leader.log.segments.active));
  const { directory } = leader.log;
  const stale = `${directory}/${offsetFileName(1, ".snapshot")}`;
  await leader.world.run(leader.world.ports.disk.rename(stale, `${directory}/saved`));
  await leader.append(...rest);
  await leader.compact();
  await leader.world.end("order");
  const { disk } = leader.world.ports;
  for (const name of await leader.world.run(disk.list(directory))) {
    if (name.endsWith(".snapshot")) await leader.world.run(disk.remove(`${directory}/${name}`));
  }
  await leader.world.run(disk.rename(`${directory}/saved`, stale));
  await leader.start();
  expect(leader.hasOpenTransaction).toBe(false);
});
