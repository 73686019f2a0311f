import { describe, expect, test } from "vitest";
import type { PartitionChangeRecord } from "../../../../src/protocol/messages/metadata/topics.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { restartUuids } from "../../../support/uuids.ts";
import { volume } from "../../../support/volume.ts";
import { ClusterModel, type Planted } from "./cluster-model.ts";

const SEEDS = volume(200);
/** Max seeds to try for a planted bug. The search stops at the first seed that finds it. */
const MAX_PLANTED_SEEDS = 2_000;
const STEPS = 250;

/** Runs seeds until one finds a violation. Returns it, with the counts of all events up to then. */
function explore(planted?: Planted) {
  restartUuids();
  const counts = new Map<string, number>();
  const lastSeed = planted === undefined ? SEEDS : MAX_PLANTED_SEEDS;
  for (let seed = 1; seed <= lastSeed; seed += 1) {
    const model = new ClusterModel(seed, planted);
    const steps = model.run(STEPS);
    for (const [event, count] of model.counts) counts.set(event, (counts.get(event) ?? 0) + count);
    if (planted === undefined) expect(model.replayed()).toEqual(model.image);
    if (model.problem !== null) return { problem: model.problem, seed, steps, counts };
  }
  return { problem: null, seed: null, steps: STEPS, counts };
}

describe("controller model", () => {
  test("upholds the partition invariants under random broker failures and admin commands", () => {
    const { problem, seed, counts } = explore();
    expect({ problem, seed }).toEqual({ problem: null, seed: null });
    // Check that every kind of event actually occurred.
    for (const event of [
      ...["accepted", "clean shutdown", "unclean registration", "fence dead", "expire", "reassign"],
      ...["balance", "leaderless", "best log", "configure", "failed directory", "unregister"],
      ...["partial write", "clean", "unclean", "last known", "elect unclean", "elect preferred"],
    ]) {
      expect(counts.get(event) ?? 0, event).toBeGreaterThan(5);
    }
  });
});

/** Builds a planted bug that alters every PartitionChangeRecord before it is written. */
function rewritten(
  change: (record: PartitionChangeRecord, before: MetadataImage) => object,
): NonNullable<Planted["record"]> {
  return (entry, value, before) =>
    entry.kind === "partitionChange"
      ? metadataRecord("partitionChange", { ...entry.record, ...change(entry.record, before) })
      : value;
}

const PLANTED: readonly (readonly [string, Planted, RegExp])[] = [
  [
    "a fenced broker is elected",
    {
      seen: (image) => ({
        ...image,
        brokers: new Map(
          [...image.brokers].map(([id, broker]) => [id, { ...broker, isFenced: false }]),
        ),
      }),
    },
    /a fenced broker was elected/,
  ],
  [
    "an ISR member with a stale broker epoch is accepted",
    {
      request: (request, image) => ({
        ...request,
        topics: request.topics.map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((wanted) => ({
            ...wanted,
            newIsrWithEpochs: wanted.newIsrWithEpochs.map(({ brokerId }) => ({
              brokerId,
              brokerEpoch: image.brokers.get(brokerId)?.brokerEpoch ?? -1,
            })),
          })),
        })),
      }),
    },
    /isr-join-caught-up/,
  ],
  [
    "the ELR is not cleared when min ISR is met again",
    {
      record: rewritten(({ eligibleLeaderReplicas: elr }) =>
        elr?.length === 0 ? { eligibleLeaderReplicas: null } : {},
      ),
    },
    /elr-has-committed|overlap/,
  ],
  [
    "a change of min.insync.replicas does not clear the ELR",
    { record: (entry, value) => (entry.kind === "clearElr" ? null : value) },
    /elr-has-committed|overlap/,
  ],
  [
    "the leader epoch is not bumped after an unclean restart",
    {
      record: rewritten(({ topicId, partitionId, leader }, before) =>
        leader === before.topicsById.get(topicId)?.partitions[partitionId]?.leader
          ? { leader: -2 }
          : {},
      ),
    },
    /restart-fencing|reassignment-keeps-replicas/,
  ],
  [
    "an ISR change with a stale partition epoch is accepted",
    {
      request: (request, image) => ({
        ...request,
        topics: request.topics.map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((wanted) => {
            const now = image.topicsById.get(topic.topicId)!.partitions[wanted.partitionIndex]!;
            return { ...wanted, partitionEpoch: now.partitionEpoch };
          }),
        })),
      }),
    },
    /partition-epoch-increases/,
  ],
];

describe("the controller model finds planted bugs", () => {
  test.each(PLANTED)("%s", (_mistake, planted, expected) => {
    const { problem, seed } = explore(planted);
    expect(problem).toMatch(expected);
    expect(seed).not.toBeNull();
  });
});
