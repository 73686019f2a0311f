// Predicts two problems that would take too long to provoke: a poll that exceeds max.poll.interval.ms, and commits that
// have stopped.
import type { GroupLagEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { Library } from "../results/cause.ts";
import { EarlyCommits } from "./early-commits.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { TIMES } from "../common/times.ts";
import type { RunViews } from "./views.ts";
import type { CodedWarning } from "../results/warning.ts";

/** The default `max.poll.records`. */
export const FULL_POLL_RECORDS = 500;

/** The min backlog of a partition at which the output rate shows the application's speed, and not the feed's. */
const MIN_WAITING_COUNT = 50;

/**
 * The libraries that announce their max poll interval as the rebalance timeout. Kafka Streams does so too, but it polls
 * again in time by itself.
 */
const POLLING_LIBRARIES: ReadonlySet<Library> = new Set([
  "java",
  "connect",
  "librdkafka",
  "kafka-python",
] as const);

/** A partition whose offset stays for this many of the application's commit intervals has stopped committing. */
const MISSED_COMMIT_COUNT = 5;

/** A committed offset, and the value of `#workedMs` when it was first seen to be behind the output. */
interface PartitionCommit {
  readonly offset: number;
  readonly workedMs: number;
}

/** Measures how fast the application works through a backlog, and how long it works without a commit. */
export class ProcessingRate {
  readonly #evidence: Evidence;
  readonly #views: RunViews;
  readonly #commits: EarlyCommits;
  /** For each group, the member that has joined last. */
  readonly #members = new Map<string, { clientId: string; pollIntervalMs: number }>();
  /** The offset of the newest input of each partition. */
  readonly #endOffsets = new Map<number, number>();
  #lastArrivalMs = -Infinity;
  /** The arrivals since `startMs`. No fault was in force since then, and input was always waiting. */
  #backlog: { readonly startMs: number; count: number } | null = null;
  /** The min time per input over all backlogs. A slower one may have included a backoff or a rebalance. */
  #msPerInput = Infinity;
  /** The total time in which outputs kept arriving without a fault. */
  #workedMs = 0;
  /** For each group, the first measurement of its current offsets, and `#workedMs` at that time. */
  readonly #lastCommits = new Map<string, GroupLagEvent & { readonly workedMs: number }>();
  /** The max offset of an input that has arrived, by partition. */
  readonly #arrivedOffsets = new Map<number, number>();
  /** By group and partition of the input, the commits that are behind the output. */
  readonly #partitionCommits = new Map<string, Map<number, PartitionCommit>>();
  readonly #stalledGroups = new Set<string>();

  /** `views` must get each event first. */
  constructor(evidence: Evidence, views: RunViews) {
    this.#evidence = evidence;
    this.#views = views;
    this.#commits = new EarlyCommits(views.deliveries, views.traffic);
  }

  read(event: RunEvent): void {
    if (event.kind === "request") {
      // `EarlyCommits` is used here only for the commit interval, for which it needs only the requests.
      this.#commits.read(event);
      const { groups, clientId, sender } = event.request;
      const { pollIntervalMs } = sender;
      if (pollIntervalMs === undefined) return;
      for (const group of groups)
        this.#members.set(group, { clientId: clientId ?? "", pollIntervalMs });
    } else if (event.kind === "input" && event.offset !== undefined) {
      this.#endOffsets.set(event.partition, event.offset);
    } else if (event.kind === "sink-read") {
      this.#readArrivals(event.timeMs);
    } else if (event.kind === "group-lag") {
      this.#readLag(event);
      this.#readOffsets(event);
    } else if (event.kind === "process-start") {
      // A new process starts its commit timer from zero, so measure again.
      this.#lastCommits.clear();
      this.#partitionCommits.clear();
    }
  }

  warnings(): CodedWarning[] {
    const { traffic, deliveries } = this.#views;
    const pollMs = FULL_POLL_RECORDS * this.#msPerInput;
    const warnings: CodedWarning[] = [];
    for (const [group, { clientId, pollIntervalMs }] of this.#members) {
      const library = this.#evidence.clients.libraryOf(clientId);
      const readsInput = traffic.groups.get(group)?.topics.has(deliveries.source?.topic ?? "");
      const isSlow = Number.isFinite(pollMs) && pollMs > pollIntervalMs;
      if (isSlow && readsInput === true && POLLING_LIBRARIES.has(library))
        warnings.push({ code: "slow-poll", group, pollMs, pollIntervalMs });
      const partitions = this.#stalledPartitionsOf(group);
      // Kafka Connect is exempt: it commits only once a minute, which would look like a stall.
      if ((this.#stalledGroups.has(group) || partitions.length > 0) && library !== "connect")
        warnings.push({ code: "commits-stalled", group, partitions });
    }
    return warnings;
  }

  #readArrivals(timeMs: number): void {
    const { justArrived, partitions, offsets } = this.#views.deliveries;
    if (justArrived.length === 0) return;
    for (const input of justArrived) {
      const partition = partitions[input] ?? -1;
      const offset = offsets[input] ?? -1;
      this.#arrivedOffsets.set(
        partition,
        Math.max(offset, this.#arrivedOffsets.get(partition) ?? -1),
      );
    }
    const gapMs = timeMs - this.#lastArrivalMs;
    const hadFault = this.#evidence.source.faults.some(
      ({ startMs, endMs }) => startMs <= timeMs && this.#lastArrivalMs <= (endMs ?? Infinity),
    );
    this.#lastArrivalMs = timeMs;
    if (!hadFault && gapMs <= TIMES.maxOutputGapMs) this.#workedMs += gapMs;
    if (!this.#hasBacklogBehind(justArrived)) {
      this.#backlog = null;
    } else if (hadFault || this.#backlog === null) {
      this.#backlog = { startMs: timeMs, count: 0 };
    } else {
      this.#backlog.count += justArrived.length;
      const { startMs, count } = this.#backlog;
      if (timeMs - startMs >= TIMES.minSpeedSampleMs)
        this.#msPerInput = Math.min(this.#msPerInput, (timeMs - startMs) / count);
    }
  }

  /** Whether a backlog waits behind these inputs on one of their partitions. */
  #hasBacklogBehind(inputs: readonly number[]): boolean {
    const { partitions, offsets } = this.#views.deliveries;
    const newest = new Map(
      inputs.toSorted((a, b) => a - b).map((input) => [partitions[input] ?? -1, offsets[input]]),
    );
    return [...newest].some(
      ([partition, offset = Infinity]) =>
        (this.#endOffsets.get(partition) ?? 0) - offset >= MIN_WAITING_COUNT,
    );
  }

  /** Notes a group whose commits have stopped while output continues. Its lag must grow, or the output is another group's. */
  #readLag(lag: GroupLagEvent): void {
    const last = this.#lastCommits.get(lag.group);
    if (last?.committed !== lag.committed)
      this.#lastCommits.set(lag.group, { ...lag, workedMs: this.#workedMs });
    else if (lag.pending > last.pending && this.#workedMs - last.workedMs >= TIMES.commitStallMs)
      this.#stalledGroups.add(lag.group);
  }

  #readOffsets({ group, offsets }: GroupLagEvent): void {
    const commits = this.#partitionCommits.getOrInsertComputed(
      group,
      () => new Map<number, PartitionCommit>(),
    );
    if (offsets.length === 0) commits.clear();
    for (const { topic, partition, offset } of offsets) {
      if (topic !== this.#views.deliveries.source?.topic) continue;
      const isBehind = offset < (this.#arrivedOffsets.get(partition) ?? -1);
      if (!isBehind) commits.delete(partition);
      else if (commits.get(partition)?.offset !== offset)
        commits.set(partition, { offset, workedMs: this.#workedMs });
    }
  }

  /** Returns the partitions whose commits have stopped for good, although those of the others may go on. */
  #stalledPartitionsOf(group: string): string[] {
    const { commitIntervalMs } = this.#commits;
    if (commitIntervalMs === 0) return [];
    const limitMs = Math.max(TIMES.retryMarginMs, MISSED_COMMIT_COUNT * commitIntervalMs);
    return [...(this.#partitionCommits.get(group) ?? [])]
      .filter(([, { workedMs }]) => this.#workedMs - workedMs >= limitMs)
      .sort(([a], [b]) => a - b)
      .map(([partition]) => `${this.#views.deliveries.source?.topic}-${partition}`);
  }
}
