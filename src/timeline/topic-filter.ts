import type { LedgerEvent, PartitionRef } from "../intercept/ledger/events.ts";
import type { AuditSource } from "./source.ts";

const NO_BATCH = Buffer.alloc(0);

/**
 * Returns the part of a source that concerns the named topics. Faults and transactions concern all topics. It leaves out
 * the writes before `sinceMs`, so that their records look like those of a reused data directory.
 */
export function filterTopics(
  source: AuditSource,
  names: readonly string[],
  sinceMs = -Infinity,
): AuditSource {
  const topics = source.topics.filter(({ name }) => names.includes(name));
  const ids = new Set<string | null>(topics.map(({ topicId }) => topicId));
  const isNamed = ({ topic, topicId }: PartitionRef) => ids.has(topicId) || names.includes(topic);
  return {
    ...source,
    topics,
    hasOnlySomeTopics: true,
    partitionStates: source.partitionStates.filter(isNamed),
    finalLogs: source.finalLogs.filter(isNamed),
    traffics: source.traffics
      .filter(({ timeMs }) => timeMs >= sinceMs)
      // Without a topic between a traffic's own and its sink, a write to that topic would look like no output.
      .map((each) => {
        const isWhole = each.topics?.every((at) => at === each.sinkTopic || names.includes(at));
        return isWhole === true ? each : { ...each, lacks: [] };
      }),
    get incomplete() {
      return source.incomplete;
    },
    get hasMissingEvents() {
      return source.hasMissingEvents;
    },
    *events() {
      const earlierIds = new Set<number>();
      for (const event of source.events()) {
        if (event.kind === "produce" && event.timeMs < sinceMs) earlierIds.add(event.requestId);
        else if (event.kind === "share-consumer") {
          if (event.topics.some((topic) => names.includes(topic))) yield event;
        } else if (event.kind !== "produce-result" || !earlierIds.delete(event.requestId))
          yield* filterEvent(event, isNamed);
      }
    },
  };
}

function filterEvent(event: LedgerEvent, isNamed: (ref: PartitionRef) => boolean): LedgerEvent[] {
  if (!("partitions" in event) || event.kind === "produce-result") return [event];
  if (event.kind === "produce") {
    // Only the records are left out, because an error for another topic explains why a request was sent again.
    const partitions = event.partitions.map((each) =>
      isNamed(each) ? each : { ...each, batch: NO_BATCH },
    );
    return [{ ...event, partitions }];
  }
  const partitions = event.partitions.filter(isNamed);
  // An empty assignment revokes the previous one.
  if (partitions.length === 0 && event.kind !== "assignment") return [];
  // Each element has kept its type.
  return [{ ...event, partitions } as LedgerEvent];
}
