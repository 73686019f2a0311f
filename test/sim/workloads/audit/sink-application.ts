import { randomBelow } from "../../../../src/base/random.ts";
import type { ClientWorld, TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import { ConsumingApplication, type RecordHandler } from "./consumer.ts";

/**
 * The ways in which an application with a sink can behave once a fault has hit it.
 *
 * - `correct`, and `pauses`, which stops for less than the recovery timeout, deliver every input.
 * - `drops` discards some inputs. `commits-early` loses those that it holds at a crash.
 * - `hangs` stops, and `abandons-partition` stops reading one partition, until their next restart.
 */
export const BEHAVIORS = [
  "correct",
  "drops",
  "hangs",
  "commits-early",
  "abandons-partition",
  "pauses",
] as const;
export type Behavior = (typeof BEHAVIORS)[number];

export const APPLICATION = "invoicing";
export const INPUT_TOPIC = { name: "requests", partitionCount: 2 };
export const RECOVERY_TIMEOUT_MS = 5_000;
const PAUSE_MS = 0.6 * RECOVERY_TIMEOUT_MS;
const DROP_ONE_IN = 8;

/** A consumer that writes the key of each record to a sink. It knows what it has done, which a run can only observe. */
export class SinkApplication implements RecordHandler {
  /** The ids that it has written, in order. */
  readonly sink: string[] = [];
  readonly consumer: ConsumingApplication;
  /** Whether it has ever stopped working on a partition, so that only a restart would help. */
  hasStalled = false;
  readonly #world: ClientWorld;
  readonly #behavior: Behavior;
  #isHit = false;
  #isStalled = false;
  #pausedUntilMs = 0;

  constructor(world: ClientWorld, behavior: Behavior) {
    this.#world = world;
    this.#behavior = behavior;
    const options = {
      name: APPLICATION,
      topic: INPUT_TOPIC,
      isMember: true,
      isReadCommitted: true,
      autoOffsetReset: "earliest",
      commitsBeforeProcessing: behavior === "commits-early",
      commitsAhead: false,
      commitsInTransaction: false,
      stopsEarly: true,
    } as const;
    this.consumer = new ConsumingApplication(world, options, this);
  }

  /** Sets off its defect, when the first faults have ended. */
  onHit(): void {
    if (this.#isHit) return;
    this.#isHit = true;
    this.#isStalled = this.#behavior === "hangs" || this.#behavior === "abandons-partition";
    this.hasStalled = this.#isStalled;
    if (this.#behavior === "pauses") this.#pausedUntilMs = this.#world.clock.nowMs + PAUSE_MS;
  }

  onCrash(): void {
    this.#isStalled = false;
  }

  wants({ partitionIndex }: TopicPartition): boolean {
    if (this.#isStalled) return this.#behavior === "abandons-partition" && partitionIndex > 0;
    return this.#world.clock.nowMs >= this.#pausedUntilMs;
  }

  handle(key: string): void {
    const mayDrop = this.#isHit && this.#behavior === "drops";
    if (!mayDrop || randomBelow(this.#world.random, DROP_ONE_IN) > 0) this.sink.push(key);
  }
}
