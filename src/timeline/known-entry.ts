/** The facts about a finding that an entry of the option `known` must match. None varies from run to run. */
export interface FindingSignature {
  /** The broken principle, such as `output-first`. */
  readonly principle: string;
  /** The process or Compose service, or `unknown`. That of the option `command` is `application`. */
  readonly process: string;
  /** The name of a topic, or the short name of another sink. */
  readonly sink?: string | undefined;
  /** The kinds of fault in the step that has provoked it, such as `sigterm+dependency`. Absent if no entry can allow it. */
  readonly after?: string | undefined;
}

/** A known finding, which does not fail a run. */
export interface KnownEntry {
  /** The broken principle, such as `output-first`. */
  readonly principle: string;
  /** The process or Compose service. Default: any. */
  readonly process?: string | undefined;
  /** A topic or the short name of another sink, or several. Default: any. */
  readonly sink?: string | readonly string[] | undefined;
  /** The kinds of fault after which it may occur, such as `sigkill`. `sigterm+dependency` is a step with both. */
  readonly after: readonly string[];
  /** Why it may stay, such as the number of a ticket. */
  readonly reason: string;
}

/** The kinds of fault that an entry can name, in the order in which they are printed. docs/testing/ci.md defines each. */
export const FAULT_CLASSES = [
  "sigkill",
  "sigterm",
  "rebalance",
  "kafka",
  "write-rejection",
  "record-too-large",
  "dependency",
  "input",
  "start",
] as const;
export type FaultClass = (typeof FAULT_CLASSES)[number];

/**
 * Whether an item of an entry's `after` allows harm in a step with these kinds of fault. If the step has a signal or a
 * rebalance, the item must name one: a retry loop that gives up at SIGTERM loses records in no other step, so an entry
 * for `dependency` would hide it.
 */
export function allowsStep(item: string, after: string): boolean {
  const named = item.split("+");
  const kinds = after.split("+");
  return (
    named.every((kind) => kinds.includes(kind)) &&
    named.some(isInterruption) === kinds.some(isInterruption)
  );
}

function isInterruption(kind: string): boolean {
  return kind === "sigkill" || kind === "sigterm" || kind === "rebalance";
}
