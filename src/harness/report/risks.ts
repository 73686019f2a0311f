import type { CodedRisk } from "../checks/findings/risks.ts";
import { describeFix } from "./advice.ts";
import { acksConfig, agree, list, records, wordsOf, type WordsByCode } from "./text.ts";
import type { Risk } from "./types.ts";

const WORDS: WordsByCode<CodedRisk, string> = {
  "acks-below-all": ({ acks }) =>
    `With ${list(acks.map(acksConfig))}, a leader failure loses the records that the followers have not replicated yet.`,
  "no-idempotence": () => "Without idempotence, a retry can store a record twice or out of order.",
  "single-replica": () =>
    "With replication factor 1, the loss of one disk loses all records of a partition.",
  "min-isr-1": () =>
    "With min.insync.replicas=1, a leader whose followers have fallen behind acknowledges records alone, even with acks=all.",
  "no-fsync": () =>
    "Records are acknowledged before they are fsynced, so a power loss of all nodes loses the most recent ones. " +
    "That is Kafka's default, and no change to the application prevents it.",
  "unclean-election": () =>
    "With unclean.leader.election.enable=true, an out-of-sync replica can become the leader and discard acknowledged records.",
  redelivery: ({ count }) =>
    `${records(count)} ${agree(count, "was", "were")} delivered again to the same consumer, as is normal after a rebalance, restart or lost response.`,
};

export function describeRisk(risk: CodedRisk): Risk {
  const { code, topics, clientIds, fix } = risk;
  return { kind: code, message: wordsOf(WORDS, risk), topics, clientIds, fix: describeFix(fix) };
}
