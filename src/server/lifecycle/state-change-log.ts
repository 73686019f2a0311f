import type { Logger } from "../../base/logger.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import { NO_LEADER, type PartitionImage } from "../metadata/image.ts";

/** Max partitions that a summary names for each transition. */
const MAX_EXAMPLES = 5;
/** Max transitions that a summary lists. */
const MAX_TRANSITIONS = 20;

/**
 * Logs the leader and ISR changes in a metadata delta, like Kafka's state change log. One broker
 * failure can change thousands of partitions, so a delta gets at most one line for leaders and one
 * for ISRs. The individual partitions are logged at debug level. New partitions are not changes.
 */
export function logStateChanges(
  logger: Logger,
  { previous, image, changedTopics }: MetadataDelta,
): void {
  const leaders = new Summary("leader");
  const isrs = new Summary("ISR");
  for (const { name: topic, topicId, partitions } of changedTopics) {
    const before = previous.topicsById.get(topicId)?.partitions ?? [];
    for (const partition of partitions) {
      const { partitionIndex, leader, leaderEpoch, isr } = partition;
      const old = before[partitionIndex];
      if (old === undefined || old === partition) continue;
      const leaderChange = describeLeaderChange(old, partition);
      const isrChange = describeIsrChange(old, partition);
      if (leaderChange === null && isrChange === null) continue;
      if (leaderChange !== null) leaders.add(leaderChange, `${topic}-${partitionIndex}`);
      if (isrChange !== null) isrs.add(isrChange, `${topic}-${partitionIndex}`);
      const fields = { topic, partitionIndex, leader, leaderEpoch, isr };
      logger.debug(fields, "Partition state changed");
    }
  }
  leaders.log(logger, image.offset);
  isrs.log(logger, image.offset);
}

/** The partitions whose leader or ISR has changed, grouped by transition. */
class Summary {
  readonly #subject: string;
  readonly #transitions = new Map<string, { count: number; readonly examples: string[] }>();
  #partitionCount = 0;

  constructor(subject: string) {
    this.#subject = subject;
  }

  add(transition: string, partition: string): void {
    const group = this.#transitions.get(transition) ?? { count: 0, examples: [] };
    this.#transitions.set(transition, group);
    this.#partitionCount += 1;
    group.count += 1;
    if (group.examples.length < MAX_EXAMPLES) group.examples.push(partition);
  }

  log(logger: Logger, metadataOffset: number): void {
    const partitionCount = this.#partitionCount;
    if (partitionCount === 0) return;
    const groups = [...this.#transitions]
      .slice(0, MAX_TRANSITIONS)
      .map(([text, { count, examples }]) => `${text} (${abridged(examples, count, ", ")})`);
    const partitions = partitionCount === 1 ? "1 partition" : `${partitionCount} partitions`;
    logger.info(
      { partitionCount, metadataOffset },
      `The ${this.#subject} of ${partitions} changed: ${abridged(groups, this.#transitions.size, "; ")}`,
    );
  }
}

function abridged(items: readonly string[], totalCount: number, separator: string): string {
  const omittedCount = totalCount - items.length;
  return items.join(separator) + (omittedCount > 0 ? ` and ${omittedCount} more` : "");
}

function describeLeaderChange(old: PartitionImage, { leader }: PartitionImage): string | null {
  if (old.leader === leader) return null;
  const nameOf = (id: number): string => (id === NO_LEADER ? "no leader" : `broker ${id}`);
  return `from ${nameOf(old.leader)} to ${nameOf(leader)}`;
}

function describeIsrChange(old: PartitionImage, { isr }: PartitionImage): string | null {
  // Sorted, so that partitions whose replicas differ only in their order share a transition.
  const textOf = (ids: readonly number[]): string => ids.toSorted((a, b) => a - b).join(",");
  const from = textOf(old.isr);
  const to = textOf(isr);
  return from === to ? null : `from [${from}] to [${to}]`;
}
