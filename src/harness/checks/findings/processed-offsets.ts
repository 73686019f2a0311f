import type { Doubt, ProcessedOffset } from "../types.ts";
import { getOrCreate } from "../evidence/collections.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import { OffsetSet } from "../evidence/offset-set.ts";
import { quote } from "./text.ts";

/** The offsets that the application has processed. */
export class ProcessedOffsets {
  /** By topic, group (undefined for every group) and partition. */
  readonly #topics = new Map<string, Map<string | undefined, Map<number, OffsetSet>>>();
  /** The lists in `#topics` that have been compared with a group's commits. */
  readonly #compared = new Set<Map<number, OffsetSet>>();

  constructor(processed: readonly ProcessedOffset[]) {
    for (const { topic, group, partition, offset } of processed) {
      const groups = getOrCreate(
        this.#topics,
        topic,
        () => new Map<string | undefined, Map<number, OffsetSet>>(),
      );
      const partitions = getOrCreate(groups, group, () => new Map<number, OffsetSet>());
      getOrCreate(partitions, partition, () => new OffsetSet()).add(Number(offset));
    }
  }

  /** Returns what a group has processed, or null if the list is only about other topics or groups. */
  of({ log, group }: GroupProgress): OffsetSet | null {
    const groups = this.#topics.get(log.topic);
    const lists = [groups?.get(group), groups?.get(undefined)].filter((each) => each !== undefined);
    if (lists.length === 0 && this.#topics.size > 0) return null;
    const offsets = new OffsetSet();
    for (const partitions of lists) {
      this.#compared.add(partitions);
      offsets.addAll(partitions.get(log.partition)?.ranges() ?? []);
    }
    return offsets;
  }

  /** Returns a doubt for each topic and group that `of` has not matched, as with a misspelled name. */
  doubts(): Doubt[] {
    return [...this.#topics].flatMap(([topic, groups]) =>
      [...groups]
        .filter(([, partitions]) => !this.#compared.has(partitions))
        .map(([group]) => {
          const committer = group === undefined ? "any group" : `group ${quote(group)}`;
          return {
            reason: `The processed offsets of topic ${quote(topic)} were not checked: the audit found no offset commit by ${committer} to compare them with.`,
            remedy: "Check the names of the topic and the group.",
          };
        }),
    );
  }
}
