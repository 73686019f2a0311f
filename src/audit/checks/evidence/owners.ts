import type { AssignmentEvent, SubscriptionEvent } from "../../../intercept/ledger/events.ts";
import type { LogIndex, LogIndexes } from "./log-index.ts";

/** A group member that has been assigned a partition. */
export interface Owner extends Pick<AssignmentEvent, "timeMs" | "group" | "memberId" | "clientId"> {
  /** Whether the member's subscription is known, and lacks the partition's topic. */
  readonly isUnsubscribed: boolean;
}

/** The assignment history of each partition: the member, its group and the time. */
export class Owners {
  readonly #logs: LogIndexes;
  readonly #byLog = new Map<LogIndex | undefined, Owner[]>();
  /** The topics of each member id. */
  readonly #subscriptions = new Map<string, readonly string[]>();

  constructor(logs: LogIndexes) {
    this.#logs = logs;
  }

  readSubscription({ memberId, topics }: SubscriptionEvent): void {
    this.#subscriptions.set(memberId, topics);
  }

  readAssignment({ partitions, timeMs, group, memberId, clientId }: AssignmentEvent): void {
    for (const partition of partitions) {
      const isUnsubscribed = this.#subscriptions.get(memberId)?.includes(partition.topic) === false;
      this.#byLog
        .getOrInsertComputed(this.#logs.of(partition), () => [])
        .push({ timeMs, group, memberId, clientId, isUnsubscribed });
    }
  }

  /** Returns when a partition was assigned to a member, apart from the first time. */
  rebalancesMsOf(log: LogIndex): number[] {
    return (this.#byLog.get(log) ?? []).slice(1).map(({ timeMs }) => timeMs);
  }

  /** Returns the member of a group that was last assigned a partition by `timeMs`. */
  at(log: LogIndex, group: string | null, timeMs: number): Owner | undefined {
    return this.#byLog.get(log)?.findLast((each) => each.group === group && each.timeMs <= timeMs);
  }
}
