import { type Clock, delay } from "../../../../base/clock.ts";
import type { Deliveries } from "../../../checks/deliveries.ts";
import type { FeedControl } from "../../../faults/application.ts";
import type { Feed } from "./feed.ts";
import type { Feeder } from "./feeder.ts";
import { TopicFeed } from "./topic.ts";

const POLL_MS = 25;
/** How long the application gets to deliver its input. An id that an earlier fault has lost never arrives. */
const DRAIN_TIMEOUT_MS = 10_000;

interface FeedControlDependencies {
  readonly feed: Feed;
  readonly feeder: Feeder;
  readonly deliveries: Deliveries;
  /** Returns the number of the input with an id, if it has been accepted. */
  readonly inputOf: (id: string) => number | undefined;
  readonly clock: Clock;
}

/** Returns the means by which scenarios steer a feed. */
export function feedControlOf(dependencies: FeedControlDependencies): FeedControl {
  const { feed, feeder, deliveries, inputOf, clock } = dependencies;
  const topicFeed = feed instanceof TopicFeed ? feed : null;
  const inputCount = (partition: number): number =>
    deliveries.partitions.filter((each) => each === partition).length;
  const until = async (condition: () => boolean, timeoutMs: number): Promise<boolean> => {
    const endMs = clock.nowMs() + timeoutMs;
    while (!condition() && feeder.isRunning && clock.nowMs() < endMs) await delay(clock, POLL_MS);
    return condition();
  };
  return {
    topic: topicFeed?.topic ?? null,
    variants: feed.variants ?? [],
    send: async (variants) => (await feeder.sendNow(variants)).map((id) => inputOf(id) ?? null),
    inputCount,
    usePartitions: (count) => topicFeed?.usePartitions(count),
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
