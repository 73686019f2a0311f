// Combines the outcome of the phases with the final contents of the sinks.
import type { Delivery, Observations } from "../../timeline/observations.ts";
import type { Doubt } from "../../checks/types.ts";
import type { RunOptions } from "../options.ts";
import { nothingArrived } from "./baseline.ts";
import type { LiveState } from "./monitor.ts";
import type { Phases } from "./phases.ts";

type Conclusion = Pick<Observations, "stalls" | "doubts" | "hasRecoveryEnded">;

/** Revises the outcome of the phases with what has arrived by the time that the application has stopped. */
export function conclude(
  phases: Phases,
  state: LiveState,
  delivery: Delivery | null,
  options: RunOptions,
): Conclusion {
  const { stalls, hasRecoveryEnded } = phases;
  const doubts = [...phases.doubts, ...doubtUnusedGroups(state)];
  if (delivery === null) return { stalls, doubts, hasRecoveryEnded };
  const arrived = new Set(delivery.sinks.flatMap(({ indexes }) => indexes)).size;
  const pending = delivery.ids.length - arrived;
  if (arrived === 0) {
    const sinkError = delivery.sinks.find(({ error }) => error !== null)?.error ?? null;
    const empty = nothingArrived(
      { ...state.delivery, accepted: delivery.ids.length, sinkError },
      options,
    );
    return { stalls: [], doubts: doubts.length > 0 ? doubts : [empty], hasRecoveryEnded: false };
  }
  if (!hasRecoveryEnded && pending > 0 && doubts.length === 0) {
    doubts.push({
      reason: `The run ended while ${pending} accepted inputs were still on their way.`,
      remedy: "Let the run end by itself.",
    });
  }
  if (
    pending > 0 ||
    stalls.every((stall) => stall.pending !== "inputs" || stall.downNode !== undefined)
  )
    return { stalls, doubts, hasRecoveryEnded };
  // An application that writes in batches keeps the last one until it is stopped. That is no stall.
  if (!phases.hasTriedAllFaults) {
    doubts.push({
      reason:
        "After a fault, nothing arrived until the application was stopped, so the other faults were not tried.",
      remedy: "If its output can pause for that long, raise --recovery-timeout.",
    });
  }
  return { stalls: [], doubts, hasRecoveryEnded };
}

/** Revises a conclusion on a shared cluster, where other clients may be the cause of a lack of progress. */
export function concludeShared(
  conclusion: Conclusion,
  foreignMemberDoubts: readonly Doubt[],
  delivery: Delivery | null,
): Conclusion {
  // The ids that another member has taken are neither missing nor a proof that the application works.
  if (foreignMemberDoubts.length > 0)
    return { stalls: [], doubts: foreignMemberDoubts, hasRecoveryEnded: false };
  // Another producer's open transaction hides the application's output. The audit reports the sink's error.
  const isSinkIncomplete = delivery?.sinks.some(({ error }) => error !== null) === true;
  const stalls = conclusion.stalls.filter(
    ({ pending }) => pending !== "inputs" || !isSinkIncomplete,
  );
  return { ...conclusion, stalls };
}

/** A client that lacks an API of the brokers may wait in silence, as librdkafka's share consumer does. */
function doubtUnusedGroups({ traffic }: LiveState): Doubt[] {
  return traffic.unusedGroups.map(({ name }) => ({
    reason: `A client looked up group ${JSON.stringify(name)} but never used it. It may need an API that Holdfast lacks, such as share groups (KIP-932).`,
    remedy: "Consume with a consumer group instead, or make sure that the consumer subscribes.",
  }));
}
