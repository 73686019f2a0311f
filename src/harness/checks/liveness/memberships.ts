import type { RequestEvent, RunEvent } from "../../timeline/run-events.ts";
import { getOrCreate } from "../evidence/collections.ts";
import { MEMBER_APIS } from "../traffic.ts";

/** The last sign that an instance was a member of a group. */
interface Membership {
  readonly process: string;
  readonly group: string;
  /** When the request arrived. */
  readonly seenMs: number;
  /** When it ends without a further heartbeat: after the session timeout, or at a LeaveGroup request. */
  readonly endMs: number;
}

/** The default `group.consumer.session.timeout.ms`. With the consumer protocol (KIP-848), a member announces none. */
const DEFAULT_SESSION_MS = 45_000;

/** Follows which running instances are in a group. Another instance takes over the work of one that is not, so no input shows it. */
export class Memberships {
  /** The running instances, with the time of their start. */
  readonly #startsMs = new Map<string, number>();
  /** The session timeout that each has announced. */
  readonly #sessionsMs = new Map<string, number>();
  /** By instance, and then by group. */
  readonly #all = new Map<string, Map<string, Membership>>();

  /**
   * The instances that have dropped out of a group in which another instance has gone on. One that is still in any other
   * group may have handed its work over on purpose, as a Connect worker does with a task.
   */
  get dropouts(): Membership[] {
    const all = [...this.#all.values()].map((groups) => [...groups.values()]);
    return all.flatMap((own) => {
      const endMs = Math.max(...own.map((each) => each.endMs));
      const hasGoneOn = ({ group }: Membership): boolean =>
        all.flat().some((other) => other.group === group && isMemberAfter(other, endMs));
      return own.find(hasGoneOn) ?? [];
    });
  }

  read(event: RunEvent): void {
    if (event.kind === "request") this.#readRequest(event);
    else if (event.kind === "process-start") this.#startsMs.set(event.process, event.timeMs);
    else if (event.kind === "process-exit")
      for (const map of [this.#startsMs, this.#all]) map.delete(event.process);
  }

  #readRequest({ process, request }: RequestEvent): void {
    const { api, errors, timestampMs: seenMs, sender } = request;
    const isLeaving = api === "LeaveGroup";
    if (!isLeaving && !(MEMBER_APIS.has(api) && errors?.length === 0)) return;
    // The request of a process may be read from a broker's log only after its exit.
    if (seenMs < (this.#startsMs.get(process) ?? Infinity)) return;
    if (api === "JoinGroup") this.#sessionsMs.set(process, sender.timeoutMs);
    const endMs = seenMs + (isLeaving ? 0 : (this.#sessionsMs.get(process) ?? DEFAULT_SESSION_MS));
    for (const group of request.groups) this.#note({ process, group, seenMs, endMs });
  }

  /** The logs of the nodes are read one after another, so a request may be older than the last one. */
  #note(membership: Membership): void {
    const { process, group, seenMs } = membership;
    const groups = getOrCreate(this.#all, process, () => new Map<string, Membership>());
    if (seenMs >= (groups.get(group)?.seenMs ?? 0)) groups.set(group, membership);
  }
}

function isMemberAfter({ seenMs, endMs }: Membership, timeMs: number): boolean {
  return timeMs < seenMs && seenMs < endMs;
}
