import { describeFlushMs, type FlushConfig } from "../../../base/flush-config.ts";
import type { CallName } from "../../checks/processes/calls.ts";
import { type Cause, stallsOf } from "../../checks/results/cause.ts";
import type { NonDeliveryCause } from "../../checks/results/non-delivery.ts";
import type { Block } from "../../checks/results/liveness.ts";
import type { RepetitionCause } from "../../checks/results/repetition.ts";
import { IRREGULAR_INPUTS } from "../../../faults/scenarios/irregular-input.ts";
import { describeError } from "./errors.ts";
import { describeLastError, describeNonDelivery } from "./non-delivery-text.ts";
import { describeRepetition } from "./repetition-text.ts";
import { acksConfig, quote } from "../text/values.ts";
import { formatList, list, type WordsByCode, wordsOf } from "../text/grammar.ts";

const MAX_SUSPECTS = 5;
const NOT_SAMPLED =
  "The cause is not known: the proxy only samples the leaders and the ISR, and cannot see an unclean election.";

const BLOCK_SIGNS: Readonly<Record<Block["sign"], string>> = {
  exits: "The process exited again after each restart.",
  "left-group": "The consumer left its group, and the process stayed alive without it.",
  "no-progress": "The application made no progress for the recovery timeout.",
};

/** The words for each cause. A code without them does not compile. */
const WORDS: WordsByCode<Exclude<Cause, NonDeliveryCause | RepetitionCause>, string> = {
  "deposed-leader": ({ nodeId, successor, acks, isKafkaProfile }) =>
    `Node ${nodeId} had been replaced as the leader by node ${successor}, but did not know it yet. ` +
    `With ${acksConfig(acks)} it kept accepting records on its own, and truncated them when it rejoined as a follower. ` +
    (isKafkaProfile
      ? "A Kafka leader that is cut off from the controller goes on like this until it reconnects."
      : "Holdfast's leader lease limits this period; Kafka has no such limit."),
  "unclean-election": ({ successor, isEnabled }) =>
    "No in-sync replica was available, and " +
    (isEnabled
      ? `unclean.leader.election.enable=true allowed the out-of-sync node ${successor} to become the leader. `
      : `an unclean election made the out-of-sync node ${successor} become the leader. `) +
    "It did not have these records, and the other replicas truncated their logs to match it.",
  "all-disks-lost": ({ nodeIds }) =>
    `All in-sync replicas (nodes ${list(nodeIds)}) lost their data before another replica had copied it.`,
  "all-replicas-lost-power": ({ nodeIds, flush }) =>
    `All in-sync replicas (nodes ${list(nodeIds)}) lost power before any of them had fsynced these records. ${describeFlush(flush)}`,
  "only-in-sync-replica-failed": ({ nodeId, acks, isOnlyReplica, flush }) =>
    (isOnlyReplica
      ? `Node ${nodeId} is the partition's only replica. `
      : `Node ${nodeId} was the only in-sync replica, and ${acks === -1 ? "min.insync.replicas=1" : acksConfig(acks)} let it accept records alone. `) +
    (flush === null
      ? "It then lost its disk."
      : `It lost power before it had fsynced them. ${describeFlush(flush)}`),
  "unreplicated-tail": ({ nodeId, acks, successor }) =>
    (acks === 0
      ? `With acks=0 the producer counts a record as sent at once. Node ${nodeId} received these records`
      : `With acks=1 the leader does not wait for its followers. Node ${nodeId} acknowledged these records`) +
    `, but node ${successor} became the leader before it had replicated them.`,
  "leader-lost-power": ({ flush, acks, isKafkaProfile }) =>
    `A replica lost power before it had fsynced these records, and then became the leader without them. ${describeFlush(flush)}` +
    (isKafkaProfile && acks === -1
      ? " Like Kafka, the kafka profile does not compare the replicas' logs before an election."
      : ""),
  "only-copy-failed": ({ nodeId }) =>
    `Node ${nodeId} had the only copy of these records, and failed before they were safe on its disk.`,
  "unexplained-loss": () =>
    "The cause is not known: no combination of a fault and a config explains this loss. Unless the test has corrupted " +
    "or removed the data of several replicas, this is a bug in Holdfast: please report it with this report attached.",
  "sampled-loss": () => NOT_SAMPLED,
  "sampled-unreplicated-tail": ({ acks, nodeId, successor }) =>
    (acks === 0
      ? "With acks=0 the producer counts a record as sent at once. "
      : `With acks=1 the leader does not wait for its followers. Node ${nodeId} acknowledged these records. `) +
    (successor === null
      ? NOT_SAMPLED
      : `The leadership then moved, and node ${successor} was seen as the leader. The final log does not have them.`),
  "commit-decision-lost": () =>
    "The coordinator acknowledged the commit of the transaction, but lost its decision before " +
    "it was fsynced to __transaction_state. The transaction was then aborted, so read_committed consumers skip its records.",
  "reused-sequence": () =>
    "The idempotent producer gave these records the sequence numbers of an earlier batch, so the " +
    "broker took them for a retry and acknowledged them without storing them. That is a defect " +
    "of the client library, after a request that failed although its batch was stored.",
  "dropped-without-ack": ({ nodeId, isSampled }) =>
    (isSampled
      ? `These records were sent to node ${nodeId}, and were either not stored or lost in a failover. `
      : `Node ${nodeId} received these records but did not store them. `) +
    "With acks=0 there is no response, so the producer could neither notice the failure nor retry.",

  "ids-not-visible": () =>
    "The cause is not known: the nodes did not record all requests, or the ids were not found in the records.",
  "dual-write": () =>
    "The application writes each input to several places, one after the other. It failed in between, and neither completed nor undid the earlier write.",
  "dropped-too-large": () =>
    "The broker rejected these records as too large while the topic's max.message.bytes was low, and the " +
    "application did not send them again. If that is on purpose, because such a record never fits, mark this finding as known.",
  "removed-from-topic": () =>
    "The topic had these records, but retention, compaction or a DeleteRecords request removed them before they were read.",
  "unusual-passed-over": ({ variant }) =>
    `This was ${IRREGULAR_INPUTS[variant]}, which is valid. The application dropped it, and went on.`,

  blocked: ({ sign, isCompacted }) =>
    [
      BLOCK_SIGNS[sign],
      ...(isCompacted
        ? ["On a compacted topic, a tombstone is the regular way to delete a key."]
        : []),
    ].join(" "),

  "input-diverted": () =>
    "The application has not returned to its usual path since the fault ended. That points at a circuit breaker that never closes.",
  "out-of-group": () =>
    "Its consumer has ended, and the process stays alive without it. Another instance has taken over its partitions.",
  "owner-not-subscribed": () =>
    "The group has assigned the partition to a member that does not subscribe to its topic, so no consumer fetches it. This also happens on a healthy cluster.",
  "right-after-stop": () => "The application holds back a part of its output until it is stopped.",
  "wrong-after-late-write": (cause) =>
    `${describeCall(cause)} ${failed(cause)}, and the application repeated it only after it had written later records of the same partition. An old value can overwrite a newer one in this way.`,
  "wrong-after-restart": ({ suspects }) =>
    "The application was restarted since the check last passed. That points at state that does not match the position " +
    `in the input from which it resumes. ${describeSuspects(suspects)}`,
  "wrong-unexplained": ({ suspects }) => `The cause is not known. ${describeSuspects(suspects)}`,

  "offsets-reused": () =>
    "The group had read other records at these offsets. The log was then truncated and the " +
    "offsets were used again, but the group kept its position.",
  "sought-past": () =>
    "The consumer sought past these records, or committed an offset that it had not reached.",
  "new-group": () =>
    "The application came back as another group. That one had no committed offset, so its offset reset policy started it at the end of the log.",
  "reset-to-end": ({ hadCommitted, addedPartition }) => {
    if (addedPartition !== undefined)
      return `Partition ${addedPartition} was added, and got records before the consumer found it. The group had no committed offset there, so its offset reset policy started it at the end of the log.`;
    return hadCommitted
      ? 'The consumer jumped to the end of the log. The offset reset policy "latest" does that when the committed offset is lost or out of range, and so does a seek to the end.'
      : "The group had no committed offset for the partition, so its offset reset policy started it at the end of the log.";
  },

  "first-batch-overtaken": (cause) =>
    `The idempotent producer's first request for the partition ${failed(cause)}. ` +
    `${cause.isSampled ? "The broker (KAFKA-15591)" : "Like Kafka (KAFKA-15591), the kafka profile"} ` +
    "then accepted the next batch without it, and librdkafka reports both as delivered.",

  "overtaken-retry": (cause) =>
    `The first request ${failed(cause)}, and a later batch was stored before the retry. ` +
    (cause.isIdempotent
      ? "The idempotent producer gave the retry a new sequence number, so the broker could not keep the order."
      : "Without idempotence, the broker stores batches in the order in which they arrive."),
  "late-after-failure": (cause) =>
    `A request ${failed(cause)}, and the application sent its records again after later ones.`,
  "late-unexplained": () =>
    "No request with these records failed, so the cause is not known. The application may process records concurrently.",

  "read-uncommitted": () =>
    "The consumer fetches with the isolation level read_uncommitted. It receives the records of a " +
    "transaction whether or not the transaction commits.",
  "aborted-not-dropped": () =>
    "The consumer fetches with read_committed, so its client library must drop the records of aborted transactions, and has not.",
  "abort-marker-lost": ({ isCompacted }) =>
    "The coordinator acknowledged the abort, but the partition's leader lacks its marker, so the producer's next commit covers these records too." +
    (isCompacted
      ? " Compaction removes a marker after delete.retention.ms, so a replica that is out of sync for longer misses it."
      : ""),

  "exit-under-backlog": () => "No fault hit it: it only had more input than usual.",
  "eviction-under-backlog": () =>
    "No fault hit it: it was too busy to poll or to send heartbeats in time.",

  "marker-missing": ({ transactionalId, timeoutMs, topic, partition, firstOffset, wasDataLost }) =>
    `The transaction of ${quote(transactionalId)} has a timeout of ${timeoutMs} ms, but the partition has no marker for it. ` +
    (wasDataLost
      ? "The partition lost the marker, or the coordinator lost the transaction, before it was fsynced. "
      : "Its coordinator is unavailable, or a delayed batch arrived after the transaction had ended. ") +
    `Abort it with kafka-transactions.sh abort --topic ${topic} --partition ${partition} --start-offset ${firstOffset}.`,
};

/** Says why a finding happened, in terms of the configuration. */
export function describeCause(cause: Cause): string {
  if ("ending" in cause) return describeNonDelivery(cause);
  if ("between" in cause) return describeRepetition(cause);
  const errors =
    cause.code === "owner-not-subscribed" ? [] : stallsOf(cause).map(describeLastError);
  const text = [wordsOf(WORDS, cause), ...errors].join(" ").trim();
  return "acks" in cause && cause.acks === -1
    ? `${text} This loss is the cluster's: no change to the application prevents it.`
    : text;
}

function describeSuspects(suspects: readonly string[]): string {
  if (suspects.length <= 1) return `Faults since the check last passed: ${suspects[0] ?? "none"}.`;
  return `To find the fault that matters, use holdfast explore, or --faults with each of ${formatList(suspects, MAX_SUSPECTS)}.`;
}

/** Completes the sentence "The request …". */
function failed({ error }: { readonly error: string | null }): string {
  return error === null ? "got no response" : `failed with ${describeError(error)}`;
}

function describeCall({ endpoint, operation }: CallName): string {
  return `The ${operation === null ? "" : `${operation} `}call to ${endpoint}`;
}

function describeFlush(config: FlushConfig): string {
  const interval = describeFlushMs(config);
  return describeFlushMessages(config) + (interval === null ? "" : ` ${interval}.`);
}

function describeFlushMessages({ flushMessages }: FlushConfig): string {
  if (flushMessages !== null) {
    return `With flush.messages=${flushMessages}, up to ${flushMessages - 1} acknowledged records are only in the page cache.`;
  }
  return "Without flush.messages, which is Kafka's default, an acknowledged record is only in the page cache.";
}
