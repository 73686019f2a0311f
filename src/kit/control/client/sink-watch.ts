import { TIMES } from "../../../audit/checks/common/times.ts";
import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import type { TopicGroup } from "../../../client/groups.ts";
import { sleep } from "../../../client/wait.ts";
import { type Sends, tallyOf } from "./comparison.ts";
import { ConsumerWatch } from "./consumer-watch.ts";
import { EarlyCommits } from "./early-commits.ts";
import { distinctOf, type IdTally } from "./id-tally.ts";
import type { Sink } from "./sinks.ts";

/** What a watch needs of its cluster. */
export interface WatchedCluster {
  /** Aborts when the cluster closes. */
  readonly closed: AbortSignal;
  readonly readGroups: (topic: string) => Promise<readonly TopicGroup[]>;
  /** Has the watch of each running traffic whose sink consumers write. Absent without scenarios and audits. */
  readonly watches?: Set<SinkWatch>;
}

/** The readings after commits may take this share of the time, so that a large sink leaves its writers room. */
const READING_SHARE = 0.1;
const POLL_MS = 100;

const clock = new SystemClock();

/** Reads a sink that consumers write while its traffic runs: after their commits, at a kill, and while a node is down. */
export class SinkWatch {
  readonly consumers: ConsumerWatch;
  readonly early = new EarlyCommits();
  #isWatching = true;
  readonly #cluster: WatchedCluster;
  readonly #topic: string;
  readonly #sends: Sends;
  readonly #places: { readonly input: Sink; readonly sink: Sink };

  constructor(
    cluster: WatchedCluster,
    topic: string,
    sends: Sends,
    places: { readonly input: Sink; readonly sink: Sink },
  ) {
    this.consumers = new ConsumerWatch(topic, () => cluster.readGroups(topic));
    this.#cluster = cluster;
    this.#topic = topic;
    this.#sends = sends;
    this.#places = places;
  }

  /** Polls the groups until `end`. It never rejects, because a fault may fail any reading. `stop` reads again, and reports the errors. */
  async begin(): Promise<void> {
    const { closed, watches } = this.#cluster;
    watches?.add(this);
    let [checked, nextMs] = ["[]", 0];
    while (this.#isWatching && !closed.aborted) {
      const views = await this.consumers.update().catch(() => []);
      const [committed, count] = [
        this.consumers.committedBy(Infinity),
        this.#sends.acknowledged.length,
      ];
      await sleep(TIMES.outputVisibilityMs, closed);
      const [offsets, startMs] = [
        JSON.stringify(views.flatMap((each) => each.offsets)),
        clock.nowMs(),
      ];
      if (watches?.has(this) !== true || offsets === checked || startMs < nextMs) continue;
      this.early.add(await this.#lacking(count), { startMs, committed });
      [checked, nextMs] = [offsets, startMs + (clock.nowMs() - startMs) / READING_SHARE];
    }
  }

  /** From now on, only the comparison reads the sink. The groups are still polled, because a consumer may join during that. */
  endSends(): void {
    this.#cluster.watches?.delete(this);
  }

  end(): void {
    this.#isWatching = false;
  }

  /** Notes what the sink lacks now that a consumer of these partitions has lost its connection. Never rejects. */
  async readAtKill(killedOn: readonly string[]): Promise<void> {
    const startMs = clock.nowMs();
    const lacking = await this.#lacking(this.#sends.acknowledged.length);
    await this.consumers.update().catch(ignore);
    this.early.add(lacking, { startMs, killedOn, committed: this.consumers.committedBy(Infinity) });
  }

  /**
   * Waits until the sink has a new id from each of the partitions `led` that gets any. Resolves with why it has not, after
   * `timeoutMs` without progress, or with null. It goes on only while `isDown` resolves with true.
   */
  async waitForLaterIds(
    led: readonly string[],
    timeoutMs: number,
    isDown: () => Promise<boolean>,
  ): Promise<string | null> {
    const { acknowledged, indexes } = this.#sends;
    const firstIndex = indexes.size;
    let [stuck, maxCount, endMs] = [new Set<string>(), 0, clock.nowMs() + timeoutMs];
    const isAwaited = () =>
      this.consumers.groups.length > 0 && this.#cluster.watches?.has(this) === true;
    while (isAwaited() && (await isDown())) {
      const startMs = clock.nowMs();
      if (startMs >= endMs) break;
      const [inTopic, inSink] = [await this.#read("input"), await this.#read("sink")];
      const all = acknowledged.flatMap((id) =>
        (inTopic?.copiesOf(id) ?? []).map(({ partition }) => ({
          name: `${this.#topic}-${partition}`,
          isLater: (indexes.get(id) ?? 0) >= firstIndex,
          hasArrived: (inSink?.copiesOf(id).length ?? 0) > 0,
        })),
      );
      const through = new Set(all.flatMap((at) => (at.isLater && at.hasArrived ? at.name : [])));
      const open = all.filter(({ name }) => led.includes(name) && !through.has(name));
      if (inTopic !== null && open.length === 0) return null;
      if (inTopic !== null) stuck = new Set(open.flatMap((at) => (at.isLater ? at.name : [])));
      const count = all.filter(
        ({ name, hasArrived }) => hasArrived && led.includes(name) && stuck.has(name),
      ).length;
      if (count > maxCount) [maxCount, endMs] = [count, clock.nowMs() + timeoutMs];
      await sleep(Math.max(POLL_MS, clock.nowMs() - startMs), this.#cluster.closed);
    }
    if (stuck.size === 0 || clock.nowMs() < endMs) return null;
    return `No new id of ${[...stuck].join(", ")} reached ${this.#places.sink.name} while its old leader was down`;
  }

  /** Returns those of the first `count` acknowledged ids that the sink lacks, or none if it cannot be read. */
  async #lacking(count: number): Promise<string[]> {
    const inSink = await this.#read("sink");
    const { acknowledged, recordsPerSend } = this.#sends;
    const countOf = (id: string): number => distinctOf(inSink?.copiesOf(id) ?? []).length;
    // A function of the test may throw, which only `stop` can report.
    const minCount = typeof recordsPerSend === "number" ? recordsPerSend : 1;
    return inSink === null
      ? []
      : acknowledged.slice(0, count).filter((id) => countOf(id) < minCount);
  }

  async #read(place: "input" | "sink"): Promise<IdTally | null> {
    const options = { timeoutMs: TIMES.ownRequestTimeoutMs };
    const reading = await tallyOf(this.#places[place], this.#sends, options).catch(ignore);
    return reading?.tally ?? null;
  }
}
