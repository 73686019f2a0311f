import { type Clock, delay } from "../../../../base/clock.ts";
import type { Deliveries } from "../../../checks/deliveries.ts";
import type { FeedControl } from "../../../faults/application.ts";
import type { Feeder } from "./feeder.ts";
import type { TopicFeed } from "./topic.ts";

const POLL_MS = 25;
/** How long the application gets to deliver its input. An id that an earlier fault has lost never arrives. */
const DRAIN_TIMEOUT_MS = 10_000;

interface FeedControlDependencies {
  readonly feed: TopicFeed;
  readonly feeder: Feeder;
  readonly deliveries: Deliveries;
  readonly clock: Clock;
}

/** Returns the means by which scenarios steer a topic feed. */
export function feedControlOf(dependencies: FeedControlDependencies): FeedControl {
  const { feed, feeder, deliveries, clock } = dependencies;
  const inputCount = (partition: number): number =>
    deliveries.partitions.filter((each) => each === partition).length;
  const until = async (condition: () => boolean, timeoutMs: number): Promise<boolean> => {
    const endMs = clock.nowMs() + timeoutMs;
    while (!condition() && feeder.isRunning && clock.nowMs() < endMs) await delay(clock, POLL_MS);
    return condition();
  };
  return {
    topic: feed.topic,
    inputCount,
    usePartitions: (count) => feed.usePartitions(count),
    waitForInputs: (partition, count, timeoutMs) =>
      until(() => inputCount(partition) >= count, timeoutMs),
    async whileDrained(action) {
      feeder.isPaused = true;
      try {
        const hasArrived = (): boolean =>
          deliveries.sinks.length === 0 || deliveries.firstPending === deliveries.ids.length;
        await until(() => feeder.isIdle && hasArrived(), DRAIN_TIMEOUT_MS);
        await action();
      } finally {
        feeder.isPaused = false;
      }
    },
  };
}
