import type { Broker } from "../broker.ts";

/** What a broker tells whoever has started it with a channel (`child_process`), whatever its log leaves out. */
export type BrokerMessage =
  /** From now on a SIGHUP has it read its files of faults again. */
  | { readonly kind: "follows-faults" }
  | { readonly kind: "listening"; readonly listeners: Broker["listeners"] };

export function tellParent(message: BrokerMessage): void {
  // A parent that is gone is told of by "disconnect".
  process.send?.(message, undefined, undefined, () => undefined);
}
