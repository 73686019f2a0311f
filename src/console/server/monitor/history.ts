import type { ClusterEvent, Series } from "../../api/types.ts";
import { type Change, changesBetween } from "./events.ts";
import { MAX_SAMPLE_GAP_MS, type Sample } from "./sample.ts";

export const MAX_POINTS = 600;
export const MAX_EVENTS = 500;

/** The values at `History.#timesMs`. A newer column lacks the oldest ones. */
type Column = (number | null)[];

/** The recent past of a cluster: its throughput, the lag of each group, and what has changed. */
export class History {
  readonly #timesMs: number[] = [];
  readonly #throughput: Column = [];
  readonly #lags = new Map<string, Column>();
  readonly #events: ClusterEvent[] = [];
  #nextEventId = 1;

  get events(): readonly ClusterEvent[] {
    return this.#events;
  }

  get throughput(): Series {
    return this.#seriesOf(this.#throughput);
  }

  lagOf(groupId: string): Series {
    return this.#seriesOf(this.#lags.get(groupId) ?? []);
  }

  /** Records a sample that was taken at `timeMs`. */
  addSample(previous: Sample, sample: Sample, timeMs: number): void {
    if (previous.timeMs !== null) {
      if (timeMs - previous.timeMs > MAX_SAMPLE_GAP_MS) this.addGap(timeMs - 1);
      for (const change of changesBetween(previous, sample)) this.addEvent(change, timeMs);
    }
    const throughput = previous.timeMs === null || !sample.isCurrent ? null : throughputOf(sample);
    for (const groupId of sample.groups.keys()) {
      if (!this.#lags.has(groupId)) this.#lags.set(groupId, []);
    }
    this.#addPoint(timeMs, throughput, (id) => {
      const summary = sample.groups.get(id)?.summary;
      return sample.isCurrent && summary?.isCurrent === true && summary.isLagComplete
        ? summary.lag
        : null;
    });
    for (const [groupId, lags] of this.#lags) {
      // A group is missing for a moment while its coordinator moves, so its history ages out.
      const isGone = !sample.groups.has(groupId) && lags.every((lag) => lag === null);
      if (isGone) this.#lags.delete(groupId);
    }
  }

  /** Records that nothing is known about the cluster at `timeMs`. */
  addGap(timeMs: number): void {
    this.#addPoint(timeMs, null, () => null);
  }

  addEvent(change: Change, timeMs: number): void {
    append(this.#events, { id: this.#nextEventId++, timeMs, ...change }, MAX_EVENTS);
  }

  #addPoint(
    timeMs: number,
    throughput: number | null,
    lagOf: (groupId: string) => number | null,
  ): void {
    append(this.#timesMs, timeMs, MAX_POINTS);
    append(this.#throughput, throughput, MAX_POINTS);
    for (const [groupId, lags] of this.#lags) append(lags, lagOf(groupId), MAX_POINTS);
  }

  #seriesOf(values: Column): Series {
    return { timesMs: this.#timesMs.slice(this.#timesMs.length - values.length), values };
  }
}

function throughputOf({ topics }: Sample): number {
  return [...topics.values()]
    .filter(({ summary }) => !summary.isInternal)
    .reduce((sum, { summary }) => sum + (summary.recordsPerSecond ?? 0), 0);
}

function append<T>(list: T[], item: T, maxLength: number): void {
  if (list.push(item) > maxLength) list.shift();
}
