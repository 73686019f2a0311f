import type { RunEvent, SinkReadEvent } from "../timeline/run-events.ts";
import type { EventReader } from "../timeline/writer.ts";
import type { Deliveries } from "./deliveries.ts";
import { failingKindsOf } from "./findings/doubts.ts";
import type { LeftBehind } from "./liveness/left-behind.ts";
import type { AuditOptions, FindingKind } from "./types.ts";

/** How long inputs that were left behind may take to follow before their loss is likely, unless others took longer. */
const GRACE_MS = 3_000;

/** Harm that a run has seen while it goes on. Only the audit decides whether it is a finding. */
export interface LikelyFinding {
  /** The kind that the finding would have. */
  readonly kind: Extract<FindingKind, "missing" | "duplicated" | "aborted-read">;
  /** The number of records when it became likely. */
  readonly count: number;
  /** The names of the scenarios or faults that it has followed. Empty in the baseline. */
  readonly steps: readonly string[];
}

/** Tells from the sinks what will probably fail the run. No verdict depends on it. */
export class LikelyFindings implements EventReader {
  /** The first one that still stands. */
  current: LikelyFinding | null = null;
  readonly #deliveries: Deliveries;
  readonly #leftBehind: LeftBehind;
  readonly #failingKinds: readonly FindingKind[];
  readonly #isIdempotent: boolean;
  readonly #onChange: (finding: LikelyFinding | null) => void;
  /** By sink, the number of outputs that are no duplicates. */
  readonly #firstOutputCounts = new Map<string, number>();
  #steps: readonly string[] = [];

  /** `deliveries` and `leftBehind` must read each event before this does. */
  constructor(
    {
      deliveries,
      leftBehind,
    }: { readonly deliveries: Deliveries; readonly leftBehind: LeftBehind },
    options: AuditOptions,
    onChange: (finding: LikelyFinding | null) => void,
  ) {
    this.#deliveries = deliveries;
    this.#leftBehind = leftBehind;
    this.#failingKinds = failingKindsOf(options);
    this.#isIdempotent = options.guarantee?.includes("idempotent") === true;
    this.#onChange = onChange;
  }

  read(event: RunEvent): void {
    if (event.kind === "step-begin") this.#steps = event.names;
    if (event.kind !== "sink-read") return;
    const previous = this.current;
    // An output cannot be taken back, but a missing input may still arrive.
    if (previous !== null && previous.kind !== "missing") return;
    const isKept = this.#leftBehind.all.some(({ steps }) => steps === previous?.steps);
    this.current =
      this.#findSurplus(event) ?? (isKept ? previous : this.#findMissing(event.timeMs));
    if (this.current !== previous) this.#onChange(this.current);
  }

  /** An input that its group has not committed yet will be delivered again. */
  #findMissing(nowMs: number): LikelyFinding | null {
    const { all, lastArrivalMs, maxDelayMs } = this.#leftBehind;
    for (const { steps, timeMs, inputs, mayBeExcused, isOverdue } of all) {
      const dueMs = Math.max(timeMs + 2 * maxDelayMs, Math.max(timeMs, lastArrivalMs) + GRACE_MS);
      if (mayBeExcused || (nowMs < dueMs && !isOverdue)) continue;
      const passed = inputs.filter(
        (input) => this.#deliveries.irregular.isCommitted(input) !== false,
      );
      if (passed.length > 0) return { kind: "missing", count: passed.length, steps };
    }
    return null;
  }

  #findSurplus(event: SinkReadEvent): LikelyFinding | null {
    const { variants } = this.#deliveries;
    const counts = [
      ["aborted-read", event.arrived.filter((input) => variants.get(input) === "aborted").length],
      ["duplicated", this.#countDuplicates(event)],
    ] as const;
    const found = counts.find(([kind, count]) => count > 0 && this.#failingKinds.includes(kind));
    return found === undefined ? null : { kind: found[0], count: found[1], steps: this.#steps };
  }

  /** Rule `learned-shape`. No guarantee covers the outputs of an invalid input, so the count ends with the first. */
  #countDuplicates({ sink: name, arrived, arrivalCount }: SinkReadEvent): number {
    const { sinks, irregular, repeated } = this.#deliveries;
    const sink = sinks.find((each) => each.name === name);
    if (sink === undefined || irregular.all.length > 0) return 0;
    const owed = arrived.filter((input) => sink.seenCount(input) <= (sink.shape ?? Infinity));
    const count = (this.#firstOutputCounts.get(name) ?? 0) + owed.length;
    this.#firstOutputCounts.set(name, count);
    // Only an idempotent application must deliver an input once that the feed has supplied twice.
    return arrivalCount - count - (this.#isIdempotent ? 0 : repeated.size * sink.requiredCount);
  }
}
