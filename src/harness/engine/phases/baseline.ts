// The first phase: wait until the application works without faults. If it does not, nothing that a fault
// does to it would mean anything.
import type { Doubt } from "../../checks/types.ts";
import type { RunConfig } from "../config.ts";
import { inputTopicOf } from "../../application/delivery/spec.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { LiveState } from "./monitor.ts";

/** The number of inputs that must reach the sink, unless the first one has been there for `SLOW_ARRIVAL_MS`. */
const BASELINE_ARRIVALS = 3;
const SLOW_ARRIVAL_MS = 3_000;
/** How long the sink may stay empty once the application has visibly taken input. */
const FIRST_ARRIVAL_MS = 15_000;
/** How long to watch the traffic, to learn which requests recur. */
const OBSERVATION_MS = 1_500;
/**
 * The time from the first Fetch to the first input: at least `min`, in which further members may join, and `max` if a
 * partition is never fetched. The application may read only some on purpose.
 */
const POSITION_MS = { min: 500, max: 10_000 };

export interface BaselineDependencies {
  readonly state: LiveState;
  readonly tracker: Pick<DeliveryTracker, "startFeed" | "fedPartitionCount">;
  readonly config: Pick<RunConfig, "options">;
  /** When the application must be working, in ms since the epoch. */
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
  /** Called when a wait begins, with the words that complete "waiting for". */
  readonly onWait: (subject: string) => void;
}

/** Starts the feed of a service that has started. Resolves with null if it works, or if `signal` aborts. */
export async function waitForBaseline(dependencies: BaselineDependencies): Promise<Doubt | null> {
  const { state, tracker, config, deadlineMs, signal, onWait } = dependencies;
  const { feed, expect = [] } = config.options;
  const within = async (condition: (nowMs: number) => boolean): Promise<boolean> => {
    await state.until((nowMs) => condition(nowMs) || nowMs > deadlineMs, signal);
    return condition(state.nowMs) || signal.aborted;
  };
  const inputTopic = inputTopicOf(feed);
  // With auto.offset.reset=latest, a new group rightly ignores what was written before it started.
  if (inputTopic !== null) {
    onWait(`the application to fetch from ${inputTopic}`);
    if (!(await within(() => state.traffic.firstFetchesMs.has(inputTopic))))
      return neverRead(inputTopic, state);
    await waitForPositions(inputTopic, dependencies);
  }
  if (signal.aborted) return null;
  tracker.startFeed();
  if (expect.length > 0) {
    onWait(`the first inputs to reach ${expect.join(" or ")}`);
    const doubt = await waitForArrivals(dependencies);
    if (doubt !== null) return doubt;
  }
  onWait("the application to produce or fetch");
  if (!(await within(() => state.traffic.isActive))) return null;
  onWait("a sample of the application's requests");
  let observedMs: number | undefined;
  await state.until((nowMs) => nowMs >= (observedMs ??= nowMs + OBSERVATION_MS), signal);
  return null;
}

/** A consumer fetches from each leader as soon as it has its positions there, so one Fetch says nothing of the others. */
async function waitForPositions(
  topic: string,
  { state, tracker, signal }: BaselineDependencies,
): Promise<void> {
  const { firstFetchesMs, fetchedPartitions } = state.traffic;
  await state.until((nowMs) => {
    const hasAll = (fetchedPartitions.get(topic)?.size ?? 0) >= tracker.fedPartitionCount;
    return nowMs > (firstFetchesMs.get(topic) ?? Infinity) + POSITION_MS[hasAll ? "min" : "max"];
  }, signal);
}

async function waitForArrivals({
  state,
  config: { options },
  deadlineMs,
  signal,
}: BaselineDependencies): Promise<Doubt | null> {
  let [firstArrivalMs, takenMs] = [Infinity, Infinity];
  // A group reaches the input only after the records that it had not read before the run.
  let backlog = { progress: state.backlogProgress, timeMs: -Infinity };
  await state.until((nowMs) => {
    const { arrived } = state.delivery;
    if (arrived > 0) firstArrivalMs = Math.min(firstArrivalMs, nowMs);
    if (hasTakenInput(state, options.feed)) takenMs = Math.min(takenMs, nowMs);
    if (state.backlogProgress > backlog.progress)
      backlog = { progress: state.backlogProgress, timeMs: nowMs };
    const limitMs =
      options.startTimeoutMs === undefined
        ? Math.min(deadlineMs, takenMs + FIRST_ARRIVAL_MS)
        : deadlineMs;
    return (
      arrived >= BASELINE_ARRIVALS ||
      nowMs > firstArrivalMs + SLOW_ARRIVAL_MS ||
      (arrived === 0 && nowMs > Math.max(limitMs, backlog.timeMs + FIRST_ARRIVAL_MS))
    );
  }, signal);
  return state.delivery.arrived > 0 || signal.aborted
    ? null
    : nothingArrived(state.delivery, options);
}

/** Whether the application has read input. A file or pipe accepts it before then, so there its Kafka requests decide. */
function hasTakenInput({ delivery, traffic }: LiveState, feed: string | undefined): boolean {
  return delivery.accepted > 0 && (traffic.isActive || !/^(file:|stdin$)/.test(feed ?? ""));
}

function neverRead(topic: string, { traffic }: LiveState): Doubt {
  const others = [...traffic.firstFetchesMs.keys()];
  return {
    reason: `The application never fetched from ${topic}${others.length === 0 ? "" : `, only from ${others.join(", ")}`}.`,
    remedy:
      "Name the topic that it consumes in --feed. If it needs longer to start, raise --start-timeout.",
  };
}

/** Explains why not a single id has reached a sink, which points at the description rather than at a loss. */
export function nothingArrived(
  {
    accepted,
    feedError,
    sinkError,
  }: Pick<LiveState["delivery"], "accepted" | "feedError" | "sinkError">,
  { feed, accepted: source, expect = [] }: RunConfig["options"],
): Doubt {
  if (accepted === 0 && feed === undefined) {
    return {
      reason: `The application reported no id in ${source}.`,
      remedy: "Check --accepted against the application's output.",
    };
  }
  if (accepted === 0) {
    return {
      reason: `${feed} accepted no input${feedError === null ? "" : `: ${feedError}`}.`,
      remedy:
        "Check --feed, --value and --header. If the application needs longer to start, raise --start-timeout.",
    };
  }
  if (sinkError !== null) return { reason: sinkError, remedy: "Check --expect." };
  // Some clients, such as @platformatic/kafka, do not ask the broker to create a missing topic.
  const topicHint = expect.some((sink) => sink.startsWith("topic:"))
    ? " If the application does not create its output topic, pass --topic NAME."
    : "";
  return {
    reason: `Even without faults, none of ${accepted} accepted inputs reached ${expect.join(" or ")}.`,
    remedy:
      "Check that --expect names the application's output, that the output contains the id, and that the application " +
      `does not filter the input${feed === undefined ? "" : " (--value)"}. If its first output takes longer, raise --start-timeout.${topicHint}`,
  };
}
