import type { SinkContents } from "../../../timeline/observations.ts";
import type { Clock } from "../../../../base/clock.ts";
import type { AcceptedIds } from "../common/accepted-ids.ts";
import type { Arrivals } from "../common/arrivals.ts";
import { reasonOf } from "../common/text.ts";
import type { Caveat, Sink, Visit } from "./sink.ts";
import type { EventSink } from "../../../timeline/writer.ts";

export interface WatcherOptions {
  readonly timeline: EventSink;
  readonly spec: { readonly name: string; readonly topic?: string };
  readonly sink: Sink;
  readonly accepted: AcceptedIds;
  readonly arrivals: Arrivals;
  readonly clock: Clock;
}

/** The final contents of a sink. Its caveats become its error only if they concern an id that no sink has. */
export interface FinalRead {
  readonly contents: SinkContents;
  readonly caveats: readonly Caveat[];
}

/** The pause between two reads of a whole sink. It grows with the sink, to limit their share of the CPU. */
const [MIN_RESCAN_MS, MAX_RESCAN_MS, RESCAN_MS_PER_TEXT] = [1_000, 10_000, 0.02];

/** Searches one sink for the accepted ids: repeatedly during the run, and once more from the beginning at its end. */
export class SinkWatcher {
  /** The max number of records or lines with an accepted id that a scan has found. */
  arrivalCount = 0;
  /** Why the last read failed, as a sentence. */
  error: string | null = null;
  readonly #options: WatcherOptions;
  readonly #stopped = new AbortController();
  #reading: Promise<void> | null = null;
  /** The reads since the last rewind: when they began, and what they have visited. */
  #scan = { startMs: -Infinity, textCount: 0, arrivalCount: 0 };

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

  /** Reads the final contents, and closes the sink. Never rejects. */
  async finish(): Promise<FinalRead> {
    const { spec, sink, accepted } = this.#options;
    this.#stopped.abort();
    await this.#reading;
    const [indexes, lanes, offsets]: [number[], number[], number[]] = [[], [], []];
    const find = this.#newSearch();
    const caveats: Caveat[] = [];
    let error: string | null = null;
    try {
      const visit: Visit = (text, lane, offset) => {
        for (const index of find(text)) {
          indexes.push(index);
          lanes.push(lane);
          if (offset !== undefined) offsets.push(offset);
        }
      };
      caveats.push(...(await sink.readFinal(visit, accepted.acceptedMs.at(-1) ?? 0)));
    } catch (cause) {
      error = this.#errorOf(cause);
    }
    sink.close?.();
    // An upsert of an old row cannot be told from a lost one.
    const reason = `${spec.name} held some of the accepted ids before the run. Clear it with --reset.`;
    if (sink.oldLines !== undefined) caveats.push({ reason, texts: sink.oldLines });
    const topic = spec.topic ?? null;
    return { contents: { name: spec.name, topic, error, indexes, lanes, offsets }, caveats };
  }

  async #read(): Promise<void> {
    const { sink, accepted, arrivals } = this.#options;
    const isQuery = sink.oldLines !== undefined;
    // The record of a pending id may have been read before the id was accepted, or lie where the log was
    // truncated. Reading the sink again takes no memory, unlike keeping all records for a later search.
    const hasPendingId = arrivals.count < accepted.ids.length;
    const hasRestarted = (isQuery || hasPendingId) && this.#maybeRestartScan();
    if (isQuery && !hasRestarted) return;
    const arrived: number[] = [];
    const [scan, find] = [this.#scan, this.#newSearch()];
    try {
      await sink.read((text) => {
        const found = find(text);
        for (const index of found) {
          if (!arrivals.has(index)) arrived.push(index);
          arrivals.add(index);
        }
        scan.textCount += 1;
        scan.arrivalCount += found.length;
      }, this.#stopped.signal);
      this.error = null;
    } catch (cause) {
      this.error = this.#errorOf(cause);
    }
    this.arrivalCount = Math.max(this.arrivalCount, scan.arrivalCount);
    const { arrivalCount, error } = this;
    const { timeline, spec } = this.#options;
    timeline.append({ kind: "sink-read", sink: spec.name, arrived, arrivalCount, error });
  }

  #maybeRestartScan(): boolean {
    const { sink, clock } = this.#options;
    const pauseMs = Math.min(
      MAX_RESCAN_MS,
      Math.max(MIN_RESCAN_MS, this.#scan.textCount * RESCAN_MS_PER_TEXT),
    );
    if (clock.nowMs() - this.#scan.startMs < pauseMs) return false;
    sink.rewind?.();
    this.#scan = {
      startMs: clock.nowMs(),
      textCount: 0,
      arrivalCount: 0,
    };
    return true;
  }

  /** Returns a function that finds the ids in a text, but skips each id as often as the old contents have it. */
  #newSearch(): (text: string) => readonly number[] {
    const { sink, accepted } = this.#options;
    let oldCounts: Map<number, number> | undefined;
    return (text) => {
      // Ids may be accepted while a query runs, so count when its result is there.
      const counts = (oldCounts ??= countIds(accepted, sink.oldLines ?? []));
      const found = accepted.find(text);
      if (counts.size === 0) return found;
      return found.filter((index) => {
        const count = counts.get(index) ?? 0;
        if (count > 0) counts.set(index, count - 1);
        return count === 0;
      });
    };
  }

  #errorOf(cause: unknown): string {
    return `Cannot read ${this.#options.spec.name}: ${reasonOf(cause)}.`;
  }
}

function countIds(accepted: AcceptedIds, lines: readonly string[]): Map<number, number> {
  const counts = new Map<number, number>();
  for (const line of lines) {
    for (const index of accepted.find(line)) counts.set(index, (counts.get(index) ?? 0) + 1);
  }
  return counts;
}
