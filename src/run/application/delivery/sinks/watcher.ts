import type { Clock } from "../../../../base/clock.ts";
import type { Deliveries } from "../../../../audit/checks/inputs/deliveries.ts";
import {
  type Content,
  fieldsOf,
  type IdFinder,
} from "../../../../audit/checks/evidence/id-matcher.ts";
import { OutputCounter } from "../../../../audit/checks/inputs/outputs.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import type { EventSink } from "../../../../timeline/writer.ts";
import { reasonOf } from "../common/text.ts";
import { OldRows } from "./old-rows.ts";
import type { SinkForms } from "./output-forms.ts";
import { type Row, rowsOf } from "./rows.ts";
import type { Sink, Visit } from "./sink.ts";

/** The search for one kind of output. */
export interface OutputSearch {
  readonly matcher: IdFinder;
  /** Returns a number that is the same for an output and its duplicates. */
  readonly digestOf: (content: Content) => number;
}

export interface WatcherOptions {
  readonly timeline: EventSink;
  readonly name: string;
  readonly sink: Sink;
  readonly searches: readonly OutputSearch[];
  /** Set for an expected sink unless the option `idAt` describes the form of its outputs. */
  readonly forms: SinkForms | undefined;
  /** Whether the application chooses the ids. Only those can be in the sink from an earlier run. */
  readonly hasOwnIds: boolean;
  readonly deliveries: Deliveries;
  readonly clock: Clock;
}

/** The pause between two reads of a whole sink. It grows with the sink, to limit their share of the CPU. */
const MIN_RESCAN_MS = 1_000;
const MAX_RESCAN_MS = 10_000;
const RESCAN_MS_PER_TEXT = 0.02;
/** How long an accepted input usually takes to arrive. */
const IN_FLIGHT_MS = 500;
/** Each wait for the application ends with a query, so a quick one is repeated sooner: it may run for this share of the time. */
const QUICK_QUERY = { minMs: 250, share: 0.15 };

/** Searches one sink for the accepted ids: repeatedly during the run, and once more from the beginning at its end. */
export class SinkWatcher {
  readonly #options: WatcherOptions;
  readonly #stopped = new AbortController();
  /** Unset unless the sink may show the ids of an earlier run. */
  readonly #oldRows: OldRows | undefined;
  #reading: Promise<void> | null = null;
  /** The reads since the last rewind: when they began, and what they have visited. */
  #scan = newScan(-Infinity);
  #minRescanMs = MIN_RESCAN_MS;
  /** The max number of outputs that a scan has found, and by input that of its different outputs. */
  #arrivalCount = 0;
  readonly #outputCounts = new Map<number, number>();
  /** By input, the max number of outputs that a scan has found, if that is more than one. */
  readonly #copyCounts = new Map<number, number>();

  constructor(options: WatcherOptions) {
    this.#options = options;
    const { hasOwnIds, sink, deliveries } = options;
    if (hasOwnIds && (sink.isQuery ?? sink.showsOldContents) !== undefined)
      this.#oldRows = new OldRows(deliveries);
  }

  /** Notes what the sink holds before the first input. Rejects if that fails, unless the sink is a query. */
  async prepare(): Promise<void> {
    const { sink } = this.#options;
    await this.#oldRows?.readBeforeRun((visit) => sink.read(visit, this.#stopped.signal));
    await sink.prepare?.();
  }

  /** Starts a read unless one is in progress, and resolves when it ends. Never rejects. */
  poll(mayLag: boolean): Promise<void> {
    if (this.#stopped.signal.aborted) return Promise.resolve();
    return (this.#reading ??= this.#read(mayLag).finally(() => {
      this.#reading = null;
    }));
  }

  /** Records the final contents, and closes the sink. Never rejects. */
  async finish(): Promise<void> {
    const { timeline, name, sink, searches, forms } = this.#options;
    this.#stopped.abort();
    await this.#reading;
    const lists: Record<"inputs" | "partitions" | "offsets" | "digests", number[]> = {
      inputs: [],
      partitions: [],
      offsets: [],
      digests: [],
    };
    const ambiguous = new Set<number>();
    const visit: Visit = (content, partition, offset) => {
      this.#visitOutputs(content, { ambiguous, isFinal: true }, (input, digest) => {
        lists.inputs.push(input);
        lists.partitions.push(partition);
        lists.digests.push(digest);
        if (offset !== undefined) lists.offsets.push(offset);
      });
    };
    const inputsIn = (all: readonly Content[]) =>
      searches
        .flatMap(({ matcher }) => all.flatMap((each) => [...this.#rowsOf(each, matcher)]))
        .flatMap(({ inputs }) => inputs);
    const gaps: SinkGap[] = [];
    let error: string | null = null;
    try {
      gaps.push(...(await sink.readFinal(visit, inputsIn)));
    } catch (cause) {
      error = this.#errorOf(cause);
    }
    sink.close?.();
    const oldRows = sink.showsOldContents === false ? undefined : this.#oldRows;
    gaps.push(
      { kind: "old-rows", inputs: oldRows?.inputsOf(inputsIn) ?? [] },
      { kind: "ambiguous", inputs: [...ambiguous] },
      ...(forms?.gaps ?? []),
    );
    timeline.append({
      kind: "sink-contents",
      sink: name,
      ...lists,
      gaps: gaps.filter((gap) => !("inputs" in gap) || gap.inputs.length > 0),
      error,
    });
  }

  async #read(mayLag: boolean): Promise<void> {
    const { timeline, name, sink, clock } = this.#options;
    const isQuery = sink.isQuery === true;
    // The record of a pending id may have been read before the id was accepted, or lie where the log was
    // truncated. Reading the sink again takes no memory, unlike keeping all records for a later search.
    const hasRestarted = (isQuery || this.#hasPendingId(mayLag)) && this.#maybeRestartScan();
    if (isQuery && !hasRestarted) return;
    const arrived: number[] = [];
    const note = (input: number, outputCount: number): void => {
      if (outputCount <= (this.#outputCounts.get(input) ?? 0)) return;
      this.#outputCounts.set(input, outputCount);
      arrived.push(input);
    };
    const ambiguous = new Set<number>();
    const scan = this.#scan;
    const copies = new Set<number>();
    const noteCopy = (input: number): void => {
      const count = (scan.copyCounts.get(input) ?? 0) + 1;
      scan.copyCounts.set(input, count);
      if (count <= (this.#copyCounts.get(input) ?? 1)) return;
      this.#copyCounts.set(input, count);
      copies.add(input);
    };
    let error: string | null = null;
    try {
      await sink.read(
        (content) => {
          scan.textCount += this.#visitOutputs(
            content,
            { ambiguous, isFinal: false },
            (input, digest) => {
              note(input, scan.counter.add(input, digest));
              noteCopy(input);
              scan.arrivalCount += 1;
            },
          );
        },
        this.#stopped.signal,
        mayLag,
      );
      this.#oldRows?.endRead();
    } catch (cause) {
      error = this.#errorOf(cause);
    }
    if (isQuery) {
      const affordableMs = (clock.nowMs() - scan.startMs) / QUICK_QUERY.share;
      this.#minRescanMs = Math.min(MIN_RESCAN_MS, Math.max(QUICK_QUERY.minMs, affordableMs));
    }
    // To wait for an id that may be there would look like a stall. The final read raises the doubt.
    for (const input of ambiguous) note(input, 1);
    const withdrawn = error === null ? this.#findWithdrawn(ambiguous) : undefined;
    // The end of the run has cut this read short.
    if (this.#stopped.signal.aborted) error = null;
    const arrivalCount = (this.#arrivalCount = Math.max(this.#arrivalCount, scan.arrivalCount));
    const repeated = copies.size > 0 ? [...copies] : undefined;
    const read = { arrived, repeated, withdrawn, arrivalCount, isRescan: hasRestarted, error };
    timeline.append({ kind: "sink-read", sink: name, ...read });
  }

  /** Returns the number of texts that it has searched. */
  #visitOutputs(
    content: Content,
    { ambiguous, isFinal }: { readonly ambiguous: Set<number>; readonly isFinal: boolean },
    visit: (input: number, digest: number) => void,
  ): number {
    this.#oldRows?.add(content);
    let textCount = 0;
    for (const { matcher, digestOf } of this.#options.searches) {
      for (const { content: row, inputs } of this.#rowsOf(content, matcher, ambiguous)) {
        textCount += 1;
        if (inputs.length === 0) continue;
        const digest = digestOf(row);
        for (const input of inputs) visit(input, digest);
        this.#options.forms?.add({ content: row, inputs }, digest, isFinal);
      }
    }
    return textCount;
  }

  #rowsOf(content: Content, matcher: IdFinder, ambiguous?: Set<number>): Iterable<Row> {
    const find = (each: Content): readonly number[] => matcher.find(each, ambiguous);
    if (this.#options.sink.isQuery === true) return rowsOf(fieldsOf(content).map(String), find);
    return [{ content, inputs: find(content) }];
  }

  /** Returns undefined if there are none. Only a query visits all contents in each read. */
  #findWithdrawn(ambiguous: ReadonlySet<number>): number[] | undefined {
    if (this.#options.sink.isQuery !== true) return undefined;
    const inputs = [...this.#options.deliveries.unaccepted.keys()].filter(
      (input) =>
        this.#outputCounts.has(input) && !this.#scan.counter.has(input) && !ambiguous.has(input),
    );
    return inputs.length > 0 ? inputs : undefined;
  }

  /**
   * Whether an accepted id has not arrived, so that the sink is worth reading again from its start. While input flows,
   * the newest id is nearly always in flight. With `mayLag`, an id therefore counts only after `IN_FLIGHT_MS`.
   */
  #hasPendingId(mayLag: boolean): boolean {
    const { deliveries, clock } = this.#options;
    const acceptedMs = deliveries.acceptedMs[deliveries.firstPending];
    if (!deliveries.isFlowing) return true;
    return acceptedMs !== undefined && (!mayLag || clock.wallMs() - acceptedMs >= IN_FLIGHT_MS);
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

  #errorOf(cause: unknown): string {
    return `Cannot read ${this.#options.name}: ${reasonOf(cause)}.`;
  }
}

function newScan(startMs: number) {
  const copyCounts = new Map<number, number>();
  return { startMs, textCount: 0, arrivalCount: 0, copyCounts, counter: new OutputCounter() };
}
