import { type Clock, delay } from "../../../../base/clock.ts";
import { must } from "../../../../base/assert.ts";
import { ignore } from "../../../../base/ignore.ts";
import type { Deliveries } from "../../../../audit/checks/inputs/deliveries.ts";
import type { FeedControl } from "../../../../faults/model/application.ts";
import type { EventSink } from "../../../../timeline/writer.ts";
import type { Feed } from "./feed.ts";
import type { Feeder } from "./feeder.ts";
import { TopicFeed } from "./topic.ts";

const POLL_MS = 25;
/** How long the application gets to deliver its input. A batch or a window may need more input. */
const DRAIN_TIMEOUT_MS = 10_000;
/** The feed rests while awaited output keeps arriving. After this time without any, a batch may need more input. */
const REST_MS = 2_000;
/** The keys decide the partitions, so it may take several tries until each has got a transaction. */
const MAX_MARKER_ROUNDS = 5;

interface FeedControlDependencies {
  readonly feed: Feed;
  readonly isStored: boolean;
  readonly feeder: Feeder;
  readonly timeline: EventSink;
  readonly deliveries: Deliveries;
  /** Returns the number of the input with an id, if it has been accepted. */
  readonly inputOf: (id: string) => number | undefined;
  readonly clock: Clock;
}

/** Returns the means by which scenarios steer a feed. */
export function feedControlOf(dependencies: FeedControlDependencies): FeedControl {
  const { feed, isStored, feeder, timeline, deliveries, clock } = dependencies;
  const topicFeed = feed instanceof TopicFeed ? feed : null;
  const inputCount = (partition: number): number => deliveries.inputCounts.get(partition) ?? 0;
  const until = async (condition: () => boolean, timeoutMs: number): Promise<boolean> => {
    const endMs = clock.nowMs() + timeoutMs;
    while (!condition() && feeder.isRunning && clock.nowMs() < endMs) await delay(clock, POLL_MS);
    return condition();
  };
  return {
    topic: topicFeed?.topic ?? null,
    variants: feed.variants ?? [],
    ...sendingOf(dependencies, topicFeed),
    async whileSilent(action) {
      feeder.isSilent = true;
      await action().finally(() => (feeder.isSilent = false));
    },
    arrivedCount: () => deliveries.arrivedCount,
    haveArrived: (inputs) =>
      inputs.every((input) => input !== null && deliveries.hasArrived(input)),
    async waitForOutput(inputs, idleMs) {
      let pending = inputs;
      let progressMs = clock.nowMs();
      await until(() => {
        const rest = pending.filter((each) => deliveries.isPending(each));
        const nowMs = clock.nowMs();
        if (rest.length < pending.length) [pending, progressMs] = [rest, nowMs];
        feeder.isPaused = nowMs < progressMs + REST_MS;
        return pending.length === 0 || nowMs > progressMs + idleMs;
      }, Infinity);
      feeder.isPaused = false;
      return pending.length === 0;
    },
    isStored,
    inputCount,
    usePartitions: (count) => topicFeed?.usePartitions(count),
    async remove(removal) {
      await feeder.whenIdle();
      timeline.append({ kind: "inputs-removed" });
      // The feed closes its connections when the run is ending.
      await topicFeed?.remove(removal).catch((error: unknown) => {
        if (feeder.isRunning) throw error;
      });
    },
    waitForInputs: (partition, count, timeoutMs) =>
      until(() => inputCount(partition) >= count, timeoutMs),
    async whileDrained(action) {
      feeder.isPaused = true;
      try {
        const hasArrived = (): boolean =>
          deliveries.pendingInputs().every((input) => deliveries.isLongOvertaken(input));
        await until(() => feeder.isIdle && hasArrived(), DRAIN_TIMEOUT_MS);
        await action();
      } finally {
        feeder.isPaused = false;
      }
    },
  };
}

/** Returns the means to send inputs besides those that flow. */
function sendingOf(
  { feed, feeder, timeline, deliveries, inputOf }: FeedControlDependencies,
  topicFeed: TopicFeed | null,
): Pick<
  FeedControl,
  "send" | "repeat" | "abortCopies" | "pileUp" | "sendBurst" | "partitionCount" | "endWithMarkers"
> {
  const send = async (...args: Parameters<Feeder["sendNow"]>): Promise<(number | null)[]> => {
    const inputs = (await feeder.sendNow(...args)).map((id) => inputOf(id));
    return args[0].map((_, at) => inputs[at] ?? null);
  };
  const partitionCount = (): number => topicFeed?.partitionCount ?? 1;
  const limit = (count: number, maxWorkMs: number): number =>
    Math.ceil(Math.min(count, (feeder.provenRate * maxWorkMs) / 1_000));
  return {
    send,
    partitionCount,
    sendBurst: (count, maxWorkMs) => send(ordinary(limit(count * partitionCount(), maxWorkMs))),
    async repeat(inputs) {
      const ids = inputs.map((input) => must(deliveries.ids[input], "the input is accepted"));
      for (const input of inputs) timeline.append({ kind: "input-repeat", input });
      // To reject a repetition, as with HTTP 409, is one way to handle it.
      for (const id of ids) await feed.send(id).catch(ignore);
      return ids;
    },
    abortCopies(input, bytes) {
      const id = must(deliveries.ids[input], "the input is accepted");
      return must(topicFeed, "only a topic has aborted input")
        .abortCopies(id, deliveries.partitionOf(input), bytes)
        .then(
          () => true,
          // The topic may have a low max.message.bytes, or the run may be ending.
          () => false,
        );
    },
    async pileUp(count, maxWorkMs, exactCount) {
      // A key that recurs must stay on its partition, so each partition needs a pile.
      const hasKeys = topicFeed?.hasRecurringKeys === true;
      const length = exactCount ?? limit(hasKeys ? count * partitionCount() : count, maxWorkMs);
      return (await send(ordinary(length), !hasKeys)).filter((input) => input !== null);
    },
    async endWithMarkers() {
      if (topicFeed === null) return send([null]);
      const inputs: (number | null)[] = [];
      const unmarked = new Set(deliveries.inputCounts.keys());
      const variants = Array.from({ length: 2 * unmarked.size }, () => "committed" as const);
      for (let round = 0; round < MAX_MARKER_ROUNDS && unmarked.size > 0; round += 1) {
        inputs.push(...(await send(variants)));
        for (const input of inputs)
          if (input !== null) unmarked.delete(deliveries.partitionOf(input));
      }
      return inputs;
    },
  };
}

function ordinary(length: number): null[] {
  return Array.from({ length }, () => null);
}
