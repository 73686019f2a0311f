import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import { SystemClock } from "../../../base/clock.ts";
import type { Target, TargetSession } from "../../../faults/model/fault-target.ts";
import type { Monitor } from "./monitor.ts";

const clock = new SystemClock();

/** Returns a view of a target in which only the application's requests trigger a fault. */
export function aimedAt(monitor: Pick<Monitor, "isBystander">, target: Target): Target {
  return {
    capabilities: () => target.capabilities(),
    cancel: () => target.cancel(),
    abort: () => target.abort(),
    expireClients: (expiry) => target.expireClients(expiry),
    async open(options) {
      const session = await target.open(options);
      const next: TargetSession["next"] = async (query) => {
        const deadlineMs = clock.nowMs() + query.timeoutMs;
        for (
          let timeoutMs = query.timeoutMs;
          timeoutMs >= 0;
          timeoutMs = Math.floor(deadlineMs - clock.nowMs())
        ) {
          const request = await session.next({
            ...query,
            timeoutMs,
            exceptClientId: FEED_CLIENT_ID,
          });
          if (request === null || !(await monitor.isBystander(request.clientPort))) return request;
          await session.release(request);
        }
        return null;
      };
      return { ...session, next };
    },
  };
}
