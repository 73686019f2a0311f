import type { JudgedIds, TrafficCount } from "../../../audit/checks/results/types.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Position } from "../../../client/topic-read.ts";
import type { RecordedLack } from "../../../timeline/source.ts";
import type { WaitOptions } from "../api/types.ts";
import { compare, type Comparison, type Sends, tallyOf } from "./comparison.ts";
import type { IdTally } from "./id-tally.ts";
import { SinkRows } from "./sink-rows.ts";
import { type Outcome, SINK_TIMEOUT_MS, type SinkWait, waitForSink } from "./sink-wait.ts";
import { SinkWatch } from "./sink-watch.ts";
import { functionSink, type Sink, type SinkFunction, topicSink } from "./sinks.ts";
import type { TrafficCluster, TrafficTopic } from "./traffic-topic.ts";

/** The options of a comparison: its timeout, whether it waits to rule out duplicates, and a callback for use during the wait. */
export interface CompareOptions
  extends WaitOptions, Pick<SinkWait, "checksDuplicates" | "onCheck"> {
  /** Asks the audit about the ids. Resolves with undefined if the cluster has none. */
  readonly judge: () => Promise<JudgedIds | undefined>;
}

/** Follows the ids of a traffic to its sink, which by default is its topic, and compares them with the sends. */
export class Comparer {
  readonly #cluster: TrafficCluster;
  readonly #topic: TrafficTopic;
  readonly #sinkOption: string | SinkFunction | undefined;
  readonly #sink: Sink;
  /** Both are null unless consumers write the sink. */
  readonly watch: SinkWatch | null;
  readonly rows: SinkRows | null;
  readonly #sends: Sends;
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
    this.#sends = sends;
    const places = { input: this.#sinkOf(name), sink: this.#sink };
    this.watch = isOwnTopic ? null : new SinkWatch(cluster, name, sends, places);
    this.rows = isOwnTopic ? null : new SinkRows(this.#sink, sends);
  }

  /** The traffic's topic, and the one in which it counts unless its sink is a function. */
  get topics(): { readonly topic: string; readonly sinkTopic: string | undefined } {
    const { name: topic } = this.#topic;
    const sink = this.#sinkOption ?? topic;
    return { topic, sinkTopic: typeof sink === "string" ? sink : undefined };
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
    const inTopic = this.watch && (await this.#readTopic(options));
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

  /** Returns the ids that were committed before the sink had their rows. `timeOf` converts a time to the cluster's clock. */
  async lacksOf(
    { lost, waiting = [] }: Outcome,
    timeOf: (timeMs: number) => number,
    options: WaitOptions,
  ): Promise<{ readonly rowCount: number; readonly lacks: RecordedLack[] | undefined }> {
    const absent = new Set([...lost, ...waiting]);
    const { recordsPerSend = this.rows?.count } = this.#sends;
    return {
      rowCount: typeof recordsPerSend === "number" ? recordsPerSend : 1,
      lacks: await this.watch?.early.report(() => this.#readTopic(options), absent, timeOf),
    };
  }

  async compare({
    checksDuplicates,
    onCheck,
    judge,
    ...options
  }: CompareOptions): Promise<Outcome> {
    const { watch, rows } = this;
    const isNew = (position: Position): boolean => watch !== null || this.#topic.isNew(position);
    if (this.#sinkOption === undefined) {
      const comparison = await compare(this.#sink, this.#sends, options, isNew);
      this.#warnIfLastIsLost(comparison);
      return comparison;
    }
    const { timeoutMs = SINK_TIMEOUT_MS } = options;
    const outcome = await waitForSink({
      sinkName: this.#sink.name,
      acknowledged: this.#sends.acknowledged,
      compare: (isFinal) =>
        compare(
          this.#sink,
          this.#sends,
          { timeoutMs },
          (position) => isFinal && isNew(position),
          rows ? (tally) => rows.learnCount(tally, isFinal, judge) : undefined,
        ),
      // An output may take a moment to become visible.
      onReading: (lacking, startMs) =>
        watch?.early.add(lacking, {
          startMs,
          committed: watch.consumers.committedBy(startMs - TIMES.outputVisibilityMs),
        }),
      readProgress:
        watch && (async () => watch.consumers.progressIn(await this.#readTopic({ timeoutMs }))),
      onCheck(soFar) {
        rows?.checkEven(soFar.lost);
        return onCheck(soFar);
      },
      diagnose: async (durationMs) =>
        (await this.#cluster.audits?.diagnoseFetches(this.#topic.name, durationMs).catch(ignore)) ??
        [],
      checksDuplicates,
      timeoutMs: options.timeoutMs,
      closed: this.#cluster.closed,
    });
    rows?.checkEven(outcome.lost);
    return outcome;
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
