import { RE2JS, RE2JSException, RE2JSSyntaxException } from "re2js";
import type { Clock } from "../../base/clock.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";

/** Max instructions of a compiled pattern. Matching costs up to this much per character. */
const MAX_PROGRAM_SIZE = 10_000;
/** Max estimated cost of compiling a pattern. One unit takes about a microsecond. */
const MAX_COMPILE_COST = 50_000;
/** The cost of a Unicode class or range, which may have to be case-folded character by character. */
const UNICODE_COST = 2_500;

/** The share of the event loop's time that the patterns of all clients may use together. */
const MAX_TIME_SHARE = 0.1;
/** How long the patterns may run beyond that share before further ones are rejected. */
const MAX_BURST_MS = 200;

/**
 * Compiles a client's regular expression in RE2 syntax, as Kafka does, to a function that matches
 * whole names in linear time. Throws KafkaError INVALID_REGULAR_EXPRESSION, which names `field`.
 */
export function compilePattern(field: string, text: string): (name: string) => boolean {
  let problem = "expression too large";
  try {
    const pattern = compileCost(text) > MAX_COMPILE_COST ? null : RE2JS.compile(text);
    if (pattern !== null && pattern.programSize() <= MAX_PROGRAM_SIZE) {
      // `testExact` would build a DFA of up to 8 MB per pattern.
      return (name) => pattern.matcher(name).matches();
    }
  } catch (error) {
    // A RangeError is a stack overflow in the compiler.
    if (!(error instanceof RE2JSException || error instanceof RangeError)) throw error;
    if (error instanceof RE2JSSyntaxException) problem = error.getDescription();
  }
  throw new KafkaError(
    "INVALID_REGULAR_EXPRESSION",
    `${field} \`${text}\` is not a valid regular expression: ${problem}.`,
  );
}

/**
 * The event loop time that requests may spend on patterns. Without it, a few slow patterns in a row
 * would stall the broker until it is fenced.
 */
export class PatternBudget {
  readonly #clock: Pick<Clock, "nowMs">;
  /** The time at which the patterns that have run so far are back within their share. */
  #repaidAtMs = -Infinity;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /**
   * Runs `work`, or throws KafkaError COORDINATOR_LOAD_IN_PROGRESS, which clients retry, while the
   * budget is used up.
   */
  spend<T>(work: () => T): T {
    const startMs = this.#clock.nowMs();
    if ((this.#repaidAtMs - startMs) * MAX_TIME_SHARE > MAX_BURST_MS)
      throw new KafkaError("COORDINATOR_LOAD_IN_PROGRESS");
    try {
      return work();
    } finally {
      const elapsedMs = this.#clock.nowMs() - startMs;
      this.#repaidAtMs = Math.max(this.#repaidAtMs, startMs) + elapsedMs / MAX_TIME_SHARE;
    }
  }
}

/**
 * Estimates the cost of compiling a pattern from above. The compiler cannot be interrupted, and it
 * expands counted repetitions, so that a pattern of 1,000 characters can take a second.
 */
function compileCost(text: string): number {
  if (text.length > MAX_PROGRAM_SIZE) return Infinity;
  let size = text.length;
  let copies = 1;
  for (const [, groupEnd, min, max] of text.matchAll(/(\)|\\E)?\{(\d+)(?:,(\d+)?)?\}/g)) {
    const count = Math.max(Number(max ?? min), 1);
    if (groupEnd === undefined) size += count;
    else copies *= count;
  }
  return size * copies + UNICODE_COST * [...text.matchAll(/\\[pP]|\\x\{|-[^ -~]/g)].length;
}
