import type { Capability } from "../../faults/faults.ts";
import type { Target, TargetSession } from "../../faults/target.ts";
import type { TargetCall } from "../api/messages.ts";

/** Sends a call to the supervisor, which responds with the result of the method that was named. */
type Send = (call: TargetCall) => Promise<unknown>;

/** Returns a proxy for the supervisor's `Target`. */
export function remoteTarget(send: Send): Target {
  return {
    capabilities: () => send({ method: "capabilities" }) as Promise<readonly Capability[]>,
    cancel: () => send({ method: "cancel" }) as Promise<void>,
    expireClients: (expiry) => send({ method: "expireClients", expiry }) as Promise<string[]>,
    open: async (options) => remoteSession(send, Number(await send({ method: "open", options }))),
  };
}

function remoteSession(send: Send, sessionId: number): TargetSession {
  const method = <Name extends keyof TargetSession>(name: Name) =>
    ((...all: readonly unknown[]) => {
      // JSON would turn an omitted argument into null, to which no default value applies.
      const args = all.slice(0, all.findLastIndex((each) => each !== undefined) + 1);
      return send({ method: "session", sessionId, name, args });
    }) as TargetSession[Name];
  return {
    next: method("next"),
    release: method("release"),
    failRequest: method("failRequest"),
    releaseAll: method("releaseAll"),
    waitForRequest: method("waitForRequest"),
    inject: method("inject"),
    failRequestsFor: method("failRequestsFor"),
    partitions: method("partitions"),
    moveLeaders: method("moveLeaders"),
    lagMetadata: method("lagMetadata"),
    waitForDiskFault: method("waitForDiskFault"),
    waitForFailover: method("waitForFailover"),
    waitForTopics: method("waitForTopics"),
    waitUntilHealthy: method("waitUntilHealthy"),
    nodeIds: method("nodeIds"),
    overview: method("overview"),
    isCancelled: method("isCancelled"),
    absenceMs: method("absenceMs"),
    beginApplicationFault: method("beginApplicationFault"),
    endApplicationFault: method("endApplicationFault"),
    expireClients: method("expireClients"),
    groupsAt: method("groupsAt"),
    expire: method("expire"),
    waitForTakeover: method("waitForTakeover"),
    close: method("close"),
  };
}
