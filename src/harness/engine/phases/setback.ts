import type { Stall } from "../../timeline/observations.ts";
import type { Doubt } from "../../checks/types.ts";
import { formatSeconds } from "../../report/text.ts";
import type { HeldRequest } from "../../faults/target.ts";
import { inputTopicOf } from "../../application/delivery/spec.ts";
import type { RunOptions } from "../options.ts";
import type { StuckWork } from "./client-failover.ts";
import type { GroupLag, LiveState } from "./monitor.ts";
import { type ApplicationProgress, hasFailedWrite, type Mark } from "./progress.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../../checks/traffic.ts";

/** A consumer that has sent no Fetch for this long has stopped. Long polls take well under this time. */
const SILENT_CONSUMER_MS = 20_000;

/** Why the application has not recovered. Both lists may be empty if only some ids are missing. */
export interface Setback {
  readonly stalls: readonly Stall[];
  readonly doubts: readonly Doubt[];
  /** Whether a sink could not be read. The wait has then not shown that the pending ids will never arrive. */
  readonly isSinkUnreadable?: boolean;
  /** Whether the application has waited for a node that is back by now. */
  readonly hasNodeReturned?: boolean;
  /** Whether some ids have not arrived within the whole recovery timeout, although the application works. */
  readonly hasOverdueIds?: boolean;
}

/** A wait for the application that has run out of time. */
interface ExpiredWait {
  /** The start of the wait. */
  readonly mark: Mark;
  /** The end of the last fault. */
  readonly healed: Mark;
  readonly lastProgressMs: number;
  /** The recovery timeout. */
  readonly timeoutMs: number;
  /** Whether the input has stopped. */
  readonly isDraining: boolean;
}

interface PendingWork extends Pick<Stall, "pending" | "count" | "topic" | "group"> {
  readonly process: ProcessTraffic | undefined;
}

/** Explains a lack of progress: as a stall if work is known to be pending, and otherwise as a doubt. */
export class SetbackExplainer {
  readonly #state: LiveState;
  readonly #progress: ApplicationProgress;
  readonly #feed: RunOptions["feed"];

  constructor(state: LiveState, progress: ApplicationProgress, feed: RunOptions["feed"]) {
    this.#state = state;
    this.#progress = progress;
    this.#feed = feed;
  }

  /** Explains a wait that ran out of time. */
  ofWait({ mark, healed, lastProgressMs, timeoutMs, isDraining }: ExpiredWait): Setback {
    const { sinkError } = this.#state.delivery;
    if (sinkError !== null)
      return {
        stalls: [],
        doubts: [{ reason: sinkError, remedy: "Check --expect." }],
        isSinkUnreadable: true,
      };
    const pendingInputs = this.#pendingInputs(mark, healed);
    const work =
      pendingInputs.length > 0
        ? pendingInputs
        : [...this.#pendingWrites(healed), ...this.#pendingRecords(mark, timeoutMs)];
    if (work.length > 0)
      return {
        stalls: work.map((each) => stallOf(each, { lastProgressMs, endMs: this.#state.nowMs })),
        doubts: [],
      };
    const waited = `for ${formatSeconds(this.#state.nowMs - lastProgressMs)} on a healthy cluster`;
    return { stalls: [], doubts: this.#doubtsOf(healed, waited, isDraining) };
  }

  /** Explains why no request like `held` has reached its node's successor. Returns null if none was to be expected. */
  ofFailover(held: HeldRequest, stuck: StuckWork, lastProgressMs: number): Setback | null {
    const stalls = this.#stuckWork(held, stuck).map((work) => ({
      ...stallOf(work, { lastProgressMs, endMs: this.#state.nowMs }),
      downNode: held.leader,
    }));
    if (stalls.length > 0) return { stalls, doubts: [], hasNodeReturned: true };
    if (this.#progress.hasSink || !held.isAcksAll) return null;
    const reason = `No write to ${held.topic}-${held.partition} reached its new leader while node ${held.leader} was down. It is not known whether the application had more to write.`;
    const remedy = "Describe it with --feed and --expect.";
    return { stalls, doubts: [{ reason, remedy }], hasNodeReturned: true };
  }

  #doubtsOf(healed: Mark, waited: string, isDraining: boolean): Doubt[] {
    const { accepted, arrived, feedError } = this.#state.delivery;
    const [silent] = this.#progress.isFed ? [] : this.#progress.silentWriters(healed);
    if (silent !== undefined) {
      const reason = `${nameOf(silent)} stopped writing at a fault, and wrote nothing ${waited}. It is not known whether it had more to write.`;
      return [
        {
          reason,
          remedy:
            "Describe its input with --feed, or raise --recovery-timeout if it writes less often.",
        },
      ];
    }
    // The sink is incomplete, which the audit reports, or a group is only slow to commit.
    if (this.#progress.hasSink && isDraining) return [];
    if (this.#progress.isFed && arrived === accepted) {
      const reason = `The application accepted no input ${waited}${feedError === null ? "" : `: ${feedError}`}.`;
      return [
        {
          reason,
          remedy: "See its output. If it takes longer to recover, raise --recovery-timeout.",
        },
      ];
    }
    const remedy = `${this.#progress.hasSink ? "If it takes longer to recover," : "Describe it with --feed and --expect, or"} raise --recovery-timeout.`;
    return [{ reason: `The application made no visible progress ${waited}.`, remedy }];
  }

  #stuckWork(held: HeldRequest, { inputCount, groups }: StuckWork): PendingWork[] {
    const { traffic, lags, delivery } = this.#state;
    if (this.#progress.hasSink && delivery.sinkError === null && inputCount > 0) {
      const [process, topic] = [this.#mostSilent(), inputTopicOf(this.#feed)];
      return [{ process, pending: "inputs", count: inputCount, topic, group: null }];
    }
    return groups.flatMap((group) => {
      const { processes = [], topics = new Set<string>() } = traffic.groups.get(group) ?? {};
      if (!held.groups.includes(group) && !topics.has(held.topic)) return [];
      const [[process], [topic = null]] = [processes, topics];
      return { process, pending: "records", count: lags.get(group)?.pending ?? 0, topic, group };
    });
  }

  #pendingInputs(mark: Mark, healed: Mark): PendingWork[] {
    const { accepted, arrived } = this.#state.delivery;
    const [group = null, lag] = this.#progress.groupsWithBacklog(mark)[0] ?? [];
    if (!this.#progress.hasSink || arrived === accepted || !this.#isBehind(healed, lag)) return [];
    const topic = inputTopicOf(this.#feed);
    return [
      { process: this.#mostSilent(), pending: "inputs", count: accepted - arrived, topic, group },
    ];
  }

  /** The steady writers whose last write failed, and was neither retried nor followed by another. */
  #pendingWrites(healed: Mark): PendingWork[] {
    return (this.#progress.isFed ? [] : this.#progress.silentWriters(healed))
      .filter((process) => hasFailedWrite(process) && process.writes.isSteady)
      .map((process) => ({
        process,
        pending: "write",
        count: 1,
        topic: process.lastWrite?.topics[0]?.topic ?? null,
        group: null,
      }));
  }

  /** Whether the ids that have not arrived are still waiting for the application, rather than dropped by it. */
  #isBehind(healed: Mark, lag: GroupLag | undefined): boolean {
    if (inputTopicOf(this.#feed) !== null && this.#state.lags.size > 0) return lag !== undefined;
    const { accepted, lastArrivedIndex } = this.#state.delivery;
    return accepted > healed.delivery.accepted && lastArrivedIndex < healed.delivery.accepted;
  }

  /** The groups with records to read, of which no member fetches any more. With a sink, the ids show that. */
  #pendingRecords(mark: Mark, timeoutMs: number): PendingWork[] {
    const silentSinceMs = this.#state.nowMs - Math.min(SILENT_CONSUMER_MS, timeoutMs);
    return (this.#progress.hasSink ? [] : this.#progress.groupsWithBacklog(mark)).flatMap(
      ([group, { pending: count }]) => {
        const { processes = [], topics = [] } = this.#state.traffic.groups.get(group) ?? {};
        const [[process], [topic = null]] = [processes, topics];
        const hasStopped = [...processes].every(({ fetches }) => fetches.lastMs < silentSinceMs);
        return hasStopped ? { process, pending: "records", count, topic, group } : [];
      },
    );
  }

  /** The process whose last Fetch or successful write is the oldest. */
  #mostSilent(): ProcessTraffic | undefined {
    const lastMs = ({ writes, fetches }: ProcessTraffic): number =>
      Math.max(writes.lastMs, fetches.lastMs);
    return [...this.#state.traffic.processes.values()]
      .filter((process) => process.name !== UNKNOWN_PROCESS && lastMs(process) > 0)
      .sort((a, b) => lastMs(a) - lastMs(b))[0];
  }
}

function nameOf({ name }: ProcessTraffic): string {
  return name === "application" ? "The application" : `Process ${name}`;
}

function stallOf(
  { process, ...work }: PendingWork,
  times: Pick<Stall, "lastProgressMs" | "endMs">,
): Stall {
  const request = work.pending === "write" ? process?.lastWrite : process?.lastRequest;
  return {
    process: process?.name ?? UNKNOWN_PROCESS,
    lastRequest: request
      ? {
          api: request.api,
          clientId: request.clientId ?? "",
          timeMs: request.timestampMs,
          errors: request.errors,
        }
      : null,
    ...times,
    ...work,
  };
}
