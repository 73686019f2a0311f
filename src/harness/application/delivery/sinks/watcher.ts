import type { Clock } from "../../../../base/clock.ts";
import type { Deliveries } from "../../../checks/deliveries.ts";
import { getOrCreate } from "../../../checks/evidence/collections.ts";
import type { Content, IdFinder } from "../../../checks/evidence/id-matcher.ts";
import { OutputCounter } from "../../../checks/outputs.ts";
import type { SinkGap } from "../../../timeline/run-events.ts";
import type { EventSink } from "../../../timeline/writer.ts";
import { reasonOf } from "../common/text.ts";
import type { Sink, Visit } from "./sink.ts";

/** The digests of the outputs that a read has given to each input with a reused id. */
type Shares = Map<number, Set<number>>;

export interface WatcherOptions {
  readonly timeline: EventSink;
  readonly name: string;
  readonly sink: Sink;
  readonly matcher: IdFinder;
  /** Returns a hash that is the same for an output and its duplicates. */
  readonly digestOf: (content: Content) => number;
  readonly deliveries: Deliveries;
  readonly clock: Clock;
}

/** The pause between two reads of a whole sink. It grows with the sink, to limit their share of the CPU. */
const [MIN_RESCAN_MS, MAX_RESCAN_MS, RESCAN_MS_PER_TEXT] = [1_000, 10_000, 0.02];
/** Each wait for the application ends with a query, so a quick one is repeated sooner: it may run for this share of the time. */
const QUICK_QUERY = { minMs: 250, share: 0.15 };

/** Searches one sink for the accepted ids: repeatedly during the run, and once more from the beginning at its end. */
export class SinkWatcher {
  readonly #options: WatcherOptions;
  readonly #stopped = new AbortController();
  #reading: Promise<void> | null = null;
  /** The reads since the last rewind: when they began, and what they have visited. */
  #scan = newScan(-Infinity);
  #minRescanMs = MIN_RESCAN_MS;
  /** The max number of outputs that a scan has found, and by input that of its different outputs. */
  #arrivalCount = 0;
  readonly #outputCounts = new Map<number, number>();

  constructor(options: WatcherOptions) {
    this.#options = options;
  }

  /** Starts a read unless one is in progress, and resolves when it ends. Never rejects. */
  poll(): Promise<void> {
    if (this.#stopped.signal.aborted) return Promise.resolve();
    return (this.#reading ??= this.#read().finally(() => {
      this.#reading = null;
    }));
  }

  /** Records the final contents with the gaps that the feed knows, and closes the sink. Never rejects. */
  async finish(feedGaps: readonly SinkGap[]): Promise<void> {
    const { timeline, name, sink, matcher, digestOf } = this.#options;
    this.#stopped.abort();
    await this.#reading;
    const lists: Record<"inputs" | "partitions" | "offsets" | "digests", number[]> = {
      inputs: [],
      partitions: [],
      offsets: [],
      digests: [],
    };
    const ambiguous = new Set<number>();
    const find = this.#newSearch(ambiguous);
    const shares: Shares = new Map();
    const visit: Visit = (content, partition, offset) => {
      let digest: number | undefined;
      for (const first of find(content)) {
        digest ??= digestOf(content);
        lists.inputs.push(this.#ownerOf(first, digest, shares));
        lists.partitions.push(partition);
        lists.digests.push(digest);
        if (offset !== undefined) lists.offsets.push(offset);
      }
    };
    const inputsIn = (all: readonly Content[]) => all.flatMap((each) => matcher.find(each));
    const gaps = [...feedGaps];
    let error: string | null = null;
    try {
      gaps.push(...(await sink.readFinal(visit, inputsIn)));
    } catch (cause) {
      error = this.#errorOf(cause);
    }
    sink.close?.();
    gaps.push(
      { kind: "old-rows", inputs: inputsIn(sink.oldLines ?? []) },
      { kind: "ambiguous", inputs: [...ambiguous] },
    );
    timeline.append({
      kind: "sink-contents",
      sink: name,
      ...lists,
      gaps: gaps.filter((gap) => !("inputs" in gap) || gap.inputs.length > 0),
      error,
    });
  }

  async #read(): Promise<void> {
    const { timeline, name, sink, deliveries, clock, digestOf } = this.#options;
    const isQuery = sink.oldLines !== undefined;
    // The record of a pending id may have been read before the id was accepted, or lie where the log was
    // truncated. Reading the sink again takes no memory, unlike keeping all records for a later search.
    const hasPendingId = !deliveries.isFlowing || deliveries.firstPending < deliveries.ids.length;
    const hasRestarted = (isQuery || hasPendingId) && this.#maybeRestartScan();
    if (isQuery && !hasRestarted) return;
    const arrived: number[] = [];
    const note = (input: number, outputCount: number): void => {
      if (outputCount <= (this.#outputCounts.get(input) ?? 0)) return;
      this.#outputCounts.set(input, outputCount);
      arrived.push(input);
    };
    const ambiguous = new Set<number>();
    const [scan, find] = [this.#scan, this.#newSearch(ambiguous)];
    let error: string | null = null;
    try {
      await sink.read((content) => {
        const found = find(content);
        const digest = found.length === 0 ? 0 : digestOf(content);
        for (const first of found) {
          const input = this.#ownerOf(first, digest, scan.shares);
          note(input, scan.counter.add(input, digest));
        }
        scan.textCount += 1;
        scan.arrivalCount += found.length;
      }, this.#stopped.signal);
    } catch (cause) {
      error = this.#errorOf(cause);
    }
    if (isQuery) {
      const affordableMs = (clock.nowMs() - scan.startMs) / QUICK_QUERY.share;
      this.#minRescanMs = Math.min(MIN_RESCAN_MS, Math.max(QUICK_QUERY.minMs, affordableMs));
    }
    // To wait for an id that may be there would look like a stall. The final read raises the doubt.
    for (const first of ambiguous) for (const input of deliveries.withSameId(first)) note(input, 1);
    const withdrawn = error === null ? this.#findWithdrawn(ambiguous) : undefined;
    // The end of the run has cut this read short.
    if (this.#stopped.signal.aborted) error = null;
    const arrivalCount = (this.#arrivalCount = Math.max(this.#arrivalCount, scan.arrivalCount));
    timeline.append({ kind: "sink-read", sink: name, arrived, withdrawn, arrivalCount, error });
  }

  /** Returns undefined if there are none. Only a query visits all contents in each read. */
  #findWithdrawn(ambiguous: ReadonlySet<number>): number[] | undefined {
    if (this.#options.sink.oldLines === undefined) return undefined;
    const inputs = [...this.#options.deliveries.unaccepted.keys()].filter(
      (input) =>
        this.#outputCounts.has(input) && !this.#scan.counter.has(input) && !ambiguous.has(input),
    );
    return inputs.length > 0 ? inputs : undefined;
  }

  #maybeRestartScan(): boolean {
    const { sink, clock } = this.#options;
    const pauseMs = Math.min(
      MAX_RESCAN_MS,
      Math.max(this.#minRescanMs, this.#scan.textCount * RESCAN_MS_PER_TEXT),
    );
    if (clock.nowMs() - this.#scan.startMs < pauseMs) return false;
    sink.rewind?.();
    this.#scan = newScan(clock.nowMs());
    return true;
  }

  /** Returns a function that finds the ids in a record or line, but skips each id as often as the old contents have it. */
  #newSearch(ambiguous: Set<number>): (content: Content) => readonly number[] {
    const { sink, matcher, deliveries } = this.#options;
    let oldCounts: Map<number, number> | undefined;
    return (content) => {
      // Ids may be accepted while a query runs, so count when its result is there.
      const counts = (oldCounts ??= countIds(matcher, sink.oldLines ?? []));
      const found = matcher.find(content, ambiguous);
      // An id counts once per record or line, but one that lists many outputs may have a reused id several times.
      for (const input of found.length > 1 ? found : [])
        if (deliveries.withSameId(input).length > 1) ambiguous.add(input);
      if (counts.size === 0) return found;
      return found.filter((input) => {
        const count = counts.get(input) ?? 0;
        if (count > 0) counts.set(input, count - 1);
        return count === 0;
      });
    };
  }

  /**
   * Returns the input for which an output counts, given the first input with its id. Each input with a reused id needs its own
   * output. Inputs that have arrived keep theirs. Next is the newest, because the older one is likely lost.
   */
  #ownerOf(first: number, digest: number, shares: Shares): number {
    const { deliveries, name } = this.#options;
    const inputs = deliveries.withSameId(first);
    if (inputs.length === 1) return first;
    const requiredCount = deliveries.sinks.find((sink) => sink.name === name)?.requiredCount ?? 1;
    const shareOf = (input: number) => getOrCreate(shares, input, () => new Set<number>());
    const seen = inputs.filter((input) => this.#outputCounts.has(input));
    const lacking = [...seen, ...inputs.toReversed()].filter(
      (input) => !shareOf(input).has(digest),
    );
    const owner =
      lacking.find((input) => shareOf(input).size < requiredCount) ?? lacking[0] ?? first;
    shareOf(owner).add(digest);
    return owner;
  }

  #errorOf(cause: unknown): string {
    return `Cannot read ${this.#options.name}: ${reasonOf(cause)}.`;
  }
}

function newScan(startMs: number) {
  const shares: Shares = new Map();
  return { startMs, textCount: 0, arrivalCount: 0, counter: new OutputCounter(), shares };
}

function countIds(matcher: IdFinder, lines: readonly string[]): Map<number, number> {
  const counts = new Map<number, number>();
  for (const line of lines) {
    for (const input of matcher.find(line)) counts.set(input, (counts.get(input) ?? 0) + 1);
  }
  return counts;
}
