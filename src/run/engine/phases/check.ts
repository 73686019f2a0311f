// Runs the option `check` at the times when its result means something: while no input flows.
import { sleep } from "../../../client/wait.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";

/** The min pause between two runs. A slower command pauses for as long as it has run. */
const MIN_PAUSE_MS = 1_000;

export interface CheckDependencies {
  readonly state: Pick<LiveState, "nowMs">;
  readonly tracker: Pick<DeliveryTracker, "check" | "withoutInput">;
  readonly recovery: Pick<Recovery, "waitForCheck">;
}

/** Pauses the feed, and polls the command until it passes or has had its time. Resolves with true if it has passed, or if there is none. */
export async function waitForCheck(
  { state, tracker, recovery }: CheckDependencies,
  signal: AbortSignal,
): Promise<boolean> {
  const { check } = tracker;
  if (check === undefined) return true;
  const ended = new AbortController();
  const stopped = AbortSignal.any([signal, ended.signal]);
  const poll = async (): Promise<void> => {
    while (!stopped.aborted) {
      const startMs = state.nowMs;
      await check.run(stopped);
      await sleep(Math.max(MIN_PAUSE_MS, state.nowMs - startMs), stopped);
    }
  };
  return await tracker.withoutInput(async () => {
    let polling: Promise<void> | undefined;
    try {
      return await recovery.waitForCheck(() => void (polling = poll()), signal);
    } finally {
      ended.abort();
      await polling;
    }
  });
}
