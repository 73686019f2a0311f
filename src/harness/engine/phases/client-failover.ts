// Watches whether the application's clients turn to the successor of a node that stays down.
import { type HeldRequest, TRIGGER_APIS } from "../../faults/target.ts";
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { LiveState } from "./monitor.ts";

/** The work that has waited for the node through the second half of the wait. */
export interface StuckWork {
  /** The number of accepted ids that have not arrived, if the oldest of them has stayed the same. Otherwise 0. */
  readonly inputCount: number;
  /** The groups that have had a lag, and have committed nothing. */
  readonly groups: readonly string[];
}

/**
 * Waits until a broker has served a request like `held`, and resolves with null then. Output alone would not show
 * that, because the partitions of the other nodes keep supplying it. After `timeoutMs`, or when `signal` aborts,
 * resolves with the work that is stuck. There may be none: an application need not send such a request again.
 */
export async function waitUntilServed(
  state: LiveState,
  held: HeldRequest,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<StuckWork | null> {
  const { traffic, nowMs: startMs } = state;
  let isServed = false;
  traffic.onServed = (request) => {
    isServed ||= request.timestampMs >= startMs && isLike(held, request);
  };
  const isServedWithin = async (durationMs: number): Promise<boolean> => {
    await state.until((nowMs) => isServed || nowMs - startMs > durationMs, signal);
    return isServed;
  };
  try {
    if (await isServedWithin(timeoutMs / 2)) return null;
    const [halfway, lags] = [state.delivery, [...state.lags]];
    if (await isServedWithin(timeoutMs)) return null;
    const { accepted, arrived, firstPendingIndex } = state.delivery;
    const isInputStuck =
      firstPendingIndex === halfway.firstPendingIndex && firstPendingIndex < halfway.accepted;
    const groups = lags.flatMap(([name, { pending, committed }]) =>
      pending > 0 && state.lags.get(name)?.committed === committed ? name : [],
    );
    return { inputCount: isInputStuck ? accepted - arrived : 0, groups };
  } finally {
    traffic.onServed = null;
  }
}

function isLike(held: HeldRequest, request: RequestLogEntry): boolean {
  if (request.api !== held.api) return false;
  const server = TRIGGER_APIS[held.api];
  if (server === "group") return request.groups.some((name) => held.groups.includes(name));
  if (server === "transaction")
    return request.transactionalIds.some((id) => held.transactionalIds.includes(id));
  return request.topics.some(
    ({ topic, partitions }) => topic === held.topic && partitions.includes(held.partition),
  );
}
