/** The facts that tell one bug from another. It has no time, count, partition or client id, which vary from run to run. */
export interface FindingSignature {
  /** The kind of the finding, such as `missing`. */
  readonly finding: string;
  /** The process or Compose service, or `unknown`. That of the option `command` is `application`. */
  readonly process?: string | undefined;
  /** The name of a topic, or another sink as the option `expect` names it. */
  readonly sink?: string | undefined;
  /** The code of the cause. */
  readonly cause: string;
  /** The error in the cause, such as `40P01`, or `none`. All of Kafka's retriable errors are `retriable`. */
  readonly error?: string | undefined;
  /** For a stall, the step that it has followed, or `none`. */
  readonly step?: string | undefined;
}

/** A known finding that does not fail a run. A key that is left out matches any value. */
export interface KnownEntry extends FindingSignature {
  /** Why it may stay, such as the number of a ticket. */
  readonly reason: string;
}

/** The keys of a signature, in the order in which they are printed. */
export const SIGNATURE_KEYS = ["finding", "process", "sink", "cause", "error", "step"] as const;
