import { must } from "../../../base/assert.ts";
import { actsAs } from "../../../intercept/faults/rules.ts";
import type { RequestEvent, RunEvent } from "../../../timeline/run-events.ts";
import { TIMES } from "../common/times.ts";
import { losesAssignment, MEMBER_APIS } from "../processes/process-traffic.ts";

/** The last sign that an instance was a member of a group. */
interface Membership {
  readonly process: string;
  readonly group: string;
  /** When the request arrived. */
  readonly seenMs: number;
  /** When the membership expires unless a heartbeat follows. Equals `seenMs` if the instance has left, was fenced or has exited. */
  readonly endMs: number;
}

/** The APIs of the requests with which a consumer joins its group or stays in it, unless `endsMembership`. */
export const MEMBERSHIP_APIS: ReadonlySet<string> = new Set([...MEMBER_APIS, "SyncGroup"]);
/** The default `group.consumer.session.timeout.ms`. With the consumer protocol (KIP-848), a member announces none. */
const DEFAULT_SESSION_MS = 45_000;

/**
 * Tracks which running instances are members of a consumer group. When an instance drops out, the others take over its
 * partitions and all input still arrives, so only the group requests reveal it.
 */
export class Memberships {
  /** The running instances, with the time of their start. */
  readonly #startsMs = new Map<string, number>();
  /** The session timeout in each instance's JoinGroup request. */
  readonly #sessionsMs = new Map<string, number>();
  /** The memberships by instance, and then by group. They are kept across a restart, because the instance must then rejoin. */
  readonly #all = new Map<string, Map<string, Membership>>();
  /** When the latest successful JoinGroup request of each group arrived. */
  readonly #joinsMs = new Map<string, number>();
  /** The number of instances in each group. */
  readonly #sizes = new Map<string, { readonly current: number; readonly max: number }>();

  /**
   * The instances that have yet to act on a change in their group: one that was evicted must join again, and the others must
   * learn that an instance has joined. Until then, the partitions do not have their lasting owners. Each value is the time at
   * which the run stops waiting for that instance.
   */
  readonly #unsettled = new Map<string, number>();
  /** When an instance last acted on such a change. */
  #settledMs = -Infinity;

  /** The time since which each partition has had its lasting owner. It is in the future while an instance has yet to act. */
  get settledMs(): number {
    return Math.max(this.#settledMs, ...this.#unsettled.values());
  }

  /** The groups of which a running instance is a member. */
  get groups(): string[] {
    return [...this.#sizes].flatMap(([group, { current }]) => (current > 0 ? group : []));
  }

  /**
   * The running instances that have dropped out of a group that is still active and is smaller than it once was. If the
   * group has its full size, a standby has replaced the instance. An instance that is still in any other group is no
   * dropout: it may have handed its work over on purpose, as a Connect worker does with a task.
   */
  get dropouts(): Membership[] {
    return [...this.#startsMs.keys()].flatMap((process) => {
      const own = [...(this.#all.get(process)?.values() ?? [])];
      const endMs = Math.max(...own.map((each) => this.#endOf(each)));
      const hasGoneOnWithout = ({ group }: Membership): boolean => {
        const { current, max } = must(this.#sizes.get(group), "each membership is counted");
        return current < max && this.#inGroup(group).some((other) => isMemberAfter(other, endMs));
      };
      return own.find(hasGoneOnWithout) ?? [];
    });
  }

  read(event: RunEvent): void {
    if (event.kind === "request") {
      this.#readRequest(event);
      if (isRejectedMember(event.request)) this.#await(event, event.request.groups, event.timeMs);
    } else if (event.kind === "eviction") this.#await(event, event.groups, event.timeMs);
    else if (event.kind === "process-start") this.#startsMs.set(event.process, event.timeMs);
    else if (event.kind === "process-exit") {
      this.#startsMs.delete(event.process);
      for (const each of this.#all.get(event.process)?.values() ?? [])
        this.#note({ ...each, endMs: each.seenMs });
    }
  }

  #readRequest({ process, request }: RequestEvent): void {
    const { api, errors, timestampMs: seenMs } = request;
    const isOut = endsMembership(request);
    if (!isOut && !(MEMBERSHIP_APIS.has(api) && errors?.length === 0)) return;
    // Ignore the requests of a process that has exited. The run may read them from a broker's request log only after the
    // exit.
    if (seenMs < (this.#startsMs.get(process) ?? Infinity)) return;
    if (api === "JoinGroup") this.#readJoin(process, request);
    const endMs = seenMs + (isOut ? 0 : (this.#sessionsMs.get(process) ?? DEFAULT_SESSION_MS));
    for (const group of request.groups) this.#note({ process, group, seenMs, endMs });
  }

  #await(
    { process }: Pick<Membership, "process">,
    groups: readonly string[],
    sinceMs: number,
  ): void {
    for (const group of this.#startsMs.has(process) ? groups : [])
      this.#unsettled.getOrInsert(keyOf({ process, group }), sinceMs + TIMES.retryMarginMs);
  }

  #readJoin(process: string, { groups, timestampMs, sender }: RequestEvent["request"]): void {
    this.#sessionsMs.set(process, sender.timeoutMs);
    for (const group of groups)
      this.#joinsMs.set(group, Math.max(timestampMs, this.#joinsMs.get(group) ?? 0));
  }

  /** Records a membership unless a newer one is known. The brokers' request logs are read in turn, so requests come out of order. */
  #note(membership: Membership): void {
    const { process, group, seenMs } = membership;
    const groups = this.#all.get(process) ?? new Map<string, Membership>();
    const previous = groups.get(group);
    if (seenMs < (previous?.seenMs ?? 0)) return;
    this.#noteChange(membership, previous);
    this.#all.set(process, groups.set(group, membership));
    const current = this.#inGroup(group).filter((each) => this.#endOf(each) > seenMs).length;
    this.#sizes.set(group, { current, max: Math.max(current, this.#sizes.get(group)?.max ?? 0) });
  }

  #noteChange(membership: Membership, previous: Membership | undefined): void {
    const { process, group, seenMs, endMs } = membership;
    if (this.#unsettled.delete(keyOf(membership))) this.#settledMs = seenMs;
    if (endMs <= seenMs || (previous !== undefined && this.#endOf(previous) > seenMs)) return;
    for (const other of this.#inGroup(group))
      if (other.process !== process && other.endMs > seenMs) this.#await(other, [group], seenMs);
  }

  #inGroup(group: string): Membership[] {
    return [...this.#all.values()].flatMap((groups) => groups.get(group) ?? []);
  }

  /**
   * Returns when a membership ends. In a rebalance, every member sends SyncGroup after the last JoinGroup. An instance that
   * has sent nothing since that JoinGroup is therefore out of the group, even if its session has not expired.
   */
  #endOf({ group, seenMs, endMs }: Membership): number {
    return seenMs < (this.#joinsMs.get(group) ?? 0) ? seenMs : endMs;
  }
}

/**
 * Whether a request shows that its sender is out of the group. In the classic protocol, that is LeaveGroup. In the consumer
 * protocol (KIP-848), it is a heartbeat with which the member leaves or is fenced.
 */
export function endsMembership(request: RequestEvent["request"]): boolean {
  const { api, sender } = request;
  if (!actsAs(request, "ConsumerGroupHeartbeat")) return api === "LeaveGroup";
  return sender.isLeaving === true || losesAssignment(request);
}

/** Whether a member that has not asked to leave learns that it is out of its group. */
function isRejectedMember({ api, errors, sender }: RequestEvent["request"]): boolean {
  return (
    errors?.includes("UNKNOWN_MEMBER_ID") === true && api !== "LeaveGroup" && !sender.isLeaving
  );
}

function keyOf({ process, group }: Pick<Membership, "process" | "group">): string {
  return JSON.stringify([process, group]);
}

function isMemberAfter({ seenMs, endMs }: Membership, timeMs: number): boolean {
  return timeMs < seenMs && seenMs < endMs;
}
