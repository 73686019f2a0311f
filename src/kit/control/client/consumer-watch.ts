import { SystemClock } from "../../../base/clock.ts";
import type { TopicGroup } from "../../../client/groups.ts";
import type { IdTally } from "./id-tally.ts";

/** How far a topic's consumer groups have committed a traffic's records. */
export interface Progress {
  readonly groups: readonly string[];
  /** The groups that have not committed past the last records. */
  readonly behind: readonly {
    readonly group: string;
    /** Whether it has ever had an offset. Some consumers keep their position in their own store. */
    readonly commits: boolean;
    /** Its lag and its state, as sentences. */
    readonly description: string;
  }[];
  /** The number of records that the groups have yet to commit, up to the traffic's last. It includes older records. */
  readonly lag: number;
  /** Whether the topic has the id in a record that a group has not committed past. */
  readonly isUnreached: (id: string) => boolean;
}

/** The number of readings of the groups that are kept. They span a few seconds. */
const KEPT_READINGS = 20;

const clock = new SystemClock();

/** Follows the consumer groups of a topic: those that have had members on it during a traffic, or have committed its records. */
export class ConsumerWatch {
  readonly #topic: string;
  readonly #readGroups: () => Promise<readonly TopicGroup[]>;
  /** The groups, each with whether it has ever had a committed offset. */
  readonly #commits = new Map<string, boolean>();
  /** The latest readings of the groups, each with the time at which it ended. */
  #readings: readonly { readonly timeMs: number; readonly views: readonly TopicGroup[] }[] = [];

  constructor(topic: string, readGroups: () => Promise<readonly TopicGroup[]>) {
    this.#topic = topic;
    this.#readGroups = readGroups;
  }

  get groups(): readonly string[] {
    return [...this.#commits.keys()];
  }

  /** Whether each consumer that was seen has left its group, as at the end of its test. */
  get hasEnded(): boolean {
    const { views = [] } = this.#readings.at(-1) ?? {};
    return this.#commits.size > 0 && views.length > 0 && views.every((each) => !each.hasMembers);
  }

  /** Reads the groups. `inTopic` reveals those that have come and gone between two readings, or that assign partitions themselves. */
  async update(inTopic?: IdTally): Promise<readonly TopicGroup[]> {
    const views = await this.#readGroups();
    this.#readings = [...this.#readings, { timeMs: clock.nowMs(), views }].slice(-KEPT_READINGS);
    for (const { group, hasMembers, offsets } of views) {
      const hasConsumed = offsets.some(
        ({ partition, offset }) => offset > (inTopic?.ranges.get(partition)?.first ?? Infinity),
      );
      if (hasMembers || hasConsumed || this.#commits.has(group))
        this.#commits.set(group, offsets.length > 0 || this.#commits.get(group) === true);
    }
    return views;
  }

  /**
   * Returns the offset of a partition that all groups are known to have committed by a time. Any of them may write the sink, so
   * the function also counts those that join later.
   */
  committedBy(timeMs: number): (partition: number) => number {
    const { views = [] } = this.#readings.findLast((each) => each.timeMs <= timeMs) ?? {};
    const offsets = new Map(
      Array.from(
        Map.groupBy(views, ({ group }) => group),
        ([group, own]) => [group, offsetsIn(own)],
      ),
    );
    return (partition) =>
      this.#commits.size === 0
        ? 0
        : Math.min(...this.groups.map((group) => offsets.get(group)?.get(partition) ?? 0));
  }

  async progressIn(inTopic: IdTally): Promise<Progress> {
    const all = await this.update(inTopic);
    const behind = [...this.#commits].flatMap(([group, commits]) => {
      // A group has no view while its coordinator does not respond, and two while a former coordinator still does.
      const views = all.filter((each) => each.group === group);
      const offsets = offsetsIn(views);
      const lags = [...inTopic.ranges].flatMap(([partition, { first, last }]) => {
        const lag = last + 1 - Math.max(first, offsets.get(partition) ?? 0);
        return lag > 0 ? `${lag} in ${this.#topic}-${partition}` : [];
      });
      if (lags.length === 0) return [];
      return { group, commits, offsets, description: describe(group, commits, views, lags) };
    });
    const isUnreached = (id: string): boolean =>
      inTopic
        .copiesOf(id)
        .some(({ partition, offset }) =>
          behind.some(({ offsets }) => (offsets.get(partition) ?? 0) <= offset),
        );
    const lag = behind
      .flatMap(({ offsets }) =>
        [...inTopic.ranges].map(([at, { last }]) => last + 1 - (offsets.get(at) ?? 0)),
      )
      .reduce((sum, each) => sum + Math.max(0, each), 0);
    // Before a group is known, its lag is not 0.
    return {
      groups: this.groups,
      behind,
      lag: this.groups.length === 0 ? Infinity : lag,
      isUnreached,
    };
  }
}

/** Returns the highest offset in the views of one group, by partition. */
function offsetsIn(views: readonly TopicGroup[]): Map<number, number> {
  const sorted = views.flatMap((each) => each.offsets).sort((a, b) => a.offset - b.offset);
  return new Map(sorted.map(({ partition, offset }) => [partition, offset]));
}

function describe(
  group: string,
  commits: boolean,
  views: readonly TopicGroup[],
  lags: readonly string[],
): string {
  if (views.length === 0 && commits) return `The offsets of group ${group} cannot be read.`;
  const members = views.some(({ hasMembers }) => hasMembers)
    ? "still has a member on the topic."
    : "has no member on the topic: its consumer has ended, or is stuck outside its poll loop, as in an endless retry of a commit. After an error, a consumer must poll again, or be restarted.";
  return `Group ${group} ${commits ? "" : "has never committed, and "}has a lag of ${lags.join(", ")}. It ${members}`;
}
