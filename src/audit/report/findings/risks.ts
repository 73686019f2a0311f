import { ONE_PARTITION_PER_SEND } from "../../checks/brokers/skipped-partition.ts";
import { type CodedRisk, entriesOf } from "../../checks/results/risk.ts";
import { describeFix } from "../advice/advice.ts";
import type { AuditReport, Doubt } from "../model/types.ts";
import { agree, formatList, list, records, type WordsByCode, wordsOf } from "../text/grammar.ts";
import { acksConfig } from "../text/values.ts";
import { KAFKAJS_BUG } from "./warnings.ts";

/** For each risk, what can be lost, and how to remove or test the risk. A code without them does not compile. */
const WORDS: WordsByCode<CodedRisk, Doubt> = {
  "acks-below-all": ({ subjects, acks, fix }) => ({
    reason: `A producer writes to ${formatList(subjects)} with ${list(acks.map(acksConfig))}, so Kafka can lose its acknowledged records when a leader fails.`,
    remedy: describeFix(fix).text,
  }),
  "single-replica": ({ subjects }) => ({
    reason: `A client has given ${topics(subjects)} one replica, so the loss of one disk loses all records of a partition.`,
    remedy: "Give the topic a replication factor of 3, and min.insync.replicas=2.",
  }),
  "min-isr-1": ({ subjects }) => ({
    reason:
      `A client has set min.insync.replicas=1 on ${topics(subjects)}. A leader whose followers have fallen behind then ` +
      "acknowledges records alone, even with acks=all, and can lose them.",
    remedy: "Set min.insync.replicas=2 on the topic.",
  }),
  "unclean-election": ({ subjects }) => ({
    reason: `A client has enabled unclean elections on ${topics(subjects)}, so an out-of-sync replica can become the leader and discard acknowledged records.`,
    remedy: "Set unclean.leader.election.enable=false on the topic.",
  }),
  "kafkajs-skips-partition": ({ subjects }) => ({
    reason: `kafkajs may have dropped records for ${formatList(subjects)} that no broker has seen. ${KAFKAJS_BUG}`,
    remedy:
      `${describeFix(ONE_PARTITION_PER_SEND).text.trim()} The brokers cannot see these fixes, so count the records too: ` +
      "send them through cluster.keepSending(), or give a run --feed or --accepted, and --expect.",
  }),
  "faults-without-hit": ({ faults }) => ({
    reason: `No injected fault has hit, so nothing was tested: ${faults.map(({ id, kind, rule }) => `${kind} fault ${id}, ${JSON.stringify(rule)}`).join("; ")}.`,
    remedy:
      "Check that the rule matches what the client and the broker do, and wait for the fault's hit before you count or audit.",
  }),
  "committed-without-output": ({ subjects, count }) => ({
    reason:
      `A group had committed ${records(count)} of ${formatList(subjects)} while the sink still lacked ${agree(count, "its", "their")} output. ` +
      "A crash loses such records unless the application has stored them, and no kill of the application has tested that.",
    remedy:
      "Commit an offset only after its output is written. If the application has a durable buffer, show that with a kill: " +
      'add application-crash to the faults of a run, or call cluster.scenario("application-crash", { crash }) during a traffic.',
  }),
  "server-without-fault": ({ subjects, dependency }) => ({
    reason: `The application calls the server at ${formatList(subjects)}, which gets no fault. If it ignores a failed call, it loses that record.`,
    remedy: dependency.includes("=")
      ? `Pass --dependency ${dependency}, and put {${dependency.split("=")[0]}} in the place of that address in the application's arguments or env.`
      : `Pass --dependency ${dependency}.`,
  }),
};

/** Puts a risk into words. The entries for `allow` come last, because the fix is the better remedy. */
export function describeRisk(risk: CodedRisk): Doubt {
  const { reason, remedy } = wordsOf(WORDS, risk);
  const entries = entriesOf(risk).map((entry) => JSON.stringify(entry));
  return {
    code: risk.code,
    reason,
    remedy: `${remedy} To accept the risk instead, add ${list(entries)} to the option allow.`,
  };
}

/** Puts a risk into words for a caller that has no option `allow`. */
export function explainRisk(risk: CodedRisk): string {
  const { reason, remedy } = wordsOf(WORDS, risk);
  return `${reason} ${remedy}`;
}

/** Returns the line of a pass that names the risks which the user has allowed, if any. The pytest and JUnit packages match it. */
export function describeAllowed({ allowed = [] }: Pick<AuditReport, "allowed">): string[] {
  return allowed.length === 0 ? [] : [`Allowed, and not tested: ${allowed.join(", ")}.`];
}

function topics(names: readonly string[]): string {
  return `${agree(names.length, "topic", "topics")} ${formatList(names)}`;
}
