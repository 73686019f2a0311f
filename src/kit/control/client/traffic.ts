import { setMaxListeners } from "node:events";
import { areTimersFake, delay, nextPoll, SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import type { TopicGroup } from "../../../client/groups.ts";
import { newId } from "../../../client/record-ids.ts";
import type { Position } from "../../../client/topic-read.ts";
import type { PartitionState, WriteDiagnosis } from "../../../client/topic-problems.ts";
import { Deadline, Pending, sleep } from "../../../client/wait.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import type { FaultInfo, WaitOptions } from "../api/types.ts";
import { checkCount, checkOptionNames, checkTopicName, checkWaitOptions } from "./arguments.ts";
import { compare, type Comparison, type Sends, tallyOf } from "./comparison.ts";
import { ConsumerWatch } from "./consumer-watch.ts";
import type { Fault } from "./fault.ts";
import type { IdTally } from "./id-tally.ts";
import { SINK_TIMEOUT_MS, waitForSink } from "./sink-wait.ts";
import { functionSink, type ReadIds, type Sink, type SinkFunction, topicSink } from "./sinks.ts";

/**
 * Writes a record that contains `id`, the 36 characters of a UUID. That text may be anywhere in the key, the value or a
 * header, such as in a string field of JSON, Avro or Protobuf. It must not be hashed, encoded or converted to 16 bytes.
 * Resolves when the client reports success, and rejects when it gives up.
 */
export type SendFunction = (id: string) => PromiseLike<unknown>;

/** The options of {@link Cluster.keepSending}. */
export interface TrafficOptions {
  /** The max number of sends in flight. Default: 1. */
  readonly concurrency?: number | undefined;
  /** The max number of sends that begin in a second. Default: 200. */
  readonly ratePerSecond?: number | undefined;
  /**
   * The number of records in which a send puts its id, or a function that returns that number for an id. These records must
   * differ in their key, value or headers, because equal ones count as copies of one record. A retry must write an equal
   * record, or it counts as another one, and can hide a loss. The function may also get the id of a failed send.
   *
   * Without this option, a send writes one record, and {@link Traffic.stop} rejects if the topic has an id in records that differ.
   * With a consumer's `sink`, it is the number of rows there, and further rows are duplicates even if they differ.
   */
  readonly recordsPerSend?: number | ((id: string) => number) | undefined;
  /**
   * Where the ids must arrive in the end: the name of a topic, or a function that returns the rows of a consumer's store.
   * {@link Traffic.stop} then waits for them there. Name the traffic's own topic for a service that responds before it writes.
   */
  readonly sink?: string | SinkFunction | undefined;
}

/** The results of the client's sends, compared with the topic's records, or with the sink's. The lists hold the sends' ids. */
export interface TrafficResult {
  /** The ids whose send resolved, in that order. */
  readonly acknowledged: readonly string[];
  /** The ids whose send rejected. The topic may have them all the same. */
  readonly failed: readonly { readonly id: string; readonly error: unknown }[];
  /** The acknowledged ids that no record has, or fewer different records than `recordsPerSend`. */
  readonly lost: readonly string[];
  /** The ids, acknowledged or failed, that two equal records have, or more records than `recordsPerSend`. */
  readonly duplicated: readonly string[];
}

/**
 * The calls that a traffic makes to its cluster.
 * @internal
 */
export interface TrafficCluster {
  /** Aborts when the cluster closes. */
  readonly closed: AbortSignal;
  /** The request faults and disk faults that the test has injected, oldest first. The list grows. */
  readonly faults: readonly Pick<Fault, "info">[];
  readonly readIds: ReadIds;
  readonly readGroups: (topic: string) => Promise<readonly TopicGroup[]>;
  /** Absent if the brokers keep no ledger that can be read. */
  readonly audit?: (topics: readonly string[]) => Promise<AuditReport>;
  /** Returns the topic's partitions in order, none if it is unknown, or null if no broker can tell. It waits for no election. */
  readonly partitionsOf: (topic: string) => Promise<readonly PartitionState[] | null>;
  /** Describes the writes to a topic during a wait that has failed. `start` is from before the first send. */
  readonly diagnose: (
    topic: string,
    wait: { readonly durationMs: number; readonly start: readonly PartitionState[] },
  ) => Promise<WriteDiagnosis>;
}

/**
 * What `toHaveNoDataLoss` needs to judge a traffic, and to say why it fails.
 * @internal
 */
export interface TrafficEvidence extends TrafficResult {
  readonly topic: string;
  /** When the traffic began, in ms since the epoch. */
  readonly startMs: number;
  /** Null unless consumers write the sink. */
  readonly consumers: {
    readonly sinkName: string;
    readonly sinkTopic: string | null;
    readonly groups: readonly string[];
    /** Whether a send may have several records or rows, of which only some are missing. */
    readonly hasParts: boolean;
    readonly readTopic: () => Promise<IdTally>;
  } | null;
  /** Null if there is none, or it has failed. */
  readonly audit: AuditReport | null;
}

type Outcome = "in flight" | "acknowledged" | "failed";

/** Ends a chain of causes that has a cycle. */
const MAX_CAUSE_DEPTH = 5;
/** The pause between look-ups of the topic, while the end offset of one of its partitions is unknown. */
const LOOK_UP_INTERVAL_MS = 50;
const GROUPS_INTERVAL_MS = 500;

const clock = new SystemClock();

/**
 * A stream of sends with unique ids, from {@link Cluster.keepSending}. It is Jepsen's set test: add elements
 * during the faults, read once at the end, and look for each acknowledged element.
 *
 * @group Classes
 */
export class Traffic {
  readonly #cluster: TrafficCluster;
  readonly #topic: string;
  readonly #sendFunction: SendFunction;
  readonly #sinkOption: TrafficOptions["sink"];
  readonly #sink: Sink;
  /** Null unless consumers write the sink. */
  readonly #watch: ConsumerWatch | null;
  readonly #startMs = Date.now();
  readonly #sends: Sends;
  /** The number of the cluster's faults that were injected before this traffic. */
  readonly #earlierFaultCount: number;
  /** The faults that were injected during this traffic. Null until it stops. */
  #faults: TrafficCluster["faults"] | null = null;
  /** The outcome of each send, in the order in which the sends began. */
  readonly #outcomes: Outcome[] = [];
  /** The index of each id in `#outcomes`. */
  readonly #indexes = new Map<string, number>();
  readonly #acknowledged: string[] = [];
  readonly #failed: TrafficResult["failed"][number][] = [];
  /** The topic's partitions before the first send. A value that was unknown then is the first that has been read since. */
  #start: readonly PartitionState[] | null = null;
  #lastAckMs = -Infinity;
  /** Whether the topic has been seen. If it is unknown later, it has been lost, and its name is not misspelled. */
  #hasSeenTopic = false;
  /** Resumes `#run` while it is at the max concurrency. */
  #onSettled: (() => void) | null = null;
  #isStopped = false;
  /** Whether the groups are still polled. That lasts until the first `stop` ends, because a consumer may join during it. */
  #isWatching = true;
  #hasWarned = false;
  /** Set if the send function cannot tell success from failure, or if fake timers have stopped the sends. */
  #misuse: ClusterError | null = null;

  /** @internal */
  constructor(cluster: TrafficCluster, topic: string, send: SendFunction, options: TrafficOptions) {
    checkTopicName("keepSending", topic);
    if (typeof send !== "function") {
      const message =
        "keepSending: expected a function that sends one record, after the topic's name";
      throw new ClusterError("INVALID_ARGUMENT", message);
    }
    checkOptionNames("keepSending", options, [
      "concurrency",
      "ratePerSecond",
      "recordsPerSend",
      "sink",
    ]);
    const { concurrency = 1, ratePerSecond = 200, recordsPerSend, sink = topic } = options;
    checkCount("keepSending: concurrency", concurrency, 1);
    checkCount("keepSending: ratePerSecond", ratePerSecond, 1);
    if (recordsPerSend !== undefined && typeof recordsPerSend !== "function")
      checkCount("keepSending: recordsPerSend", recordsPerSend, 1);
    if (typeof sink !== "function")
      checkTopicName("keepSending: sink, unless it is a function", sink);
    this.#throwIfMisused();
    this.#cluster = cluster;
    this.#earlierFaultCount = cluster.faults.length;
    this.#topic = topic;
    this.#sendFunction = send;
    this.#sinkOption = options.sink;
    this.#sink = this.#sinkOf(sink);
    this.#watch = sink === topic ? null : new ConsumerWatch(topic, () => cluster.readGroups(topic));
    this.#sends = {
      indexes: this.#indexes,
      acknowledged: this.#acknowledged,
      // A consumer's rows often differ only in a serial key or a time.
      recordsPerSend: recordsPerSend ?? (sink === topic ? undefined : 1),
    };
    // Each traffic listens to the signal while it waits.
    setMaxListeners(0, cluster.closed);
    void this.#watchConsumers();
    void this.#run(concurrency, 1000 / ratePerSecond);
  }

  /**
   * Resolves when `count` sends in a row are acknowledged. Only sends that begin after this call count, and one that fails
   * or hangs restarts the count. So after a fault, it shows that writes work again.
   *
   * With several partitions, wait for 50 or more, or the sends may all miss a partition that is still down. Remove a fault
   * that fails sends at random before you wait.
   *
   * Rejects with `TIMEOUT`, the last send error, and what the cluster knows about the topic.
   */
  async waitForAcks(count: number, options: WaitOptions = {}): Promise<void> {
    await this.#waitFor("waitForAcks", count, options);
    // The first send may have created the topic.
    if (!this.#hasSeenTopic) await this.#lookUpTopic();
  }

  /** Resolves when `count` sends that begin after this call have failed. Rejects with `TIMEOUT`. */
  waitForFailures(count: number, options: WaitOptions = {}): Promise<void> {
    return this.#waitFor("waitForFailures", count, options);
  }

  /**
   * Stops sending, waits for the sends in flight, and compares their results with the topic's committed records, which it
   * waits for as {@link Cluster.readTopic} does. Each wait gets `timeoutMs`. Another call compares again, for example after a
   * further fault. A topic that has existed and is gone, as after the loss of all disks, has lost every id.
   *
   * With {@link TrafficOptions.sink}, it waits for the ids to arrive there, by default for up to 90 seconds, and then for the
   * last commits of the topic's consumer groups. It rejects with `TIMEOUT` and their lag if they stall, and with
   * `INVALID_STATE` if the sink's function throws.
   *
   * Rejects with `TIMEOUT` if a send does not settle, and with `INVALID_STATE` if none was acknowledged.
   * Rejects with `INVALID_STATE` if the test has injected request faults or disk faults during the traffic, and none has hit.
   * Rejects with `INVALID_ARGUMENT` if the ids cannot be seen: the topic has none of them, but has new records without any id.
   * It also does so if the topic has an id in records that differ, unless the traffic has {@link TrafficOptions.recordsPerSend}.
   */
  stop(options: WaitOptions = {}): Promise<TrafficResult> {
    return this.#stop(options, true);
  }

  /**
   * Like `stop`, for `toHaveNoDataLoss`.
   * @internal
   */
  async stopWithEvidence(
    options: WaitOptions,
    checksDuplicates: boolean,
  ): Promise<TrafficEvidence> {
    const result = await this.#stop(options, checksDuplicates);
    const topic = this.#topic;
    const sinkTopic = typeof this.#sinkOption === "string" ? this.#sinkOption : null;
    const consumers = this.#watch && {
      sinkName: this.#sink.name,
      sinkTopic,
      groups: this.#watch.groups,
      hasParts: this.#sends.recordsPerSend !== 1,
      readTopic: () => this.#readTopic(options),
    };
    // The audit only explains the result.
    const audit = this.#cluster
      .audit?.([...new Set([topic, sinkTopic ?? topic])])
      .catch(() => null);
    return { ...result, topic, startMs: this.#startMs, consumers, audit: (await audit) ?? null };
  }

  #stop(options: WaitOptions, checksDuplicates: boolean): Promise<TrafficResult> {
    return this.#stopAndCompare(options, checksDuplicates).finally(
      () => (this.#isWatching = false),
    );
  }

  async #stopAndCompare(options: WaitOptions, checksDuplicates: boolean): Promise<TrafficResult> {
    this.#isStopped = true;
    const faults = (this.#faults ??= this.#cluster.faults.slice(this.#earlierFaultCount));
    const topic = this.#topic;
    await this.#deadlineOf("stop", options).until(`the last sends to topic ${topic}`, () => {
      this.#throwIfMisused();
      return this.#countInFlight() === 0 ? null : new Pending(this.#describe());
    });
    if (this.#acknowledged.length === 0) {
      const problem = `No send to topic ${topic} was acknowledged, so there is nothing to compare.`;
      const message = `${problem} Call waitForAcks() before stop(). ${this.#describe()}`;
      throw new ClusterError("INVALID_STATE", message);
    }
    checkAnyHit(await Promise.all(faults.map((fault) => fault.info())));
    const comparison = await this.#compare(options, checksDuplicates);
    return { acknowledged: [...this.#acknowledged], failed: [...this.#failed], ...comparison };
  }

  async #watchConsumers(): Promise<void> {
    while (this.#watch !== null && this.#isWatching && !this.#cluster.closed.aborted) {
      // `stop` reads the groups again, and reports the errors.
      await this.#watch.update().catch(ignore);
      await sleep(GROUPS_INTERVAL_MS, this.#cluster.closed);
    }
  }

  /** Begins the sends. It never rejects. */
  async #run(concurrency: number, intervalMs: number): Promise<void> {
    await this.#readStart();
    let nextSendMs = 0;
    for (;;) {
      this.#checkTimers();
      const waitMs = Math.max(0, nextSendMs - clock.nowMs());
      nextSendMs = clock.nowMs() + waitMs + intervalMs;
      // Always yield to the event loop, or a send that fails at once would starve it. A timer takes at least 1 ms.
      await (waitMs < 1 ? nextPoll(clock) : delay(clock, waitMs));
      if (this.#hasEnded()) return;
      void this.#send();
      if (this.#countInFlight() === concurrency)
        await new Promise<void>((resolve) => (this.#onSettled = resolve));
    }
  }

  #checkTimers(): void {
    if (!areTimersFake()) return;
    this.#misuse ??= new ClusterError(
      "INVALID_STATE",
      "keepSending: the traffic needs real timers, but fake timers are on. Call vi.useRealTimers(), " +
        "jest.useRealTimers() or mock.timers.reset() before keepSending(), and keep real timers until stop() has resolved.",
    );
  }

  #throwIfMisused(): void {
    this.#checkTimers();
    if (this.#misuse !== null) throw this.#misuse;
  }

  #hasEnded(): boolean {
    return this.#isStopped || this.#misuse !== null || this.#cluster.closed.aborted;
  }

  /** Reads `#start`. While an end offset is unknown, it tries again in the background, so that the sends need not wait. */
  async #readStart(): Promise<void> {
    const partitions = await this.#lookUpTopic();
    this.#start =
      partitions?.map(({ leader, logEndOffset }, index) => ({
        leader: this.#start?.[index]?.leader ?? leader,
        logEndOffset: this.#start?.[index]?.logEndOffset ?? logEndOffset,
      })) ?? this.#start;
    if (this.#start?.every(({ logEndOffset }) => logEndOffset !== null) === true) return;
    clock.after(LOOK_UP_INTERVAL_MS, () => {
      if (!this.#hasEnded()) void this.#readStart();
    });
  }

  /** Like `partitionsOf`, but never rejects: the waits report the errors. */
  async #lookUpTopic(): Promise<readonly PartitionState[] | null> {
    const partitions = await this.#cluster.partitionsOf(this.#topic).catch(() => null);
    this.#hasSeenTopic ||= partitions !== null && partitions.length > 0;
    return partitions;
  }

  async #send(): Promise<void> {
    const id = newId();
    const index = this.#outcomes.push("in flight") - 1;
    this.#indexes.set(id, index);
    try {
      const result = this.#sendFunction(id) as Partial<PromiseLike<unknown>> | undefined;
      if (typeof result?.then === "function") {
        await (result as PromiseLike<unknown>);
        this.#outcomes[index] = "acknowledged";
        this.#acknowledged.push(id);
        this.#lastAckMs = clock.nowMs();
      } else {
        this.#misuse = new ClusterError(
          "INVALID_ARGUMENT",
          "keepSending: the send function returned no promise. Return one that settles with the client's " +
            "result, as in (id) => producer.send({ topic, messages: [{ key: id, value: id }] }).",
        );
      }
    } catch (error) {
      this.#outcomes[index] = "failed";
      this.#failed.push({ id, error });
    }
    this.#onSettled?.();
  }

  #countInFlight(): number {
    return this.#outcomes.length - this.#acknowledged.length - this.#failed.length;
  }

  async #waitFor(
    method: "waitForAcks" | "waitForFailures",
    count: number,
    options: WaitOptions,
  ): Promise<void> {
    checkCount(`${method}: count`, count, 1);
    const earlierCount = this.#outcomes.length;
    const outcome = method === "waitForAcks" ? "acknowledged" : "failed";
    const goal = `${count} more ${outcome} ${count === 1 ? "send" : "sends"} to topic ${this.#topic}`;
    await this.#deadlineOf(method, options).until(goal, () => {
      this.#throwIfMisused();
      const later = this.#outcomes.slice(earlierCount);
      const total = later.filter((each) => each === outcome).length;
      const counted = outcome === "acknowledged" ? maxAcksInARow(later) : total;
      if (counted >= count) return null;
      if (this.#isStopped)
        throw new ClusterError("INVALID_STATE", `${method}: the traffic has been stopped`);
      const restarts = `, but at most ${counted} in a row: each send that fails or hangs restarts the count`;
      const progress = `There were ${total} during the wait${counted < total ? restarts : ""}.`;
      return new Pending(`${progress} ${this.#describe()}`);
    });
  }

  #deadlineOf(method: string, options: WaitOptions): Deadline {
    checkWaitOptions(method, options);
    const startMs = clock.nowMs();
    const context = {
      diagnose: () => this.#diagnose(clock.nowMs() - startMs),
      isChanging: () => true,
    };
    return new Deadline(this.#cluster.closed, options.timeoutMs, context);
  }

  /** Returns what the cluster knows about a wait that has failed after `waitedMs`. */
  async #diagnose(waitedMs: number): Promise<readonly string[]> {
    // A leader may have changed long ago, or its partition may be idle. A client that still gets acknowledgements is not stuck.
    const isStalled = clock.nowMs() - this.#lastAckMs >= waitedMs / 2;
    const wait = { durationMs: Math.ceil(waitedMs), start: this.#start ?? [] };
    const { sentences, oldLeaders } = await this.#cluster.diagnose(this.#topic, wait);
    if (!isStalled || oldLeaders.length === 0) return sentences;
    return [
      ...sentences,
      `The client is probably stuck on the old leader, node ${[...new Set(oldLeaders)].join(" or ")}: ` +
        'see "Any fault of the leader" in docs/testing/clusters.md.',
    ];
  }

  #sinkOf(sink: string | SinkFunction): Sink {
    if (typeof sink === "function") return functionSink(sink, this.#cluster.closed);
    if (sink !== this.#topic) return topicSink(this.#cluster.readIds, sink);
    return topicSink((...args) => this.#readOwnIds(...args), sink);
  }

  /** Reads a page of the traffic's own topic. A topic that has been seen, and is unknown now, is empty. */
  async #readOwnIds(...args: Parameters<ReadIds>): ReturnType<ReadIds> {
    try {
      const page = await this.#cluster.readIds(...args);
      this.#hasSeenTopic = true;
      return page;
    } catch (error) {
      const isUnknown = error instanceof ClusterError && error.code === "NOT_FOUND";
      if (isUnknown && this.#hasSeenTopic) return { records: [], next: null };
      throw error;
    }
  }

  async #readTopic(options: WaitOptions): Promise<IdTally> {
    return (await tallyOf(this.#sinkOf(this.#topic), this.#sends, options)).tally;
  }

  async #compare(options: WaitOptions, checksDuplicates: boolean): Promise<Comparison> {
    const watch = this.#watch;
    const isNew = (position: Position): boolean => watch !== null || this.#isNew(position);
    if (this.#sinkOption === undefined) {
      const comparison = await compare(this.#sink, this.#sends, options, isNew);
      this.#warnIfLastIsLost(comparison);
      return comparison;
    }
    const { timeoutMs = SINK_TIMEOUT_MS } = options;
    return waitForSink({
      sinkName: this.#sink.name,
      acknowledgedCount: this.#acknowledged.length,
      compare: (isFinal) =>
        compare(this.#sink, this.#sends, { timeoutMs }, (position) => isFinal && isNew(position)),
      readProgress: watch && (async () => watch.progressIn(await this.#readTopic({ timeoutMs }))),
      checksDuplicates,
      timeoutMs,
      closed: this.#cluster.closed,
    });
  }

  /** This is no error, because a power loss can really take the end of a log, or all of it. */
  #warnIfLastIsLost({ lost }: Comparison): void {
    if (lost.at(-1) !== this.#acknowledged.at(-1) || this.#hasWarned) return;
    this.#hasWarned = true;
    const ofCount = ", in as many different records as recordsPerSend says";
    process.stderr.write(
      `holdfast: Topic ${this.#topic} lacks ${lost.length} of ${this.#acknowledged.length} acknowledged ids, including the last. ` +
        `Unless a fault has destroyed them, check that they go to this topic${this.#sends.recordsPerSend === undefined ? "" : ofCount}. ` +
        `If a service writes them later, pass { sink: "${this.#topic}" } to keepSending(), so that stop() waits for them.\n`,
    );
  }

  /** Returns whether a record is known to have been written after the traffic began. */
  #isNew({ partition, offset }: Position): boolean {
    if (this.#start === null) return false;
    // A partition that did not exist at the start has only new records.
    const { logEndOffset } = this.#start[partition] ?? { logEndOffset: 0 };
    return logEndOffset !== null && offset >= logEndOffset;
  }

  /** Returns the state of the sends, for the error of a wait. */
  #describe(): string {
    const counts = `${this.#acknowledged.length} acknowledged, ${this.#failed.length} failed, ${this.#countInFlight()} in flight`;
    const last = this.#failed.at(-1);
    if (last === undefined) return `Sends so far: ${counts}.`;
    const error = describeError(last.error).replace(/\.$/, "");
    return `Sends so far: ${counts}. The last failed send had the id "${last.id}", and the error: ${error}.`;
  }
}

/** Throws if there are faults and none has hit, because an empty `lost` would then prove nothing. */
function checkAnyHit(faults: readonly FaultInfo[]): void {
  if (faults.length === 0 || faults.some(({ hits }) => hits > 0)) return;
  const rules = faults.map(({ id, kind, rule }) => `${kind} fault ${id}, ${JSON.stringify(rule)}`);
  throw new ClusterError(
    "INVALID_STATE",
    `No fault that was injected during the traffic has hit, so nothing was tested: ${rules.join("; ")}. ` +
      "Check that the rule matches what the client and the broker do, and call the fault's waitForHit() before stop().",
  );
}

function maxAcksInARow(outcomes: readonly Outcome[]): number {
  let max = 0;
  let current = 0;
  for (const outcome of outcomes) {
    current = outcome === "acknowledged" ? current + 1 : 0;
    max = Math.max(max, current);
  }
  return max;
}

/** Returns an error's message and those of its causes. Some clients wrap the broker's error in a general one. */
function describeError(error: unknown, depth = 0): string {
  if (!(error instanceof Error) || depth === MAX_CAUSE_DEPTH) return messageOf(error);
  const cause: unknown = error instanceof AggregateError ? error.errors.at(-1) : error.cause;
  const causes = cause === undefined ? "" : describeError(cause, depth + 1);
  if (error.message === "") return causes;
  return error.message.includes(causes) ? error.message : `${error.message} Caused by: ${causes}`;
}
