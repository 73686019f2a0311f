import { isDependencyFault } from "../../../faults/model/plan.ts";
import { isTimeOrigin } from "../../../timeline/run-events.ts";
import type { AuditSource, RecordedFault } from "../../../timeline/source.ts";
import type { FaultEvent, Timeline } from "../results/types.ts";

const MAX_BUCKETS = 1000;
const MIN_BUCKET_MS = 100;

/** Traffic this long before or after a fault still counts as traffic during the fault. */
const NEARBY_MS = 1000;

/** When the application was active, and how many of its records were acknowledged. */
export class TrafficMeter {
  readonly #source: AuditSource;
  readonly #isRun: boolean;
  readonly #startMs: number;
  readonly #bucketMs: number;
  readonly #acknowledged: number[];
  readonly #isActive: boolean[];

  constructor(source: AuditSource) {
    this.#source = source;
    const originMs = originOf(source);
    this.#isRun = originMs !== undefined;
    this.#startMs = originMs ?? source.startMs;
    const durationMs = Math.max(1, source.endMs - this.#startMs);
    this.#bucketMs = bucketWidthFor(durationMs);
    const length = Math.ceil(durationMs / this.#bucketMs);
    this.#acknowledged = Array.from({ length }, () => 0);
    this.#isActive = Array.from({ length }, () => false);
  }

  /** Notes a request that produced, fetched or committed. */
  note(timeMs: number, acknowledgedCount = 0): void {
    const bucket = this.#bucketOf(timeMs);
    this.#isActive[bucket] = true;
    this.#acknowledged[bucket] = (this.#acknowledged[bucket] ?? 0) + acknowledgedCount;
  }

  /** Whether the application was active while a fault was in force, or right before or after. */
  hasMet({ kind, scenario, startMs, endMs }: RecordedFault): boolean {
    // A request or call triggers these faults, so they always meet traffic, even if the application then waits in silence.
    if (scenario !== null || isDependencyFault({ kind })) return true;
    const first = this.#bucketOf(startMs - NEARBY_MS);
    const last = this.#bucketOf((endMs ?? Infinity) + NEARBY_MS);
    return this.#isActive.slice(first, last + 1).includes(true);
  }

  /** Returns the timeline, with the partitions that `isUsed` selects. */
  timeline(isUsed: (topicId: string, partition: number) => boolean): Timeline {
    const { endMs, nodeIds, faults, partitionStates } = this.#source;
    const firstActive = this.#isRun ? 0 : Math.max(this.#isActive.indexOf(true), 0);
    const first = Math.min(firstActive, this.#bucketOf(faults[0]?.startMs ?? Infinity));
    return {
      startMs: this.#startMs + first * this.#bucketMs,
      endMs,
      nodeIds,
      faults: faults.map(toFaultEvent),
      partitionChanges: partitionStates
        .filter(({ topicId, partition }) => isUsed(topicId, partition))
        .map(({ timeMs, topic, partition, leader, leaderEpoch, isr, isUnclean }) => {
          return { timeMs, topic, partition, leader, leaderEpoch, isr, isUnclean };
        }),
      bucketMs: this.#bucketMs,
      acknowledged: this.#acknowledged.slice(first),
    };
  }

  #bucketOf(timeMs: number): number {
    const bucket = Math.floor((timeMs - this.#startMs) / this.#bucketMs);
    return Math.max(0, Math.min(bucket, this.#isActive.length - 1));
  }
}

function originOf(source: AuditSource): number | undefined {
  for (const event of source.runEvents()) if (isTimeOrigin(event)) return event.timeMs;
  return undefined;
}

export function toFaultEvent(fault: RecordedFault): FaultEvent {
  const { description, scenario, nodeIds, startMs, endMs } = fault;
  // The supervisor records no other kind.
  const kind = fault.kind as FaultEvent["kind"];
  return { kind, description, scenario, nodeIds, startMs, endMs };
}

/** Returns the first of 100, 200, 500, 1000, 2000… ms that needs at most `MAX_BUCKETS` buckets. */
function bucketWidthFor(durationMs: number): number {
  for (let decadeMs = MIN_BUCKET_MS; ; decadeMs *= 10) {
    const factor = [1, 2, 5].find((each) => each * decadeMs * MAX_BUCKETS >= durationMs);
    if (factor !== undefined) return factor * decadeMs;
  }
}
