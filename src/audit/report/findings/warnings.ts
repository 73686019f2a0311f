import { describeFlushMs } from "../../../base/flush-config.ts";
import { FULL_POLL_RECORDS } from "../../checks/trial/processing-rate.ts";
import { TIMES } from "../../checks/common/times.ts";
import type { CodedWarning, OtherWarning } from "../../checks/results/warning.ts";
import type { ProducerRisk } from "../../checks/results/risk.ts";
import { describeFix } from "../advice/advice.ts";
import { formatSeconds, quote } from "../text/values.ts";
import { agree, list, records, type WordsByCode, wordsOf } from "../text/grammar.ts";
import type { AuditReport, Warning } from "../model/types.ts";
import { explainRisk } from "./risks.ts";
import { formatEntry } from "./known.ts";

/** The words for each warning. A code without them does not compile. */
const WORDS: WordsByCode<OtherWarning, string> = {
  "no-idempotence": () => "Without idempotence, a retry can store a record twice or out of order.",
  "no-fsync": () =>
    "Records are acknowledged before they are fsynced, so a power loss of all nodes loses the most recent ones. " +
    "That is Kafka's default, and no change to the application prevents it.",
  redelivery: ({ count, fix }) =>
    `${records(count)} ${agree(count, "was", "were")} delivered again, as is normal after a rebalance, restart or lost response.` +
    (fix === null ? " The sinks show no duplicate." : ""),
  "slow-poll": ({ group, pollMs, pollIntervalMs }) =>
    `At the speed measured under a backlog, a poll of ${FULL_POLL_RECORDS} records would take ${formatSeconds(pollMs)}, ` +
    `but group ${quote(group)} has a max.poll.interval.ms of ${formatSeconds(pollIntervalMs)}. ` +
    "A consumer that takes so many at once is removed from its group, and may process the same records forever. " +
    "Unless it already takes fewer at once (max.poll.records in Java), lower that number or raise the interval.",
  "commits-stalled": ({ group, partitions }) =>
    partitions.length > 0
      ? `Group ${quote(group)} stopped committing ${list(partitions)} until the end of the run, while output kept arriving. ` +
        "After a crash, it processes everything since its last commit again. " +
        "Check that its commits do not wait for an offset that has no record, such as a transaction marker, or for a record that has failed."
      : `Group ${quote(group)} committed nothing for more than ${formatSeconds(TIMES.commitStallMs)} without faults, while output kept arriving. ` +
        "After a crash, it processes everything since its last commit again. Commit at an interval, not only when idle or at shutdown.",
  "unsupported-request": ({ api, version, isTooOld }) =>
    `The broker rejected ${api} v${version} and closed the connection: ` +
    (isTooOld
      ? "Kafka 4.0 has removed that version (KIP-896), so upgrade the client library or raise its protocol version."
      : "Holdfast does not support that request, so lower the client's protocol version or turn off the feature that sends it."),
  "unmatched-known": ({ number, entry }) =>
    `Entry ${number} of "known" matched no finding (${formatEntry(entry)}). Remove it if its bug is fixed.`,
  "unmatched-allow": ({ entry }) =>
    `The entry ${JSON.stringify(entry)} of "allow" matched no risk. Correct it, or remove it if the risk is gone.`,
  "idle-during-faults": () =>
    "No fault met any traffic: the application was idle during each of them.",
  "equal-records": ({ topics }) =>
    `The application sent records with equal key, value and headers to ${list(topics)}. ` +
    "The audit cannot tell them from retries, so it checks them only for loss. Add a unique id to each record to have them checked fully.",
  "commit-maybe-lost": ({ group }) =>
    `A fault may have destroyed the last offset commit of group ${quote(group)} for a partition, ` +
    "so the audit does not report skipped records there. Let the group commit again before the audit.",
  "topic-deleted": ({ topics }) =>
    `The audit cannot check the records that were sent to ${list(topics)} before the topic was deleted. Audit before you delete a topic.`,
  "records-removed": ({ topics }) =>
    `The audit cannot check the records that retention, compaction or DeleteRecords has removed from ${list(topics)}.`,
  "configs-unreadable": ({ topics }) =>
    `The proxy could not read the configs of ${list(topics)}, so the warnings leave them out.`,
  "flush-ms-ignored": ({ topics, flush }) =>
    `For ${list(topics)}, ${describeFlushMs(flush)}.` +
    (flush.flushMessages === 1
      ? " To test the interval, start the cluster with log.flush.interval.ms, and set neither flush.messages nor log.flush.interval.messages."
      : ""),
};

/** Puts a warning into words. */
export function describeWarning(warning: CodedWarning): Warning {
  const count = "count" in warning && { count: warning.count };
  const message = isRisk(warning) ? explainRisk(warning).reason : wordsOf(WORDS, warning);
  const words = { code: warning.code, message, ...count };
  if (!("clientIds" in warning)) return words;
  const { subjects: topics, clientIds, fix } = warning;
  return { ...words, topics, clientIds, ...(fix && { fix: describeFix(fix) }) };
}

function isRisk(warning: CodedWarning): warning is ProducerRisk {
  return !(warning.code in WORDS);
}

/** Adds to a warning about the run how often it was given. */
export function withCount(sentence: string, count: number): string {
  return count === 1 ? sentence : `${sentence} This happened ${count} times.`;
}

/** Adds warnings about the run itself, such as a restart of a process, to those of its checks. */
export function withRunWarnings(report: AuditReport, messages: readonly string[]): AuditReport {
  const added = messages.map((message) => ({ code: "run", message }) as const);
  return { ...report, warnings: [...added, ...report.warnings] };
}
