import { type Random, randomBelow } from "../../base/random.ts";

/** Usual max one-way latency, in milliseconds. */
const LATENCY_MS = 0.5;

interface LinksListener {
  onBlocked(from: string, to: string): void;
  onHealed(): void;
}

/** The network links between machines. Each direction can be delayed or blocked independently. */
export class SimLinks {
  /** The bandwidth of each connection in each direction. It applies to later messages. */
  bitsPerSecond = Infinity;
  readonly #random: Random;
  readonly #listener: LinksListener;
  /** Blocked directions, each with an id that distinguishes this block from earlier ones. */
  readonly #blocks = new Map<string, number>();
  readonly #delaysMs = new Map<string, number>();
  #blockCount = 0;

  constructor(dependencies: { readonly random: Random }, listener: LinksListener) {
    this.#random = dependencies.random;
    this.#listener = listener;
  }

  /**
   * Blocks traffic in one direction. Messages in flight wait, and are delivered if the link heals
   * in time.
   */
  block(from: string, to: string): void {
    const direction = directionOf(from, to);
    if (this.#blocks.has(direction)) return;
    this.#blockCount += 1;
    this.#blocks.set(direction, this.#blockCount);
    this.#listener.onBlocked(from, to);
  }

  /**
   * Blocks traffic between machines of different groups. A machine in no group still reaches all
   * others.
   */
  partition(groups: readonly (readonly string[])[]): void {
    for (const [index, group] of groups.entries()) {
      for (const other of groups.flatMap((machines, at) => (at === index ? [] : machines))) {
        for (const machine of group) this.block(machine, other);
      }
    }
  }

  heal(from: string, to: string): void {
    if (this.#blocks.delete(directionOf(from, to))) this.#listener.onHealed();
  }

  /** Removes all blocks and delays. */
  healAll(): void {
    this.#blocks.clear();
    this.#delaysMs.clear();
    this.#listener.onHealed();
  }

  /** Adds `delayMs` to the latency of later messages in this direction. 0 removes the delay. */
  delay(from: string, to: string, delayMs: number): void {
    this.#delaysMs.set(directionOf(from, to), delayMs);
  }

  isBlocked(from: string, to: string): boolean {
    return this.#blocks.size > 0 && this.#blocks.has(directionOf(from, to));
  }

  /** Returns the unique id of the block on this direction, or null if it is not blocked. */
  blockId(from: string, to: string): number | null {
    return this.#blocks.get(directionOf(from, to)) ?? null;
  }

  /**
   * Draws the latency of one message, including any added delay. One in 50 may take ten times as
   * long as usual.
   */
  latencyMs(from: string, to: string): number {
    const fraction = (this.#random.uint32() + 1) / 2 ** 32;
    const latencyMs = randomBelow(this.#random, 50) === 0 ? 10 * LATENCY_MS : LATENCY_MS;
    if (this.#delaysMs.size === 0) return latencyMs * fraction;
    return latencyMs * fraction + (this.#delaysMs.get(directionOf(from, to)) ?? 0);
  }
}

function directionOf(from: string, to: string): string {
  return `${from} > ${to}`;
}
