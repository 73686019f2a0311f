// How the requests of a share consumer (KIP-932) become events.
import { clampInt64 } from "../../base/int64.ts";
import type { ShareFetchResponse } from "../../protocol/messages/78-share-fetch.ts";
import {
  ACKNOWLEDGE_TYPES,
  type ShareAcknowledgeRequest,
} from "../../protocol/messages/79-share-acknowledge.ts";
import type { ShareMember } from "./events.ts";
import { partitionRefOf } from "./partitions.ts";
import { deliveredBatchesOf, type EventBody, recordedOf, type RequestLookups } from "./requests.ts";

type ShareRequest = Pick<ShareAcknowledgeRequest, "groupId" | "memberId" | "topics">;

/** Returns the event for the acknowledgements of a request, if it has any. */
export function describeAcknowledgements(
  request: ShareRequest,
  { topics }: RequestLookups,
): EventBody | null {
  const partitions = request.topics.flatMap((key) =>
    key.partitions.flatMap(({ partitionIndex, acknowledgementBatches }) => {
      const ref = partitionRefOf(topics, key, partitionIndex);
      return acknowledgementBatches.flatMap(runsOf).map((run) => ({ ...ref, ...run }));
    }),
  );
  return partitions.length === 0 ? null : { kind: "acknowledge", ...memberOf(request), partitions };
}

/** Returns the event for the records that a ShareFetch has acquired, if there are any. */
export function describeAcquisition(
  request: ShareRequest,
  { responses }: ShareFetchResponse,
  { topics, shareRulesOf }: RequestLookups,
  arrivalMs: number,
): EventBody | null {
  const partitions = responses.flatMap((key) =>
    key.partitions.flatMap(({ partitionIndex, records, acquiredRecords }) => {
      const ref = partitionRefOf(topics, key, partitionIndex);
      const whole = records ? deliveredBatchesOf(records) : [];
      return acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) => {
        const batches = whole
          .filter((each) => each.baseOffset <= lastOffset && firstOffset <= each.lastOffset)
          .map((each) => ({ ...each, lastOffset: Math.min(each.lastOffset, lastOffset) }));
        const fetched = { fetchOffset: firstOffset, logStartOffset: -1, batches, deliveryCount };
        return batches.length === 0 ? [] : { ...ref, ...fetched };
      });
    }),
  );
  if (partitions.length === 0) return null;
  const member = memberOf(request);
  const rules = shareRulesOf(member.group);
  if (rules === undefined)
    return { kind: "share-consumer", ...member, topics: partitions.map(({ topic }) => topic) };
  // Under read_committed, the broker itself withholds aborted records.
  const share = { ...member, ...recordedOf(rules), arrivalMs };
  return { kind: "fetch", isReadCommitted: false, partitions, share };
}

/** A batch has either one type for all its offsets, or one for each. */
function runsOf({
  acknowledgeTypes: ids,
  ...batch
}: ShareRequest["topics"][number]["partitions"][number]["acknowledgementBatches"][number]) {
  const base = clampInt64(batch.firstOffset);
  const starts = ids.flatMap((id, index) => (id === ids[index - 1] ? [] : { id, index }));
  return starts.flatMap(({ id, index }, number) => {
    const next = starts[number + 1]?.index;
    const last = next === undefined ? clampInt64(batch.lastOffset) : base + next - 1;
    const type = ACKNOWLEDGE_TYPES[id];
    return type === undefined ? [] : { first: base + index, last, type };
  });
}

function memberOf({ groupId, memberId }: ShareRequest): ShareMember {
  return { group: groupId ?? "", memberId: memberId ?? "" };
}
