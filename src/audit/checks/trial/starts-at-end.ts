// Recognizes auto.offset.reset=latest from a consumer's first requests, long before a step makes it skip records.
import type { LedgerEvent, PartitionRef } from "../../../intercept/ledger/events.ts";
import { generalFix } from "../findings/fix.ts";
import type { Fix } from "../results/cause.ts";
import { Clients } from "../evidence/clients.ts";

/** A member of a group that had no committed offset, and began to read at the end of the log. */
export interface StartAtEnd {
  readonly clientId: string;
  readonly fix: Fix;
}

/** How one client has found its position in one partition. */
interface Start {
  readonly clientId: string;
  isAssigned: boolean;
  /** The offsets that it has looked up as the end of the log. */
  readonly endOffsets: Set<number>;
  /** The other offsets that it has looked up: the start of the log, a timestamp or its group's commit. */
  readonly otherOffsets: Set<number>;
  /** The offset of its first fetch that got records. */
  fetchOffset?: number;
}

/**
 * Returns a consumer of `topic` whose first fetch was at an offset that only a lookup of the log's end explains. The lookup
 * alone shows nothing, because many clients make it to measure their lag. No verdict depends on the result.
 */
export function findStartAtEnd(events: Iterable<LedgerEvent>, topic: string): StartAtEnd | null {
  const clients = new Clients();
  const starts = new Map<string, Start>();
  /** Calls `update` for each partition of the topic from which the client has not fetched yet. */
  const forEachStart = <Partition extends PartitionRef>(
    { clientId, partitions }: { clientId: string; partitions: readonly Partition[] },
    update: (start: Start, partition: Partition) => unknown,
  ): void => {
    for (const each of partitions) {
      if (each.topic !== topic) continue;
      const start = starts.getOrInsertComputed(`${each.partition}/${clientId}`, () =>
        newStart(clientId),
      );
      if (start.fetchOffset === undefined) update(start, each);
    }
  };
  for (const event of events) {
    if (joinsAtEnd(event, topic))
      return { clientId: event.clientId, fix: generalFix("group-earliest") };
    if (event.kind === "api-versions") clients.read(event);
    else if (event.kind === "assignment") forEachStart(event, (start) => (start.isAssigned = true));
    else if (event.kind === "offset-fetch")
      forEachStart(event, (start, { offset }) => start.otherOffsets.add(offset));
    else if (event.kind === "list-offsets")
      forEachStart(event, (start, { target, offset }) =>
        (target === "latest" ? start.endOffsets : start.otherOffsets).add(offset),
      );
    else if (event.kind === "fetch")
      forEachStart(event, (start, { fetchOffset }) => (start.fetchOffset = fetchOffset));
  }
  const clientId = [...starts.values()].find(isAtEnd)?.clientId;
  if (clientId === undefined) return null;
  return { clientId, fix: { changes: ["earliest"], library: clients.libraryOf(clientId) } };
}

/** A share group's start is a config of the group. */
function joinsAtEnd(event: LedgerEvent, topic: string): boolean {
  if (event.kind !== "assignment" || event.share?.autoOffsetReset !== "latest") return false;
  return event.partitions.some((each) => each.topic === topic);
}

function newStart(clientId: string): Start {
  return { clientId, isAssigned: false, endOffsets: new Set(), otherOffsets: new Set() };
}

function isAtEnd({ isAssigned, endOffsets, otherOffsets, fetchOffset = -1 }: Start): boolean {
  return isAssigned && endOffsets.has(fetchOffset) && !otherOffsets.has(fetchOffset);
}
