import type { Deliveries } from "../inputs/deliveries.ts";
import type { ServedFetch } from "../processes/process-traffic.ts";

/**
 * Returns the partitions, as `TOPIC-PARTITION`, of which one of these fetches has delivered an input that is still pending. A
 * fetch starts at the consumer's position, so it has delivered at least the oldest such input from before its response.
 * Only a feed that is a topic shows which partition has an input. With any other, each partition may have it.
 */
export function partitionsWithQueue(
  deliveries: Deliveries,
  fetches: readonly ServedFetch[],
): string[] {
  const inputTopic = deliveries.source?.topic ?? null;
  const pending = deliveries.pendingInputs().filter((input) => !deliveries.isLongOvertaken(input));
  const hasQueue = ({ topic, partition, timeMs }: ServedFetch): boolean =>
    pending.some(
      (input) =>
        (deliveries.acceptedMs[input] ?? Infinity) <= timeMs &&
        (inputTopic === null ||
          (topic === inputTopic && deliveries.partitionOf(input) === partition)),
    );
  return fetches.filter(hasQueue).map(({ topic, partition }) => `${topic}-${partition}`);
}
