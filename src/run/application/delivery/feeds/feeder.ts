import { type Clock, eventLoopTick, type Timer } from "../../../../base/clock.ts";
import { within } from "../../../../client/wait.ts";
import { type Content, IdMatcher } from "../../../../audit/checks/evidence/id-matcher.ts";
import type { InputVariant } from "../../../../timeline/run-events.ts";
import { isIrregular } from "../../../../timeline/variants.ts";
import { httpStatusOf } from "../common/http-request.ts";
import { reasonOf } from "../common/text.ts";
import type { Feed, Receipt } from "./feed.ts";

export interface FeederOptions {
  readonly feed: Feed;
  readonly clock: Clock;
  readonly firstId: number;
  /** Inputs per second, or null to adapt to the arrivals. */
  readonly rate: number | null;
  /** If it throws, the input counts as failed. */
  readonly onAccepted: (id: string, receipt: Receipt) => void;
  /** Called for an input without a variant that was not accepted, with the time that the attempt took. */
  readonly onFailed?: (id: string, error: string, latencyMs: number) => void;
  /** Called for each input, with the reason why it was not accepted or with null. */
  readonly onResult: (error: string | null, httpStatus?: number) => void;
}

/** Most of a run's CPU time is per record, and a fault that holds its request needs no more traffic than this. */
const DEFAULT_RATE = 10;
/** The interval between inputs while the application is behind. Batches must fill, and faults need traffic. */
const TRICKLE_MS = 500;
const THROUGHPUT_WINDOW_MS = 10_000;
/** The application may be behind by the work of this time, or of two of its batches. Each recovery waits for that work. */
const MAX_LAG_MS = 3_000;
const MIN_OUTSTANDING = 10;
const MAX_OUTSTANDING = 100;
/** After a delay, the feeder makes up for at most this much time. */
const MAX_CATCH_UP_MS = 50;
/** During a step, input comes this much faster than it has ever arrived, so that a slow application is never idle. */
const STEP_RATE_FACTOR = 1.25;
/** A shorter span of arrivals may be a single batch, and shows no rate. */
const MIN_RATE_SPAN_MS = 2_000;
const INPUTS_PER_TICK = 256;
/** How long `stop` waits for the inputs in flight. */
const STOP_TIMEOUT_MS = 5_000;
/** How long `sendNow` goes on. A pipe without a reader would hold it up for ever. */
const SEND_TIMEOUT_MS = 30_000;

/** Sends consecutive ids through a feed at a limited rate, and reports those that are accepted. */
export class Feeder {
  /** While true, no input is sent. */
  isPaused = false;
  /** Like `isPaused`, for a silence that must outlast the pauses which begin and end during it. */
  isSilent = false;
  /** While true, the application counts as behind, whatever has arrived. */
  isSlowed = false;
  readonly #options: FeederOptions;
  /** By id, the variant of each input that was sent with one. */
  readonly #variants = new Map<string, InputVariant>();
  /** The sends in flight, by their position in the feed. */
  readonly #inFlight = new Map<number, Promise<void>>();
  /** Its index of an id is the position of that id in the feed. */
  readonly #sent = new IdMatcher("fed");
  #sentCount = 0;
  #acceptedCount = 0;
  #state: "new" | "running" | "stopping" | "stopped" = "new";
  #stopped: Promise<void> | null = null;
  /** They wait for an input in flight to be accepted or to fail, or for the stop. */
  readonly #waiters: (() => void)[] = [];
  #timer: Timer | null = null;
  /** The arrivals of the last THROUGHPUT_WINDOW_MS, oldest first. Empty if nothing shows them. */
  readonly #samples: { readonly timeMs: number; readonly arrived: number }[] = [];
  #lastArrivedIndex = -1;
  /** The highest rate of arrivals so far, and the constant rate of the step in progress, in inputs per second. */
  #peakRate = 0;
  #stepRate: number | null = null;

  constructor(options: FeederOptions) {
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }

  /** Whether no input is in flight. */
  get isIdle(): boolean {
    return this.#inFlight.size === 0;
  }

  /** The ids that have been sent, whether they have been accepted or not. */
  get sentIds(): string[] {
    return Array.from({ length: this.#sentCount }, (_, position) => this.idAt(position));
  }

  /** The inputs per second that the application is known to keep up with, or the default rate if nothing shows arrivals. */
  get provenRate(): number {
    return this.#peakRate || DEFAULT_RATE;
  }

  /** Keeps the rate constant from the beginning of a step to its end. Between steps, the feed waits for a sink that lags. */
  holdRate(isInStep: boolean): void {
    this.#stepRate = isInStep ? Math.min(DEFAULT_RATE, STEP_RATE_FACTOR * this.provenRate) : null;
  }

  /** The recent rate of arrivals. The application may be able to handle far more. */
  get #arrivalsPerMs(): number {
    const oldest = this.#samples[0];
    const newest = this.#samples.at(-1);
    if (oldest === undefined || newest === undefined) return 0;
    return (newest.arrived - oldest.arrived) / Math.max(1, newest.timeMs - oldest.timeMs);
  }

  idAt(position: number): string {
    return String(this.#options.firstId + position);
  }

  /** Returns the variant with which an id was sent, whether it has been accepted or not. */
  variantOf(id: string): InputVariant | undefined {
    return this.#variants.get(id);
  }

  /** Returns the positions in the feed of the ids in a text or bytes, whether they have been accepted or not. */
  positionsIn(content: Content): readonly number[] {
    return this.#sent.find(content);
  }

  /** Resolves when the inputs at these positions have been accepted or have failed. */
  async whenSettled(positions: readonly number[]): Promise<void> {
    for (const position of positions) await this.#inFlight.get(position);
  }

  /** Resolves when the inputs in flight have been accepted or have failed, or when they take too long. */
  async whenIdle(): Promise<void> {
    await within(STOP_TIMEOUT_MS, Promise.all(this.#inFlight.values()), this.#options.clock);
  }

  start(): void {
    if (this.#state !== "new") return;
    this.#state = "running";
    void this.#run();
  }

  /**
   * Sends further inputs in this order, as fast as the feed takes them, and also while it is paused. Null stands for an
   * input as described. Resolves with the ids sent when each has been accepted or has failed, when that takes too long,
   * or when the feeder stops.
   */
  async sendNow(
    variants: readonly (InputVariant | null)[],
    // An invalid or unusual input must share its partition and its batch with its neighbours.
    isTogether = variants.some((variant) => isIrregular(variant ?? undefined)),
  ): Promise<string[]> {
    const { clock } = this.#options;
    const endMs = clock.nowMs() + SEND_TIMEOUT_MS;
    const goesOn = (): boolean => this.isRunning && clock.nowMs() < endMs;
    const wait = () => within(endMs - clock.nowMs(), this.#nextSettled(), clock);
    const positions: number[] = [];
    const beside = isTogether ? this.idAt(this.#sentCount) : undefined;
    for (const variant of variants) {
      while (goesOn() && this.#isFull) await wait();
      if (goesOn()) positions.push(this.#send(variant ?? undefined, beside));
    }
    for (const position of positions) while (goesOn() && this.#inFlight.has(position)) await wait();
    return positions.map((position) => this.idAt(position));
  }

  /** Reports the number of distinct ids that have arrived, and the index of the newest. */
  onProgress(arrived: number, lastArrivedIndex: number): void {
    const timeMs = this.#options.clock.nowMs();
    this.#lastArrivedIndex = lastArrivedIndex;
    this.#samples.push({ timeMs, arrived });
    while ((this.#samples[1]?.timeMs ?? timeMs) < timeMs - THROUGHPUT_WINDOW_MS)
      this.#samples.shift();
    if (timeMs - (this.#samples[0]?.timeMs ?? timeMs) >= MIN_RATE_SPAN_MS)
      this.#peakRate = Math.max(this.#peakRate, 1_000 * this.#arrivalsPerMs);
  }

  /** Resolves when no further id can be accepted. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  get #isFull(): boolean {
    return this.#inFlight.size >= this.#options.feed.maxInFlight;
  }

  #nextSettled(): Promise<void> {
    return new Promise((resolve) => void this.#waiters.push(resolve));
  }

  #wakeWaiters(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  async #stop(): Promise<void> {
    this.#state = "stopping";
    this.#timer?.cancel();
    this.#wakeWaiters();
    await this.whenIdle();
    this.#state = "stopped";
    this.#options.feed.close?.();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    let dueMs = clock.nowMs();
    let lastSentMs = -Infinity;
    while (this.#state === "running") {
      const nowMs = clock.nowMs();
      if (nowMs < dueMs) {
        await new Promise<void>((resolve) => {
          this.#timer = clock.after(dueMs - nowMs, resolve);
        });
      } else if (this.#isFull) {
        await this.#nextSettled();
      } else {
        const rate = this.#options.rate ?? this.#stepRate;
        dueMs = Math.max(dueMs, nowMs - MAX_CATCH_UP_MS) + 1_000 / (rate ?? DEFAULT_RATE);
        if (
          this.isPaused ||
          this.isSilent ||
          (rate === null && this.#isBehind() && nowMs - lastSentMs < this.#trickleMs())
        )
          continue;
        lastSentMs = nowMs;
        this.#send();
        if (this.#sentCount % INPUTS_PER_TICK === 0) await eventLoopTick();
      }
    }
  }

  /** A slow application gets half of what it handles. Otherwise each recovery would leave a larger backlog for the next. */
  #trickleMs(): number {
    const arrivalsPerMs = this.#arrivalsPerMs;
    return Math.max(TRICKLE_MS, arrivalsPerMs === 0 ? 0 : 2 / arrivalsPerMs);
  }

  /** Counts only the ids after the newest arrival, so that lost ids never slow the feed down. */
  #isBehind(): boolean {
    if (this.isSlowed) return true;
    const oldest = this.#samples[0];
    const newest = this.#samples.at(-1);
    if (oldest === undefined || newest === undefined) return false;
    const work = this.#arrivalsPerMs * Math.max(MAX_LAG_MS, 2 * this.#batchIntervalMs());
    const limit = Math.max(
      MIN_OUTSTANDING,
      Math.min(MAX_OUTSTANDING, newest.arrived - oldest.arrived, work),
    );
    return this.#acceptedCount - 1 - this.#lastArrivedIndex + this.#inFlight.size >= limit;
  }

  /** Returns the median of the gaps between the recent arrivals, weighted by their length. A short outage does not change it. */
  #batchIntervalMs(): number {
    const samples = this.#samples;
    const ends = samples.filter(
      ({ arrived }, index) =>
        index === samples.length - 1 || arrived !== samples[index - 1]?.arrived,
    );
    const gapsMs = ends.map(({ timeMs }, index) => timeMs - (ends[index - 1]?.timeMs ?? timeMs));
    let restMs = gapsMs.reduce((sum, gapMs) => sum + gapMs, 0) / 2;
    return gapsMs.sort((a, b) => b - a).find((gapMs) => (restMs -= gapMs) <= 0) ?? 0;
  }

  /** Returns the position of the input in the feed. */
  #send(variant?: InputVariant, beside?: string): number {
    const position = this.#sentCount;
    const id = this.idAt(position);
    this.#sentCount += 1;
    this.#sent.add(id);
    if (variant !== undefined) this.#variants.set(id, variant);
    const sending = this.#deliver(id, variant, beside).finally(() => {
      this.#inFlight.delete(position);
      this.#wakeWaiters();
    });
    this.#inFlight.set(position, sending);
    return position;
  }

  async #deliver(id: string, variant?: InputVariant, beside?: string): Promise<void> {
    const { feed, clock, onAccepted, onFailed, onResult } = this.#options;
    const sentMs = clock.nowMs();
    try {
      const receipt = await feed.send(id, variant, beside);
      if (this.#state === "stopped") return;
      onAccepted(id, { variant, latencyMs: Math.ceil(clock.nowMs() - sentMs), ...receipt });
      this.#acceptedCount += 1;
      onResult(null);
    } catch (error) {
      if (this.#state === "stopped") return;
      if (variant === undefined) onFailed?.(id, reasonOf(error), clock.nowMs() - sentMs);
      onResult(reasonOf(error), httpStatusOf(error));
    }
  }
}
