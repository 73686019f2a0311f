import { MAX_COUNTED_GROUPS } from "../share/delivery/dropped-records.ts";
import type { SharePartitionManager } from "../share/delivery/manager.ts";
import type { MetricsText } from "./text.ts";

export type ShareMetricsSource = Pick<
  SharePartitionManager,
  "sessions" | "counters" | "droppedRecords" | "partitions"
>;

/** Kafka's label for each type of acknowledgement. It does not count gaps. */
const ACK_TYPES = {
  Accept: "accept",
  Release: "release",
  Reject: "reject",
  Renew: "renew",
} as const;

/** Writes the metrics of the share sessions on this broker, and of the share partitions that it leads. */
export function shareMetrics(text: MetricsText, shares: ShareMetricsSource): void {
  const { sessions, counters } = shares;
  text.single(
    "kafka_server_sharesessioncache_sharesessionscount",
    "gauge",
    "Number of share sessions.",
    sessions.count,
  );
  text.single(
    "kafka_server_sharesessioncache_sharepartitionscount",
    "gauge",
    "Number of partitions in all share sessions.",
    sessions.partitionCount,
  );
  const acknowledged = "kafka_server_sharegroupmetrics_recordacknowledgements_total";
  text.family(acknowledged, "counter", "Number of records that share consumers have acknowledged.");
  for (const [ackType, type] of Object.entries(ACK_TYPES)) {
    text.sample(acknowledged, counters[type], { ackType });
  }
  const inFlight = "kafka_server_sharepartitionmetrics_inflightmessagecount";
  text.family(
    inFlight,
    "gauge",
    "Number of offsets that count against a share partition's limit on locks.",
  );
  for (const { key, replica, inFlightCount } of shares.partitions) {
    const labels = { group: key.groupId, topic: replica.topic, partition: key.partitionIndex };
    text.sample(inFlight, inFlightCount, labels);
  }
  text.single(
    "holdfast_share_expired_locks_total",
    "counter",
    "Number of records whose locks have expired.",
    counters.expired,
  );
  const letters = "holdfast_share_dead_letters_total";
  text.family(
    letters,
    "counter",
    "Number of records that were written to a dead-letter topic, or dropped because that failed.",
  );
  text.sample(letters, counters.deadLettered, { outcome: "written" });
  text.sample(letters, counters.dropped, { outcome: "dropped" });
  const dropped = "holdfast_share_dropped_records_total";
  text.family(
    dropped,
    "counter",
    `Number of records that a group has given up without a written dead letter. The cause is delivery-limit or rejected. Groups after the first ${MAX_COUNTED_GROUPS} are counted together, under the empty group id.`,
  );
  for (const [group, counts] of shares.droppedRecords.byGroup) {
    for (const [cause, count] of Object.entries(counts))
      text.sample(dropped, count, { group, cause });
  }
}
