import type { Broker } from "../broker.ts";

/**
 * A message that the broker sends over the IPC channel to its parent process, regardless of the log
 * level.
 */
export type BrokerMessage =
  /** The SIGHUP handler that reloads the fault files is installed. */
  | { readonly kind: "reloads-faults" }
  | { readonly kind: "listening"; readonly listeners: Broker["listeners"] };

/** Sends a message to the parent process, if there is an IPC channel. */
export function notifyParent(message: BrokerMessage): void {
  // Ignore send errors: the "disconnect" event reports a parent that has exited.
  process.send?.(message, undefined, undefined, () => undefined);
}
