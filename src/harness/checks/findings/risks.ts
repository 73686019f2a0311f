import type { TopicDurability } from "../../timeline/source.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { ProducerActivity } from "../evidence/producers.ts";
import { advise } from "./advice.ts";
import type { Change } from "./advice-table.ts";
import { getOrCreate } from "../evidence/collections.ts";
import {
  acksConfig,
  agree,
  changeCode,
  FSYNC,
  list,
  MIN_ISR_2,
  NO_UNCLEAN_ELECTION,
  records,
  setConfigs,
  THREE_REPLICAS,
} from "./text.ts";
import type { Advice, Risk } from "../types.ts";

/** A producer, and the configuration of its topic while it produced. */
interface Usage extends ProducerActivity {
  readonly configs: readonly TopicDurability[];
  readonly replicationFactor: number;
}

interface RiskRule {
  readonly kind: Risk["kind"];
  readonly applies: (usage: Usage) => boolean;
  readonly describe: (usages: readonly Usage[]) => string;
  /** A change to the producer, or advice for the topic. */
  readonly fix: Change | Advice;
}

const RULES: readonly RiskRule[] = [
  {
    kind: "acks-below-all",
    applies: ({ acks }) => acks.has(0) || acks.has(1),
    describe: (usages) => {
      const levels = [0, 1].filter((level) => usages.some(({ acks }) => acks.has(level)));
      return `With ${list(levels.map(acksConfig))}, a leader failure loses the records that the followers have not replicated yet.`;
    },
    fix: "acks-all",
  },
  {
    kind: "no-idempotence",
    applies: ({ lacksIdempotence }) => lacksIdempotence,
    describe: () => "Without idempotence, a retry can store a record twice or out of order.",
    fix: "idempotence",
  },
  {
    kind: "single-replica",
    applies: ({ replicationFactor }) => replicationFactor === 1,
    describe: () =>
      "With replication factor 1, the loss of one disk loses all records of a partition.",
    fix: setConfigs([THREE_REPLICAS, MIN_ISR_2]),
  },
  {
    kind: "min-isr-1",
    applies: ({ replicationFactor, configs }) =>
      replicationFactor > 1 && configs.some(({ minInsyncReplicas }) => minInsyncReplicas < 2),
    describe: () =>
      "With min.insync.replicas=1, a leader whose followers have fallen behind acknowledges records alone, even with acks=all.",
    fix: setConfigs([MIN_ISR_2]),
  },
  {
    kind: "no-fsync",
    applies: ({ configs }) => configs.some(({ flushMessages }) => flushMessages !== 1),
    describe: () =>
      "Records are acknowledged before they are fsynced, so a power loss of all nodes loses the most recent ones. " +
      "That is Kafka's default, and no change to the application prevents it.",
    fix: setConfigs([FSYNC], "Or place the replicas where they cannot lose power together."),
  },
  {
    kind: "unclean-election",
    applies: ({ configs }) => configs.some((config) => config.isUncleanElectionEnabled),
    describe: () =>
      "With unclean.leader.election.enable=true, an out-of-sync replica can become the leader and discard acknowledged records.",
    fix: setConfigs([NO_UNCLEAN_ELECTION]),
  },
];

/** Returns what could lose or duplicate records, whether or not it did in this run. */
export function findRisks(evidence: Evidence): Risk[] {
  const usages = evidence.producers.all().flatMap((activity) => usageOf(evidence, activity));
  const risks = RULES.flatMap(({ kind, applies, describe, fix }) => {
    // Producers with different libraries need different advice.
    const byAdvice = new Map<string, { advice: Advice; affected: Usage[] }>();
    for (const usage of usages.filter(applies)) {
      const advice = typeof fix === "string" ? advise(evidence, usage.clientId, [fix]) : fix;
      getOrCreate(byAdvice, advice.text, () => ({ advice, affected: [] })).affected.push(usage);
    }
    return [...byAdvice.values()].map(({ advice, affected }) => {
      return { kind, message: describe(affected), ...namesOf(affected), fix: advice };
    });
  });
  return [...risks, ...findRedelivery(evidence)];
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

function findRedelivery({ logs, consumers }: Evidence): Risk[] {
  const repeats = logs.all.flatMap((log) =>
    consumers
      .readersOf(log)
      // Two groups that share a client id each receive every record once.
      .filter(({ clientId }) => consumers.groupsOf(log, clientId).length === 1)
      .map(({ clientId, fetched, fetchedCount }) => {
        return { topic: log.topic, clientId, count: fetchedCount - fetched.size() };
      })
      .filter(({ count }) => count > 0),
  );
  const count = repeats.reduce((sum, repeat) => sum + repeat.count, 0);
  if (count === 0) return [];
  return [
    {
      kind: "redelivery",
      message: `${records(count)} ${agree(count, "was", "were")} delivered again to the same consumer, as is normal after a rebalance, restart or lost response.`,
      ...namesOf(repeats),
      fix: changeCode(
        "Make sure that processing a record twice has the same effect as processing it once.",
      ),
    },
  ];
}

function namesOf(
  items: readonly { readonly topic: string; readonly clientId: string }[],
): Pick<Risk, "topics" | "clientIds"> {
  return {
    topics: [...new Set(items.map(({ topic }) => topic))].sort(),
    clientIds: [...new Set(items.map(({ clientId }) => clientId))].sort(),
  };
}
