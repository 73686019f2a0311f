// Rule `stated-scope`: a pass names the defaults of Holdfast that have protected its records, and that Kafka lacks.
import { flushesSoonerThanKafka } from "../../../base/flush-config.ts";
import type { TopicDurability } from "../../../timeline/source.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type Usage, usagesOf } from "./exposures.ts";
import { ASSUMPTION_CODES, type CodedAssumption } from "../results/types.ts";

/** Returns the Holdfast defaults that have protected the application's writes, except for values that the user has set. */
export function findAssumptions(evidence: Evidence): CodedAssumption[] {
  const { profile, userConfigs = [] } = evidence.source;
  if (profile === "kafka") return [];
  const hasOurMinIsr = ({ minInsyncReplicas, overridden = [] }: TopicDurability): boolean =>
    minInsyncReplicas === 2 &&
    !overridden.includes("min.insync.replicas") &&
    !userConfigs.includes("min.insync.replicas=2");
  const hasOurFsync = ({ flushMessages, overridden = [] }: TopicDurability): boolean =>
    flushMessages === 1 &&
    !overridden.includes("flush.messages") &&
    !userConfigs.includes("log.flush.interval.messages=1");
  const rules: Record<CodedAssumption["code"], (usage: Usage) => boolean> = {
    "min-isr": ({ acks, replicationFactor, configs }) =>
      replicationFactor > 1 && acks.has(-1) && configs.some(hasOurMinIsr),
    fsync: ({ configs }) => configs.some(hasOurFsync),
    "flush-interval": ({ configs }) => configs.some(flushesSoonerThanKafka),
    failover: ({ acks, replicationFactor }) =>
      replicationFactor > 1 && (acks.has(0) || acks.has(1)),
    "concurrent-transactions": ({ isTransactional }) => isTransactional,
  };
  const usages = usagesOf(evidence);
  return ASSUMPTION_CODES.flatMap((code) => {
    const topics = new Set(usages.filter(rules[code]).map(({ topic }) => topic));
    return topics.size === 0 ? [] : { code, topics: [...topics].sort() };
  });
}
