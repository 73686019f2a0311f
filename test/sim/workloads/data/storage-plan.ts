import { type Random, randomBelow } from "../../../../src/base/random.ts";
import { pick } from "../../../../src/sim/clients/cluster-client.ts";
import type { PlannedTopic } from "../../../../src/sim/cluster/plan.ts";
import type { DataPlan } from "./plan.ts";

const MAX_LONG = "9223372036854775807";
/** segment.bytes cannot be less than a megabyte, so segments are rolled by time. */
export const SMALL_SEGMENTS = { "segment.ms": "3000", "file.delete.delay.ms": "1000" };
const EAGER_CLEANER = { "min.cleanable.dirty.ratio": "0.1", "delete.retention.ms": "4000" };
export const COMPACTED = { "cleanup.policy": "compact", ...EAGER_CLEANER };

const CLEANUP_CONFIGS: readonly Readonly<Record<string, string>>[] = [
  { "retention.ms": "12000" },
  { "retention.ms": "25000", "retention.bytes": "12000" },
  COMPACTED,
  { ...COMPACTED, "delete.retention.ms": "1000000000000000" },
  { ...COMPACTED, "cleanup.policy": "compact,delete", "retention.ms": "25000" },
];

/** A topic whose segments hold a few young batches among many that expire much sooner. */
const MIXED_AGES = {
  maxBackdateMs: 20_000,
  config: { "retention.ms": "30000", "segment.ms": "23000" },
};

/**
 * Varies how a plan's records are stored. Independently, and each in about half of the runs, the
 * last topic gets retention or compaction, and brokers lose files. If no files are lost, one broker's
 * segments of that topic get corrupted instead, and mostly hold records of mixed age. In some
 * runs, the controller also balances the leaders.
 */
export function withStorageVariations(plan: DataPlan, random: Random): DataPlan {
  const hasCleanup = randomBelow(random, 2) === 0;
  const losesFiles = randomBelow(random, 2) === 0;
  const minIsr = { "min.insync.replicas": randomBelow(random, 3) === 0 ? "1" : "2" };
  const cleanup = pick(random, CLEANUP_CONFIGS);
  const isCorrupted = hasCleanup && !losesFiles;
  const hasMixedAges = isCorrupted && randomBelow(random, 4) > 0;
  const vary = (topic: PlannedTopic): PlannedTopic => {
    const config = { ...topic.config, ...(losesFiles && SMALL_SEGMENTS) };
    if (topic !== plan.topics.at(-1)) return { ...topic, config };
    if (!hasCleanup) return { ...topic, config: { ...config, ...minIsr } };
    const { maxBackdateMs, config: limits } = hasMixedAges
      ? MIXED_AGES
      : { maxBackdateMs: 0, config: cleanup };
    return {
      ...topic,
      hasCleanup,
      maxBackdateMs,
      config: { ...minIsr, ...SMALL_SEGMENTS, ...EAGER_CLEANER, ...limits },
    };
  };
  return {
    ...plan,
    losesFiles,
    corruptedTopic: isCorrupted ? plan.topics.at(-1)?.name : undefined,
    topics: plan.topics.map(vary),
    config: {
      ...plan.config,
      ...storageConfig({ hasCleanup }),
      ...(randomBelow(random, 4) === 0 && { "leader.imbalance.check.interval.seconds": "15" }),
    },
  };
}

/** The broker config under which only a topic's own config removes records. */
export function storageConfig({
  hasCleanup,
}: {
  readonly hasCleanup: boolean;
}): Record<string, string> {
  return {
    // A leader whose clock is off by years must neither reject nor expire the other topics' records.
    "log.message.timestamp.after.max.ms": MAX_LONG,
    "log.retention.ms": "-1",
    "offsets.retention.minutes": "2147483647",
    ...(hasCleanup && {
      "log.initial.task.delay.ms": "500",
      "log.retention.check.interval.ms": "1500",
      "log.cleaner.backoff.ms": "2000",
    }),
  };
}
