import { aliasesOf, type CodedRisk, entriesOf } from "../../checks/results/risk.ts";
import { describeFix } from "../advice/advice.ts";
import type { AuditReport, Doubt } from "../model/types.ts";
import { agree, formatList, list, records, type WordsByCode, wordsOf } from "../text/grammar.ts";
import { acksConfig } from "../text/values.ts";

/** For each risk, what can be lost, and how to remove or test the risk besides its `fix`. A code without them does not compile. */
const WORDS: WordsByCode<CodedRisk, { readonly reason: string; readonly remedy?: string }> = {
  "acks-below-all": ({ subjects, acks }) => ({
    reason: `A producer writes to ${formatList(subjects)} with ${list(acks.map(acksConfig))}, so Kafka can lose its acknowledged records when a leader fails.`,
  }),
  "single-replica": ({ subjects }) => ({
    reason: `With one replica of ${topics(subjects)}, the loss of one disk loses all records of a partition.`,
  }),
  "min-isr-1": ({ subjects }) => ({
    reason: `With min.insync.replicas=1 on ${topics(subjects)}, a leader whose followers have fallen behind acknowledges records alone, even with acks=all, and can lose them.`,
  }),
  "unclean-election": ({ subjects }) => ({
    reason: `With unclean.leader.election.enable=true on ${topics(subjects)}, an out-of-sync replica can become the leader and discard acknowledged records.`,
  }),
  "expired-on-arrival": ({ subjects, timestampMs }) => ({
    reason:
      `Each record that a producer wrote to ${formatList(subjects)} had a timestamp older than the topic's retention.ms, such as ` +
      `${timestampMs} (${new Date(timestampMs).toISOString()}), so the next retention check can delete it.`,
    remedy:
      "Give the timestamps in milliseconds. If they are meant to be old, raise retention.ms, or set message.timestamp.type=LogAppendTime on the topic.",
  }),
  "kafkajs-skips-partition": ({ subjects }) => ({
    reason:
      `kafkajs may have dropped records for ${formatList(subjects)} that no broker has seen. It can resolve a send() to several ` +
      "partitions without the one whose leader has changed, on Apache Kafka too (https://github.com/tulios/kafkajs/issues/1303).",
    remedy:
      "The brokers cannot see these fixes, so count the records too: " +
      "send them through cluster.keepSending(), or give a run --feed or --accepted, and --expect.",
  }),
  "faults-without-hit": ({ faults }) => ({
    reason: `No injected fault has hit, so nothing was tested: ${faults.map(({ id, kind, rule }) => `${kind} fault ${id}, ${JSON.stringify(rule)}`).join("; ")}.`,
    remedy:
      "Check that the rule matches what the client and the broker do, and wait for the fault's hit before you count or audit.",
  }),
  "committed-without-output": ({ subjects, count, isQueue }) => ({
    reason:
      `${isQueue ? "A share consumer had accepted" : "A group had committed"} ${records(count)} of ${formatList(subjects)} while the sink still lacked ${agree(count, "its", "their")} output. ` +
      "A crash loses such records unless the application has stored them, and no kill has met one. " +
      "A store that shows a write late, such as a search index, looks the same.",
    remedy:
      (isQueue
        ? "Accept a record only after its output is written. With implicit acknowledgement, the next poll accepts it. "
        : "Commit an offset only after its output is written. ") +
      "If the application has a durable buffer or such a store, show that with a kill: " +
      'add application-crash to the faults of a run, or call cluster.scenario("application-crash", { crash }) during a traffic.',
  }),
  "dropped-at-limit": ({ subjects, count }) => ({
    reason: `A share group has dropped ${records(count)} of ${formatList(subjects)} at its limit of deliveries, and no sink shows whether ${agree(count, "it was", "they were")} processed.`,
  }),
  "server-without-fault": ({ address, dependency }) => ({
    reason: `The application calls the server at ${address}, which gets no fault, so nothing has tested what becomes of a record whose call fails.`,
    remedy: `Unless no record depends on it, as with a cache or a collector, ${describeNaming(dependency)}.`,
  }),
};

/** Puts a risk into words. The entries for `allow` come last, because the fix is the better remedy. */
export function describeRisk(risk: CodedRisk): Doubt {
  const { reason, remedy } = explainRisk(risk);
  const entries = entriesOf(risk);
  return {
    code: risk.code,
    reason,
    remedy: `${remedy} To accept the risk instead, add ${entries.map((entry) => JSON.stringify(entry)).join(", ")} to the option allow.`,
    entries: [...new Set([...entries, ...aliasesOf(risk)])],
  };
}

/** Puts a risk into words for a caller that has no option `allow`. */
export function explainRisk(risk: CodedRisk): Doubt {
  const { reason, remedy = "" } = wordsOf(WORDS, risk);
  const fix = "fix" in risk ? describeFix(risk.fix).text : "";
  return { reason, remedy: `${fix} ${remedy}`.trim() };
}

function describeNaming(dependency: string | undefined): string {
  if (dependency === undefined) return "connect to it over TCP, and name it with --dependency";
  if (!dependency.includes("=")) return `pass --dependency ${dependency}`;
  return `pass --dependency ${dependency}, and put {${dependency.split("=")[0]}} in the place of that address in the application's arguments or env`;
}

/** Returns the line of a pass that names the risks which the user has allowed, if any. */
export function describeAllowed({ allowed = [] }: Pick<AuditReport, "allowed">): string[] {
  return allowed.length === 0 ? [] : [`Allowed, and not tested: ${allowed.join(", ")}.`];
}

function topics(names: readonly string[]): string {
  return `${agree(names.length, "topic", "topics")} ${formatList(names)}`;
}
