import type { DependencyCallEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { Work } from "./work.ts";

/**
 * The operations that cannot store an input. Any other may, in an encoding that hides its id. `COMMIT` is not among them,
 * because the relay records a batch such as `INSERT …; COMMIT` under that name.
 */
const STORING_NOTHING: ReadonlySet<string> = new Set(
  "connect BEGIN ROLLBACK SAVEPOINT RELEASE SET SHOW CREATE ALTER DROP TRUNCATE".split(" "),
);

/**
 * Decides whether any place can still hold an input that has not arrived: its topic, another topic, a dependency, or a file
 * or server of the application. An input without such a place is _gone_, and a wait for it need not last until its timeout.
 */
export class Places {
  readonly #work: Work;
  /** The time since which the run has seen each file and server that the application uses, or Infinity. */
  #watchedSinceMs = Infinity;
  /** When a dependency last took a call that may have stored any input. */
  #unreadableCallMs = -Infinity;
  /** When the feed sent each input. The application may have it before the feed has the acknowledgement. */
  readonly #sentMs: number[] = [];
  /** The inputs whose ids were in a call that may have taken effect. */
  readonly #stored = new Set<number>();
  /** By partition, the newest input that had arrived before the latest read of a sink. */
  #newestThrough = new Map<number, number>();
  /** The longest time that an input has taken to arrive after a later one of its partition. */
  #maxDelayMs = 0;

  /** `work` must read each event first. */
  constructor(work: Work) {
    this.#work = work;
  }

  /** Whether the application has a kind of place that rules out a proof for the rest of the run. */
  get isHopeless(): boolean {
    const { deliveries, traffic, hasSink } = this.#work;
    const isFinal = (topic: string): boolean =>
      deliveries.sinks.some((sink) => sink.topic === topic) && !traffic.fetches.has(topic);
    return (
      !hasSink ||
      deliveries.source?.hasDriver !== false ||
      // A retry topic or a changelog may hide the id, and an open transaction may hide the output.
      ![...traffic.writtenTopics].every(isFinal) ||
      traffic.intervalOf(["EndTxn"]) !== null ||
      deliveries.irregular.hasLaterStage
    );
  }

  /** Whether there are pending inputs, and all are gone. */
  areGone(inputs: readonly number[], nowMs: number): boolean {
    const { deliveries, starts } = this.#work;
    return (
      inputs.length > 0 &&
      inputs.every((input) => this.#isGone(input, nowMs)) &&
      !this.isHopeless &&
      deliveries.sinkError === null &&
      deliveries.irregular.unpassed === undefined &&
      // The servers of a process are not watched while it starts.
      starts.open.size === 0
    );
  }

  #isGone(input: number, nowMs: number): boolean {
    const { deliveries, baselineLatencyMs } = this.#work;
    const sentMs = this.#sentMs[input] ?? -Infinity;
    return (
      deliveries.irregular.isCommitted(input) === true &&
      deliveries.isOvertaken(input) &&
      nowMs >= sentMs + 2 * Math.max(baselineLatencyMs, this.#maxDelayMs) &&
      sentMs > Math.max(this.#watchedSinceMs, this.#unreadableCallMs) &&
      !this.#stored.has(input) &&
      deliveries.sinks.every((sink) => sink.seenCount(input) === 0)
    );
  }

  read(event: RunEvent): void {
    if (event.kind === "input") this.#sentMs.push(event.timeMs - (event.latencyMs ?? 0));
    else if (event.kind === "places")
      this.#watchedSinceMs = event.hidden === null ? event.timeMs : Infinity;
    else if (event.kind === "dependency-call") this.#readCall(event, event.timeMs);
    else if (event.kind === "sink-read") this.#readArrivals(event.timeMs);
  }

  #readCall({ protocol, operation, inputs, effect }: DependencyCallEvent, timeMs: number): void {
    if (effect === "none") return;
    for (const input of inputs) this.#stored.add(input);
    const isUnreadable = inputs.length === 0 && !STORING_NOTHING.has(operation);
    // The bytes of an unknown protocol may show one id and hide another.
    if (isUnreadable || protocol === "tcp") this.#unreadableCallMs = timeMs;
  }

  #readArrivals(nowMs: number): void {
    const { deliveries, newestThrough } = this.#work;
    for (const input of deliveries.justArrived) {
      if (input > (this.#newestThrough.get(deliveries.partitionOf(input)) ?? -1)) continue;
      const delayMs = nowMs - (this.#sentMs[input] ?? nowMs);
      this.#maxDelayMs = Math.max(this.#maxDelayMs, delayMs);
    }
    this.#newestThrough = new Map(newestThrough);
  }
}
