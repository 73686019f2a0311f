import type { TrafficCount } from "../../../audit/checks/results/types.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Position } from "../../../client/topic-read.ts";
import { sleep } from "../../../client/wait.ts";
import type { WaitOptions } from "../api/types.ts";
import { compare, type Comparison, type Sends, tallyOf } from "./comparison.ts";
import { ConsumerWatch } from "./consumer-watch.ts";
import { EarlyCommits } from "./early-commits.ts";
import type { IdTally } from "./id-tally.ts";
import { RowCount } from "./row-count.ts";
import { type Outcome, SINK_TIMEOUT_MS, type SinkWait, waitForSink } from "./sink-wait.ts";
import { functionSink, type Sink, type SinkFunction, topicSink } from "./sinks.ts";
import type { TrafficCluster, TrafficTopic } from "./traffic-topic.ts";

/** The options of a comparison: its timeout, whether it waits to rule out duplicates, and a callback for use during the wait. */
export interface CompareOptions
  extends WaitOptions, Pick<SinkWait, "checksDuplicates" | "onCheck"> {}

const GROUPS_INTERVAL_MS = 500;

/** Follows the ids of a traffic to its sink, which by default is its topic, and compares them with the sends. */
export class Comparer {
  readonly #cluster: TrafficCluster;
  readonly #topic: TrafficTopic;
  readonly #sinkOption: string | SinkFunction | undefined;
  readonly #sink: Sink;
  /** Null unless consumers write the sink. */
  readonly #watch: ConsumerWatch | null;
  readonly #sends: Sends;
  /** Whether the groups are still polled. That lasts until the first `stop` ends, because a consumer may join during it. */
  isWatching = true;
  #hasWarned = false;

  constructor(
    cluster: TrafficCluster,
    topic: TrafficTopic,
    sends: Sends,
    sink: string | SinkFunction | undefined,
  ) {
    const { name } = topic;
    const isOwnTopic = (sink ?? name) === name;
    this.#cluster = cluster;
    this.#topic = topic;
    this.#sinkOption = sink;
    this.#sink = this.#sinkOf(sink ?? name);
    this.#watch = isOwnTopic ? null : new ConsumerWatch(name, () => cluster.readGroups(name));
    const isKnown = isOwnTopic || sends.recordsPerSend !== undefined;
    this.#sends = isKnown ? sends : { ...sends, rowCount: new RowCount() };
  }

  /** The traffic's topic, and the one in which it counts unless its sink is a function. */
  get topics(): { readonly topic: string; readonly sinkTopic: string | undefined } {
    const { name: topic } = this.#topic;
    const sink = this.#sinkOption ?? topic;
    return { topic, sinkTopic: typeof sink === "string" ? sink : undefined };
  }

  async watchConsumers(): Promise<void> {
    while (this.#watch !== null && this.isWatching && !this.#cluster.closed.aborted) {
      // `stop` reads the groups again, and reports the errors.
      await this.#watch.update().catch(ignore);
      await sleep(GROUPS_INTERVAL_MS, this.#cluster.closed);
    }
  }

  get sinkName(): string {
    return this.#sink.name;
  }

  /** Returns an outcome in the form in which the audit explains it. `timeOf` gives the time of a send's result. */
  async sendsOf(
    { lost, partial, duplicated, waiting }: Outcome,
    timeOf: (id: string) => number,
    options: WaitOptions,
  ): Promise<TrafficCount["sends"][number][]> {
    const inTopic = this.#watch && (await this.#readTopic(options));
    const lostIds = new Set(lost);
    const duplicates = new Set(duplicated);
    const ids = new Set(this.#sends.acknowledged).union(duplicates).difference(new Set(waiting));
    return Array.from(ids, (id) => {
      const { partition, offset } = inTopic?.copiesOf(id)[0] ?? {};
      const isDuplicated = duplicates.has(id);
      const arrived = lostIds.has(id) ? (partial.has(id) ? "some" : "none") : "all";
      return { id, timeMs: timeOf(id), partition, offset, arrived, isDuplicated };
    });
  }

  #sinkOf(sink: string | SinkFunction): Sink {
    if (typeof sink === "function") return functionSink(sink, this.#cluster.closed);
    if (sink !== this.#topic.name) return topicSink(this.#cluster.readIds, sink);
    return topicSink((...args) => this.#topic.readIds(...args), sink);
  }

  async #readTopic(options: WaitOptions): Promise<IdTally> {
    return (await tallyOf(this.#sinkOf(this.#topic.name), this.#sends, options)).tally;
  }

  /** Whether another topic has the traffic's ids and a consumer group. The first stage of such a pipeline rightly commits early. */
  async #isPipeline(topics: readonly string[], options: WaitOptions): Promise<boolean> {
    for (const topic of topics) {
      if (topic === this.#topic.name || topic === this.#sinkOption) continue;
      if ((await this.#cluster.readGroups(topic)).length === 0) continue;
      if ((await tallyOf(this.#sinkOf(topic), this.#sends, options)).tally.ranges.size > 0)
        return true;
    }
    return false;
  }

  /** Compares, and tells the cluster's audits what was counted. `isKilled` is whether the test has killed the consumer. */
  async compare(options: CompareOptions, isKilled: boolean): Promise<Outcome> {
    const { timeoutMs } = options;
    const { audits } = this.#cluster;
    const early =
      audits && this.#watch && !isKilled
        ? new EarlyCommits(this.#watch, () => this.#readTopic({ timeoutMs }))
        : null;
    const comparison = await this.#compare(options, early);
    if (audits === undefined) return comparison;
    const count = early?.ids.size ?? 0;
    const isExempt =
      count > 0 && (await this.#isPipeline(await audits.listTopics(), { timeoutMs }));
    await audits.record({ ...this.topics, earlyCommitCount: isExempt ? 0 : count });
    return comparison;
  }

  async #compare(
    { checksDuplicates, onCheck, ...options }: CompareOptions,
    early: EarlyCommits | null,
  ): Promise<Outcome> {
    const watch = this.#watch;
    const isNew = (position: Position): boolean => watch !== null || this.#topic.isNew(position);
    if (this.#sinkOption === undefined) {
      const comparison = await compare(this.#sink, this.#sends, options, isNew);
      this.#warnIfLastIsLost(comparison);
      return comparison;
    }
    const { timeoutMs = SINK_TIMEOUT_MS } = options;
    return waitForSink({
      sinkName: this.#sink.name,
      acknowledged: this.#sends.acknowledged,
      compare: (isFinal) =>
        compare(this.#sink, this.#sends, { timeoutMs }, (position) => isFinal && isNew(position)),
      onReading: async (lacking, startMs) => early?.add(lacking, startMs),
      readProgress: watch && (async () => watch.progressIn(await this.#readTopic({ timeoutMs }))),
      onCheck,
      diagnose: async (durationMs) =>
        (await this.#cluster.audits?.diagnoseFetches(this.#topic.name, durationMs).catch(ignore)) ??
        [],
      checksDuplicates,
      timeoutMs: options.timeoutMs,
      closed: this.#cluster.closed,
    });
  }

  /** This is no error, because a power loss can really take the end of a log, or all of it. */
  #warnIfLastIsLost({ lost }: Comparison): void {
    if (lost.at(-1) !== this.#sends.acknowledged.at(-1) || this.#hasWarned) return;
    this.#hasWarned = true;
    const ofCount = ", in as many different records as recordsPerSend says";
    process.stderr.write(
      `holdfast: Topic ${this.#topic.name} lacks ${lost.length} of ${this.#sends.acknowledged.length} acknowledged ids, including the last. ` +
        `Unless a fault has destroyed them, check that they go to this topic${this.#sends.recordsPerSend === undefined ? "" : ofCount}. ` +
        `If a service writes them later, pass { sink: "${this.#topic.name}" } to keepSending(), so that stop() waits for them.\n`,
    );
  }
}
