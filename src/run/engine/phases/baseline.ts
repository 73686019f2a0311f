// The first phase: wait until the application works without faults. If it does not, nothing that a fault does to it
// would mean anything, and `Deliveries.doubts` says why.
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { Deliveries } from "../../../audit/checks/inputs/deliveries.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import type { LiveState } from "./monitor.ts";

/** The number of inputs from which the baseline learns how many outputs an input has. */
const SAMPLE_COUNT = 5;

export interface BaselineDependencies {
  readonly state: Pick<LiveState, "traffic" | "nowMs" | "until">;
  readonly tracker: Pick<
    DeliveryTracker,
    | "startFeed"
    | "pauseFeed"
    | "feedControl"
    | "deliveries"
    | "check"
    | "lacksOutputTopic"
    | "createOutputTopics"
  >;
  /** When the application must be working, in ms since the epoch. */
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
  /** Called when a wait begins, with the words that complete "waiting for". */
  readonly onWait: (subject: string) => void;
  /** Called at the end if the application writes its output in rare batches, with the time that the first has taken. */
  readonly onSlowFlush?: (flushMs: number) => void;
}

/** Sends probes until they come through. Resolves with whether the application works. */
export async function waitForBaseline(dependencies: BaselineDependencies): Promise<boolean> {
  const { state, tracker, deadlineMs, signal, onWait } = dependencies;
  const { deliveries } = tracker;
  const { traffic } = state;
  const waitFor = (subject: string, condition: () => boolean): Promise<boolean> => {
    onWait(subject);
    return state.until((nowMs) => condition() || nowMs > deadlineMs, signal);
  };
  if (tracker.lacksOutputTopic) {
    await waitForOwnTopics(dependencies, (isReady) => waitFor("the application to start", isReady));
    if (!signal.aborted) await tracker.createOutputTopics();
  }
  const hasOnlyCheck = tracker.check !== undefined && deliveries.sinks.length === 0;
  if (hasOnlyCheck) tracker.pauseFeed(true);
  tracker.startFeed();
  if (hasOnlyCheck) {
    await probeRarely(dependencies, (isReady) => waitFor("the application to start", isReady));
    tracker.pauseFeed(false);
    await waitFor("the application to take input", () => deliveries.haveProbesEnded);
    if (!deliveries.ids.some((_, input) => deliveries.isRequired(input))) return false;
  }
  const expected = deliveries.expectedSinks;
  if (expected.length > 0) {
    const names = expected.map(({ name }) => name).join(" and ");
    await waitFor(`the first inputs to reach ${names}`, () => deliveries.isFlowing);
    // An application that works on some partitions has started, so the later input of the others is required too.
    if (!deliveries.hasComeThrough) return false;
  }
  await waitFor("the application to produce or fetch", () => traffic.isActive);
  if (!traffic.isActive) return false;
  onWait("a sample of the application's requests");
  const startMs = state.nowMs;
  await state.until((nowMs) => hasSample(deliveries, nowMs - startMs), signal);
  await noteSlowFlush(dependencies, startMs);
  return true;
}

/** A slow start or a busy machine delays the first output too, but only a batcher then goes without output again. */
async function noteSlowFlush(
  { state, tracker: { deliveries }, signal, onSlowFlush }: BaselineDependencies,
  firstOutputMs: number,
): Promise<void> {
  const { acceptedMs, source, expectedSinks } = deliveries;
  const firstFetchMs = state.traffic.firstFetchesMs.get(source?.topic ?? "") ?? 0;
  const flushMs = firstOutputMs - Math.max(firstFetchMs, acceptedMs[0] ?? Infinity);
  if (flushMs < TIMES.maxOutputGapMs) return;
  const flushedMs = firstOutputMs + TIMES.outputSpreadMs;
  const isHeld = (): boolean =>
    deliveries.pendingInputs().length > 0 &&
    expectedSinks.some(({ grownMs }) => grownMs <= flushedMs);
  await state.until((nowMs) => !isHeld() || nowMs >= flushedMs + TIMES.maxOutputGapMs, signal);
  if (isHeld() && !signal.aborted) onSlowFlush?.(flushMs);
}

/**
 * Gives the application the time to create its own topics, which it does before it fetches its input or is ready for any
 * other. The feed must not run yet, because the first write of many clients creates a topic with one partition.
 */
async function waitForOwnTopics(
  { state, tracker }: BaselineDependencies,
  wait: (isReady: () => boolean) => Promise<unknown>,
): Promise<void> {
  const { source, fetchedTopics } = tracker.deliveries;
  const topic = source?.topic ?? null;
  let connectedMs = Infinity;
  await wait(() => {
    if (state.traffic.processes.size > 0) connectedMs = Math.min(connectedMs, state.nowMs);
    return (
      topic === null ||
      fetchedTopics.has(topic) ||
      // The missing topic may be the cause.
      state.traffic.hasCrashed ||
      state.nowMs >= connectedMs + TIMES.topicCreationMs
    );
  });
}

/** Waits for the first Fetch of the input, or with another feed for any work. Some applications need an input for that. */
async function probeRarely(
  { state, tracker }: BaselineDependencies,
  wait: (isReady: () => boolean) => Promise<unknown>,
): Promise<void> {
  const { source, fetchedTopics } = tracker.deliveries;
  const topic = source?.topic ?? null;
  let probeMs = state.nowMs;
  await wait(() => {
    if (state.nowMs > probeMs + TIMES.rareProbeMs) {
      probeMs = state.nowMs;
      void tracker.feedControl?.send([null]);
    }
    return topic === null ? state.traffic.isActive : fetchedTopics.has(topic);
  });
}

function hasSample({ expectedSinks }: Deliveries, observedMs: number): boolean {
  if (observedMs < TIMES.minSampleMs) return false;
  return (
    observedMs >= TIMES.maxSampleMs ||
    expectedSinks.every((sink) => sink.settledInputs.length >= SAMPLE_COUNT)
  );
}
