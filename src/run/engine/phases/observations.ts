import type { ApplicationControl } from "../../../faults/model/application.ts";
import { COMMITS, FROZEN_READ_MS } from "../../../faults/steps/steps.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";

/** Returns what a step can learn of the application from the timeline, and its waits, which end when `signal` aborts. */
export function observationsOf(
  { state, recovery }: { readonly state: LiveState; readonly recovery: Recovery },
  output: ApplicationControl["output"],
  signal: AbortSignal,
): Partial<ApplicationControl> {
  const { traffic } = state;
  const { liveness } = recovery;
  return {
    calls: traffic.calls,
    writes: traffic.processes,
    fetches: traffic.fetches,
    groups: () =>
      liveness.memberships.groups.map((name) => ({
        name,
        commitApis: COMMITS.filter((api) => traffic.groups.get(name)?.memberApis.has(api)),
      })),
    timeouts: () => ({
      recoveryMs: liveness.timeoutMs,
      stepMs: liveness.stepTimeoutMs,
      sessionMs: traffic.memberTimeouts.sessionMs,
      connectMs: liveness.starts.connectMs,
    }),
    noteEviction: (process, groups) => state.append({ kind: "eviction", process, groups }),
    async noteKill(process) {
      state.append({ kind: "kill", process });
      const endMs = state.nowMs + FROZEN_READ_MS;
      await state.until((nowMs) => output?.needsRead !== true || nowMs >= endMs, signal);
    },
    queuedInputs: (instance) => recovery.queuedInputs(instance, signal),
    waitForRecovery: () => recovery.waitWithinStep(signal),
    waitWhileIdle: () => recovery.waitWhileIdle(signal),
    waitUntilServed: (request, outage) => recovery.waitUntilServed(request, outage, signal),
    unblock: () => recovery.unblock(signal),
  };
}
