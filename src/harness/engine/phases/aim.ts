import { FEED_CLIENT_ID } from "../../timeline/run-events.ts";
import { SystemClock } from "../../../base/clock.ts";
import type { HeldRequest, Target, TargetSession } from "../../faults/target.ts";
import type { Application } from "../../application/processes/application.ts";

const clock = new SystemClock();

/** Returns a view of a target in which the requests of the run's feed and of drivers trigger no fault. */
export function aimedAt(application: Pick<Application, "instanceAt">, target: Target): Target {
  const isBystander = async ({ clientPort }: HeldRequest): Promise<boolean> =>
    (await application.instanceAt(clientPort))?.isDriver === true;
  return {
    capabilities: () => target.capabilities(),
    cancel: () => target.cancel(),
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
          if (request === null || !(await isBystander(request))) return request;
          await session.release(request);
        }
        return null;
      };
      return { ...session, next };
    },
  };
}
