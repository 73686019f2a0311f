import { partitionPoint } from "../../../base/binary-search.ts";
import type { ShareRules } from "../../../intercept/call.ts";
import type { AcknowledgeEvent, FetchEvent } from "../../../intercept/ledger/events.ts";
import type { DeliveryEnd } from "../results/non-delivery.ts";
import type { OffsetRange } from "../results/types.ts";
import { OffsetSet } from "./offset-set.ts";
import { RangeIndex } from "./range-index.ts";

/** A member's request, and its time. */
interface Request {
  readonly timeMs: number;
  readonly clientId: string;
  readonly memberId: string;
}

/** One delivery of a record to a member of a share group. */
export interface Delivery extends Request {
  readonly nodeId: number;
  /** The broker's count of the record's deliveries. A new leader may repeat a number. */
  readonly count: number;
  readonly rules: ShareRules;
  /** The earliest time at which its lock can have expired. */
  lockEndMs: number;
  /** The member's first accept, release or reject of it, which may not have taken effect. */
  acknowledgement?: Request & { readonly type: "accept" | "release" | "reject" };
}

/** The request from which on a share group does not deliver a record again, and why. */
export interface SharePass extends Request {
  /** `exhausted` is the limit of deliveries. A record is `skipped` if the group has started after it. */
  readonly outcome: "accepted" | "rejected" | "exhausted" | "skipped";
}

type Entry = OffsetRange &
  (
    | { readonly delivery: Delivery }
    | (Request & { readonly type: AcknowledgeEvent["partitions"][number]["type"] })
  );

/** Follows each record of one partition through one share group (KIP-932). It must get the ledger's events in order. */
export class ShareRecords {
  readonly #entries = new RangeIndex<Entry>();
  /** The deliveries that have gone beyond all earlier ones. */
  readonly #furthest: (Request & OffsetRange)[] = [];
  /** The offsets that have had their last delivery. */
  readonly #atLimit = new OffsetSet();

  /** The offset after the highest that was delivered. */
  get endOffset(): number {
    return (this.#furthest.at(-1)?.last ?? -1) + 1;
  }

  readDelivery(
    { timeMs, clientId, nodeId }: FetchEvent,
    rules: NonNullable<FetchEvent["share"]>,
    { count, ...range }: OffsetRange & { readonly count: number },
  ): void {
    const request = { timeMs, clientId, memberId: rules.memberId };
    const lockEndMs = rules.arrivalMs + rules.lockDurationMs;
    this.#entries.add({ ...range, delivery: { ...request, nodeId, count, rules, lockEndMs } });
    if (count >= rules.deliveryCountLimit) this.#atLimit.add(range.first, range.last);
    if (range.last >= this.endOffset) this.#furthest.push({ ...request, ...range });
  }

  readAcknowledgement(
    { timeMs, clientId, memberId }: AcknowledgeEvent,
    { first, last, type }: AcknowledgeEvent["partitions"][number],
  ): void {
    // A client may name any offsets.
    const range = { first: Math.max(first, 0), last: Math.min(last, this.endOffset - 1) };
    this.#entries.add({ ...range, type, timeMs, clientId, memberId });
  }

  /** Returns the deliveries of a record, oldest first. */
  deliveriesOf(offset: number): Delivery[] {
    const deliveries: Delivery[] = [];
    for (const entry of this.#entries.at(offset)) {
      if ("delivery" in entry) {
        deliveries.push({ ...entry.delivery });
        continue;
      }
      const own = deliveries.findLast(({ memberId }) => memberId === entry.memberId);
      if (own === undefined || own.acknowledgement !== undefined) continue;
      if (entry.type === "renew") own.lockEndMs = entry.timeMs + own.rules.lockDurationMs;
      else own.acknowledgement = { ...entry, type: entry.type === "gap" ? "accept" : entry.type };
    }
    return deliveries;
  }

  /** Yields the offsets that the group has given up at the limit of deliveries. */
  *exhausted(): Generator<number> {
    for (const { first, last } of this.#atLimit.ranges())
      for (let offset = first; offset <= last; offset += 1)
        if (this.passOf(offset)?.outcome === "exhausted") yield offset;
  }

  /** Returns how the group has passed a record, or undefined if it will deliver it (again). */
  passOf(offset: number): SharePass | undefined {
    const last = this.deliveriesOf(offset).at(-1);
    if (last === undefined) {
      const later = this.#furthest[partitionPoint(this.#furthest, (each) => each.last < offset)];
      return later && { ...later, outcome: "skipped" };
    }
    const { acknowledgement, count, rules } = last;
    if (acknowledgement?.type === "accept") return { ...acknowledgement, outcome: "accepted" };
    if (acknowledgement?.type === "reject") return { ...acknowledgement, outcome: "rejected" };
    if (count < rules.deliveryCountLimit) return undefined;
    return { ...(acknowledgement ?? last), outcome: "exhausted" };
  }
}

/** Whether an outcome, or the ending of a non-delivery, says that a share group has given the record up. */
export function isGivenUp(outcome: string | undefined): outcome is "rejected" | "exhausted" {
  return outcome === "rejected" || outcome === "exhausted";
}

/** Returns why a record was delivered again. */
export function endOf(delivery: Delivery, next: Delivery): DeliveryEnd {
  if (delivery.acknowledgement?.type === "release") return "released";
  // A delivery is counted when it ends, so a count that has not grown was in the memory of a leader that has gone.
  if (next.nodeId !== delivery.nodeId || next.count <= delivery.count) return "leader-change";
  if (next.timeMs < delivery.lockEndMs) return "disconnect";
  const wasInTime = (delivery.acknowledgement?.timeMs ?? Infinity) < delivery.lockEndMs;
  return wasInTime ? "failed-acknowledgement" : "lock-expiry";
}
