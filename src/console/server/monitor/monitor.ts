import type { Clock, Timer } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { Connection } from "../../api/types.ts";
import { History } from "./history.ts";
import type { Reading } from "./reader.ts";
import { EMPTY_SAMPLE, nextSample, type Sample } from "./sample.ts";

export interface MonitorDependencies {
  readonly clock: Clock;
  /** Rejects with a ClusterError if no broker responds. */
  readonly read: () => Promise<Reading>;
  /** Sampling has stopped, because no page is open. */
  readonly onIdle: () => void;
}

/** The pause between samples is a second, and a second more for each so many partitions. */
const PARTITIONS_PER_EXTRA_SECOND = 5000;
/** Sampling stops when no page has requested anything for this long. */
export const IDLE_MS = 10 * 60_000;

/**
 * Samples a cluster while a page is open, once for all pages. A cluster whose console is never opened
 * receives no request.
 */
export class Monitor {
  readonly history = new History();
  readonly #dependencies: MonitorDependencies;
  #sample = EMPTY_SAMPLE;
  #problem: string | null = null;
  #lastUseMs = -Infinity;
  /** Resolves with the first sample since the monitor was idle. Null while it is idle. */
  #awakening: Promise<void> | null = null;
  /** The sample in progress, or the last one. */
  #sampling: Promise<void> = Promise.resolve();
  /** The sample that starts when the one in progress is complete. */
  #queued: Promise<void> | null = null;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(dependencies: MonitorDependencies) {
    this.#dependencies = dependencies;
  }

  get connection(): Connection {
    return { problem: this.#problem, sampledAtMs: this.#sample.timeMs };
  }

  /** Returns the latest sample. It waits for the cluster only if the monitor was idle. */
  async latest(): Promise<Sample> {
    this.#lastUseMs = this.#dependencies.clock.nowMs();
    await (this.#awakening ??= this.#enqueue());
    return this.#sample;
  }

  /** Returns a sample that starts after this call, or the last known if the cluster is unreachable. */
  async fresh(): Promise<Sample> {
    this.#lastUseMs = this.#dependencies.clock.nowMs();
    const sampling = this.#enqueue();
    this.#awakening ??= sampling;
    await sampling;
    return this.#sample;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #enqueue(): Promise<void> {
    return (this.#queued ??= this.#sampling.then(() => {
      this.#queued = null;
      this.#timer?.cancel();
      return (this.#sampling = this.#takeSample().then(() => this.#schedule()));
    }));
  }

  #schedule(): void {
    if (this.#isClosed) return;
    const { clock, onIdle } = this.#dependencies;
    const pauseMs = 1000 * (1 + this.#sample.partitions.length / PARTITIONS_PER_EXTRA_SECOND);
    this.#timer = clock.after(pauseMs, () => {
      if (clock.nowMs() - this.#lastUseMs < IDLE_MS) {
        void this.#enqueue();
        return;
      }
      this.#awakening = null;
      onIdle();
    });
  }

  async #takeSample(): Promise<void> {
    const { clock, read } = this.#dependencies;
    try {
      const reading = await read();
      const previous = this.#sample;
      const timeMs = clock.wallMs();
      this.#setProblem(null);
      this.#sample = nextSample(previous, reading, timeMs);
      this.history.addSample(previous, this.#sample, timeMs);
    } catch (error) {
      // Even a bug is shown and not thrown: in a test cluster, this process also owns the nodes.
      this.#setProblem(error instanceof ClusterError ? error.message : String(error));
      this.history.addGap(clock.wallMs());
    }
  }

  #setProblem(problem: string | null): void {
    const hasChanged = (problem === null) !== (this.#problem === null);
    this.#problem = problem;
    if (!hasChanged) return;
    this.history.addEvent(
      problem === null
        ? { kind: "connection", severity: "info", description: "The cluster is reachable" }
        : { kind: "connection", severity: "warning", description: "The cluster is unreachable" },
      this.#dependencies.clock.wallMs(),
    );
  }
}
