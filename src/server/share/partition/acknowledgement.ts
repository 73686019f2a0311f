// Checks a member's acknowledgements against the state of a share partition, with Kafka's errors.
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ACKNOWLEDGE_TYPES } from "../../../protocol/messages/79-share-acknowledge.ts";
import type { Offsets, Ranges } from "./ranges.ts";

export type AcknowledgeType = (typeof ACKNOWLEDGE_TYPES)[number];

export interface Acknowledgement extends Offsets {
  readonly type: AcknowledgeType;
}

/**
 * Throws KafkaError unless the member holds every acknowledged record. Offsets below the start offset
 * pass, because their delivery is complete. `acknowledgements` are sorted by offset.
 */
export function checkAcknowledgements(
  ranges: Ranges,
  memberId: string,
  acknowledgements: readonly Acknowledgement[],
  allowsRenew: boolean,
): void {
  let previousOffset = -1;
  for (const each of acknowledgements) {
    if (each.lastOffset < ranges.startOffset) continue;
    checkIsRead(ranges, each);
    for (const { state } of ranges.overlapping(each)) {
      if (state.kind !== "acquired" || each.firstOffset === previousOffset) {
        throw invalidState("The offset cannot be acknowledged. The offset is not acquired.");
      }
      if (state.lock.memberId !== memberId) throw invalidState("Member is not the owner of offset");
    }
    if (each.type === "renew" && !allowsRenew) {
      throw invalidState("Renewing acquisition locks is not enabled for the group.");
    }
    previousOffset = each.lastOffset;
  }
}

function checkIsRead(ranges: Ranges, { firstOffset, lastOffset }: Offsets): void {
  const first = ranges.rangeOf(firstOffset);
  if (first === ranges.all[0] && first.state.kind === "unread") {
    throw invalidState(
      "Batch record not found. The request batch offsets are not found in the cache.",
    );
  }
  const last = ranges.rangeOf(lastOffset);
  if (last.state.kind !== "unread") return;
  throw new KafkaError(
    "INVALID_REQUEST",
    `Batch record not found. The ${first === last ? "first" : "last"} offset in request is past acquired records.`,
  );
}

function invalidState(message: string): KafkaError {
  return new KafkaError("INVALID_RECORD_STATE", message);
}
