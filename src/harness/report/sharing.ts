import { formatList } from "./text.ts";

/** Returns the warning of a run or an exploration whose jobs have shared these resources. */
export function describeSharing(names: readonly string[]): string {
  return `The jobs shared ${formatList(names)}. If one copy of the application can finish another's work, as with an outbox table, that can hide a loss. Pass --jobs 1, or give each job its own with {job}.`;
}
