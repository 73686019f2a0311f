import { AsyncLocalStorage } from "node:async_hooks";

/** The origin of an operation: the user, through the control API, or the session of a scenario. */
export interface Caller {
  readonly isUser: boolean;
  /** Whether its waits end after their current attempt, because the scenario has been cancelled. */
  readonly hasStoppedWaiting?: () => boolean;
}

/** The caller of the operation in progress. The events of a node's process have none. */
export const CALLER = new AsyncLocalStorage<Caller>();

export function isUserCall(): boolean {
  return CALLER.getStore()?.isUser === true;
}

/** Rethrows the error of a wait, unless a cancellation has ended it. */
export function unlessCancelled(error: unknown): void {
  if (CALLER.getStore()?.hasStoppedWaiting?.() !== true) throw error;
}
