import type { RunEvent, SinkReadEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import { failingKindsOf } from "../verdict/doubts.ts";
import type { Liveness } from "../liveness/liveness.ts";
import { TIMES } from "../common/times.ts";
import type { ObservedTraffic } from "../processes/process-traffic.ts";
import type { AuditOptions, FindingKind } from "../results/types.ts";
import type { KnownEntry } from "../../../timeline/known-entry.ts";
import { mayBeKnown } from "../verdict/known.ts";

/** Harm that a run has seen while it goes on. Only the audit decides whether it is a finding. */
export interface LikelyFinding {
  /** The kind that the finding would have. */
  readonly kind: Extract<FindingKind, "missing" | "duplicated" | "aborted-read">;
  /** The number of records when it became likely. */
  readonly count: number;
  /** The names of the scenarios or faults that it has followed. Empty in the baseline. */
  readonly steps: readonly string[];
  /** For `missing`, the inputs, and how long the run will wait for them at the end of the stage. */
  readonly awaited?: { readonly inputs: readonly number[]; readonly timeoutMs: number };
}

/** The inputs that are still pending although the application has worked on later ones since `timeMs`. */
interface OvertakenInputs {
  readonly steps: readonly string[];
  readonly timeMs: number;
  inputs: readonly number[];
}

/**
 * Predicts from the sinks which finding will fail the run, for the live display, `--bail` and the report of an interrupted
 * run. It ignores the kinds that a `known` entry may match. No verdict depends on it.
 */
export class LikelyFindings implements EventReader {
  /** The earliest likely finding that later arrivals have not refuted. */
  current: LikelyFinding | null = null;
  readonly #deliveries: Deliveries;
  readonly #liveness: Liveness;
  readonly #traffic: ObservedTraffic;
  readonly #failingKinds: readonly FindingKind[];
  readonly #isIdempotent: boolean;
  readonly #onChange: (finding: LikelyFinding | null) => void;
  /** By sink, the number of outputs that are no duplicates. */
  readonly #firstOutputCounts = new Map<string, number>();
  #steps: readonly string[] = [];
  #known: readonly KnownEntry[] = [];
  /** Oldest first. Each has a pending input. */
  #overtaken: OvertakenInputs[] = [];
  #firstUnpassed = 0;
  /**
   * The longest delay with which an overtaken input has still arrived. Later ones get twice that time before they count as
   * likely losses, so that a retry topic causes only one false alarm.
   */
  #maxDelayMs = 0;

  /** The views must read each event before this does. */
  constructor(
    { liveness, traffic }: { liveness: Liveness; traffic: ObservedTraffic },
    options: AuditOptions,
    onChange: (finding: LikelyFinding | null) => void = () => undefined,
  ) {
    this.#deliveries = liveness.deliveries;
    this.#liveness = liveness;
    this.#traffic = traffic;
    this.#failingKinds = failingKindsOf(options);
    this.#isIdempotent = options.guarantee?.includes("idempotent") === true;
    this.#onChange = onChange;
  }

  read(event: RunEvent): void {
    if (event.kind === "run-begin") this.#known = event.known ?? [];
    else if (event.kind === "step-begin") this.#steps = event.names;
    else if (event.kind === "wait-end") this.#addOvertaken(event.timeMs);
    else if (event.kind === "sink-read") this.#readSink(event);
  }

  #addOvertaken(timeMs: number): void {
    const inputs: number[] = [];
    for (; this.#firstUnpassed < this.#liveness.firstUnpassed; this.#firstUnpassed += 1)
      if (this.#deliveries.isPending(this.#firstUnpassed)) inputs.push(this.#firstUnpassed);
    if (inputs.length > 0) this.#overtaken.push({ steps: this.#steps, timeMs, inputs });
  }

  #readSink(event: SinkReadEvent & RunEvent): void {
    for (const each of this.#overtaken) {
      if (each.inputs.some((input) => this.#deliveries.hasArrived(input)))
        this.#maxDelayMs = Math.max(this.#maxDelayMs, event.timeMs - each.timeMs);
      each.inputs = each.inputs.filter((input) => this.#deliveries.isPending(input));
    }
    this.#overtaken = this.#overtaken.filter(({ inputs }) => inputs.length > 0);
    const previous = this.current;
    // A duplicate or an aborted read is final. Only `missing` is evaluated again, because the input may still arrive.
    if (previous !== null && previous.kind !== "missing") return;
    const isKept = this.#overtaken.some(({ steps }) => steps === previous?.steps);
    this.current =
      this.#findSurplus(event) ?? (isKept ? previous : this.#findMissing(event.timeMs));
    if (this.current !== previous) this.#onChange(this.current);
  }

  /** Returns the oldest likely loss. It ignores input that the group has not committed, which will be delivered again. */
  #findMissing(nowMs: number): LikelyFinding | null {
    if (mayBeKnown(this.#known, "missing", "lost")) return null;
    const graceMs = Math.max(TIMES.likelyLossMs, 2 * this.#maxDelayMs);
    for (const { steps, timeMs, inputs } of this.#overtaken) {
      if (nowMs < timeMs + graceMs) break;
      const { irregular } = this.#deliveries;
      // Only a `topic:` feed knows the offsets of its inputs. Those of another may be among any records that are uncommitted.
      const exceedsLag = inputs.length > this.#lagSince(timeMs);
      const passed = inputs.filter((input) => irregular.isCommitted(input) ?? exceedsLag);
      const awaited = { inputs: passed, timeoutMs: this.#liveness.timeoutMs };
      if (passed.length > 0) return { kind: "missing", count: passed.length, steps, awaited };
    }
    return null;
  }

  /** Returns the number of records that the groups have not committed, or Infinity if that was not measured since `timeMs`. */
  #lagSince(timeMs: number): number {
    const lags = [...this.#traffic.lags.values()];
    if (lags.length === 0 && this.#deliveries.fetchedTopics.size > 0) return Infinity;
    return lags.reduce((sum, lag) => sum + (lag.startMs < timeMs ? Infinity : lag.pending), 0);
  }

  #findSurplus(event: SinkReadEvent): LikelyFinding | null {
    const { variants } = this.#deliveries;
    const counts = [
      ["aborted-read", event.arrived.filter((input) => variants.get(input) === "aborted").length],
      ["duplicated", this.#countDuplicates(event)],
    ] as const;
    const found = counts.find(
      ([kind, count]) =>
        count > 0 && this.#failingKinds.includes(kind) && !mayBeKnown(this.#known, kind),
    );
    return found === undefined ? null : { kind: found[0], count: found[1], steps: this.#steps };
  }

  /** Returns the number of duplicates in a sink, or 0 after any irregular input or reused id, whose outputs no guarantee covers. */
  #countDuplicates({ sink: name, arrived, arrivalCount }: SinkReadEvent): number {
    const { sinks, irregular, repeated, reused } = this.#deliveries;
    const sink = sinks.find((each) => each.name === name);
    if (sink === undefined || irregular.all.length + reused.size > 0) return 0;
    const regular = arrived.filter((input) => sink.seenCount(input) <= (sink.shape ?? Infinity));
    const count = (this.#firstOutputCounts.get(name) ?? 0) + regular.length;
    this.#firstOutputCounts.set(name, count);
    // An input that the feed has sent twice may arrive twice, unless the application promises to be idempotent.
    return arrivalCount - count - (this.#isIdempotent ? 0 : repeated.size * sink.requiredCount);
  }
}
