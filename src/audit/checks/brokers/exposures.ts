import { CONSOLE_CLIENT_ID } from "../../../intercept/call.ts";
import type { TopicDurability } from "../../../timeline/source.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import { idHistoriesOf } from "../evidence/id-histories.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { ProducerActivity } from "../evidence/producers.ts";
import type { CodedWarning, Exposure } from "../results/warning.ts";
import { clientFix, generalFix } from "../findings/fix.ts";
import type { CodedRisk } from "../results/risk.ts";
import { ONE_PARTITION_PER_SEND, skippablePartitionsOf } from "./skipped-partition.ts";
import type { Fix } from "../results/cause.ts";

/** A producer, and the configuration of its topic while it produced. */
export interface Usage extends ProducerActivity {
  readonly configs: readonly TopicDurability[];
  readonly replicationFactor: number;
}

/** For each risk or warning about a producer, the fix if it applies to that producer. */
const RULES = {
  "acks-below-all": ({ acks, clientId }, evidence) =>
    (acks.has(0) || acks.has(1)) && clientFix(evidence, clientId, ["acks-all"]),
  // Idempotence matters only to a producer that retries, and the web console's producer never does.
  "no-idempotence": ({ lacksIdempotence, clientId }, evidence) =>
    lacksIdempotence &&
    clientId !== CONSOLE_CLIENT_ID &&
    clientFix(evidence, clientId, ["idempotence"]),
  "single-replica": ({ replicationFactor }) => replicationFactor === 1 && generalFix("min-isr-2"),
  "min-isr-1": ({ replicationFactor, configs }) =>
    replicationFactor > 1 &&
    configs.some(({ minInsyncReplicas }) => minInsyncReplicas < 2) &&
    generalFix("min-isr-2"),
  "no-fsync": ({ configs }) =>
    configs.some(({ flushMessages }) => flushMessages !== 1) && generalFix("fsync"),
  "unclean-election": ({ configs }) =>
    configs.some((config) => config.isUncleanElectionEnabled) && generalFix("no-unclean-election"),
} satisfies Record<string, (usage: Usage, evidence: Evidence) => Fix | false>;

/** Returns warnings about configs and redeliveries that are no risks, but could lose or duplicate records. */
export function findExposures(evidence: Evidence, areSinksUnique: boolean): CodedWarning[] {
  const usages = usagesOf(evidence);
  return [
    ...exposuresOf(evidence, "no-idempotence", usages),
    ...exposuresOf(evidence, "no-fsync", usages),
    ...findRedelivery(evidence, areSinksUnique),
  ];
}

/**
 * Returns a risk for each producer of which every record was past its topic's retention when it was appended. A producer that
 * has begun with an unusual input does not count, because it may write only those.
 */
export function findExpired(
  evidence: Evidence,
  usages: readonly Usage[],
  arrivals: Arrivals | null,
): CodedRisk[] {
  const beganWithUnusual = ({ clientId, firstSendMs }: Usage): boolean =>
    arrivals !== null &&
    idHistoriesOf(evidence, arrivals, [...arrivals.deliveries.variants.keys()]).some(
      ([, history]) =>
        history.attempts.some(
          ({ send }) => send.clientId === clientId && send.arrivalMs === firstSendMs,
        ),
    );
  return usages.flatMap((usage) => {
    const { configs, youngest } = usage;
    if (youngest === null || configs.length === 0) return [];
    const isExpired = configs.every(({ retentionMs = Infinity }) => youngest.ageMs > retentionMs);
    if (!isExpired || beganWithUnusual(usage)) return [];
    return { code: "expired-on-arrival", timestampMs: youngest.timestampMs, ...namesOf([usage]) };
  });
}

export function exposuresOf<Code extends keyof typeof RULES>(
  evidence: Evidence,
  code: Code,
  usages: readonly Usage[],
) {
  const affected = usages.flatMap((usage) => {
    const fix = RULES[code](usage, evidence);
    return fix === false ? [] : { fix, ...usage };
  });
  // Producers with different libraries need different fixes.
  return [...Map.groupBy(affected, ({ fix }) => JSON.stringify(fix)).values()].map((group) => {
    const acks = [0, 1].filter((level) => group.some((usage) => usage.acks.has(level)));
    return { code, acks, fix: group[0].fix, ...namesOf(group) };
  });
}

/** Returns a risk if kafkajs may have resolved a send() without the records of one partition. */
export function findSkippablePartitions(evidence: Evidence): CodedRisk[] {
  const exposed = [...evidence.clientIds].flatMap((clientId) =>
    skippablePartitionsOf(evidence, clientId).map(({ topic }) => ({ topic, clientId })),
  );
  if (exposed.length === 0) return [];
  return [{ code: "kafkajs-skips-partition", fix: ONE_PARTITION_PER_SEND, ...namesOf(exposed) }];
}

/** Returns a usage for each producer of the application and each topic to which it has written. */
export function usagesOf(evidence: Evidence): Usage[] {
  return evidence.producers.all().flatMap((activity) => usageOf(evidence, activity));
}

function usageOf({ source, cluster }: Evidence, activity: ProducerActivity): Usage[] {
  const { topicId, firstSendMs, lastSendMs, partitions } = activity;
  const all = source.topics.find((topic) => topic.topicId === topicId)?.configs;
  if (all === undefined || partitions.size === 0) return [];
  const configs = all.filter(
    ({ timeMs }, index) =>
      (index === 0 || timeMs <= lastSendMs) && (all[index + 1]?.timeMs ?? Infinity) > firstSendMs,
  );
  const replicationFactor = [...partitions]
    .map(
      (partition) =>
        cluster.stateAt({ topicId, partition }, lastSendMs)?.replicas.length ?? Infinity,
    )
    .reduce((a, b) => Math.min(a, b));
  return [{ configs, replicationFactor, ...activity }];
}

function findRedelivery({ logs, consumers }: Evidence, areSinksUnique: boolean): CodedWarning[] {
  const repeats = logs.all.flatMap((log) =>
    consumers
      .readersOf(log)
      // Skip a client id that several groups share: each group receives every record, which would look like redelivery.
      .filter(({ clientId }) => consumers.groupsOf(log, clientId).length === 1)
      .map(({ clientId, fetched, fetchedCount }) => {
        return { topic: log.topic, clientId, count: fetchedCount - fetched.size() };
      })
      .filter(({ count }) => count > 0),
  );
  const count = repeats.reduce((sum, repeat) => sum + repeat.count, 0);
  if (count === 0) return [];
  const fix = areSinksUnique ? null : generalFix("idempotent-sink");
  return [{ code: "redelivery", count, fix, ...namesOf(repeats) }];
}

function namesOf(
  items: readonly { readonly topic: string; readonly clientId: string }[],
): Pick<Exposure, "subjects" | "clientIds"> {
  return {
    subjects: [...new Set(items.map(({ topic }) => topic))].sort(),
    clientIds: [...new Set(items.map(({ clientId }) => clientId))].sort(),
  };
}
