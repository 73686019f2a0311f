// How a step learns that its user has cancelled it: its next call of the session rejects.
import { ClusterError, errorBodyOf } from "../client/errors.ts";
import type { ApplicationControl } from "./model/application.ts";
import type { CallRule, DependencyControl } from "./model/dependency.ts";
import type { TargetSession } from "./model/fault-target.ts";

export const CANCELLED = "The scenario was cancelled.";

/** The calls with which a step ends its faults, and learns that it should. They never reject. */
const ENDINGS: ReadonlySet<keyof TargetSession> = new Set([
  "isCancelled",
  "release",
  "releaseAll",
  "endHold",
  "endRequestFaults",
  "endApplicationFault",
  "endDependencyFault",
  "close",
]);

/**
 * Returns a view of a session whose calls reject once `signal` has aborted. So does a call that is in progress then, when
 * it settles, because the step would take the early end of a wait for a result.
 */
export function abortable(
  session: TargetSession & { readonly hasBegun: boolean },
  signal: AbortSignal,
): TargetSession {
  const check = (): void => {
    // Steps catch some errors and go on, but they all rethrow CLOSED.
    if (signal.aborted) throw cancelled(session.hasBegun ? "begun" : "unused");
  };
  return new Proxy(session, {
    get(_, name: keyof TargetSession) {
      if (typeof session[name] !== "function") return session[name];
      if (ENDINGS.has(name)) return session[name].bind(session);
      return async (...args: unknown[]): Promise<unknown> => {
        check();
        const result: unknown = Reflect.apply(session[name], session, args);
        return Promise.resolve(result).finally(check);
      };
    },
  });
}

/** Whether an error is that of an `abortable` session, which may be in another process. */
export function isCancellation(error: unknown): boolean {
  return errorBodyOf(error).cancellation !== undefined;
}

function cancelled(cancellation: "begun" | "unused"): ClusterError {
  return Object.assign(new ClusterError("CLOSED", CANCELLED), { cancellation });
}

/** Returns a view of an application whose faults on calls end with `stack`, also those of a step that was cut short. */
export function withRulesIn(
  stack: DisposableStack,
  application: ApplicationControl | null,
): ApplicationControl | null {
  if (application === null) return null;
  const { dependencies, schemaRegistry: registry } = application;
  const addTo = (control: Pick<DependencyControl, "add">) => (rule: CallRule) => {
    // A part of the step that ran side by side with a failed one may still go on.
    if (stack.disposed) throw cancelled("begun");
    return stack.adopt(control.add(rule), (active) => active.end());
  };
  return {
    ...application,
    dependencies: dependencies && { list: () => dependencies.list(), add: addTo(dependencies) },
    schemaRegistry: registry && { callers: () => registry.callers(), add: addTo(registry) },
  };
}
