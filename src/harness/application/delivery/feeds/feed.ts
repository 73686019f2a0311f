import type { Receipt } from "../common/accepted-ids.ts";

/** A way to supply input to the application. */
export interface Feed {
  /** Max calls of `send` that may be unsettled at once. */
  readonly maxInFlight: number;
  /** Runs before the application starts. */
  prepare?(): Promise<void>;
  /** Sends one input. Resolves when it is accepted, and rejects otherwise. No id is passed twice. */
  send(id: string): Promise<Receipt>;
  /** Releases the connections. Inputs in flight are not accepted. */
  close?(): void;
}
