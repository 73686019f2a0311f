import { createContext, Script } from "node:vm";
import type { Clock } from "../../base/clock.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { compilePattern, PatternBudget } from "../coordinator/client-patterns.ts";
import type { TransactionListing } from "./listing.ts";

/** Max time for matching. It is linear, but there can be many ids of up to 32,767 characters. */
const MATCH_TIMEOUT_MS = 250;

/** Filters ListTransactions results by a client's regular expression (KIP-1152). */
export class IdPatternFilter {
  readonly #budget: PatternBudget;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#budget = new PatternBudget(clock);
  }

  /**
   * Returns the listings whose whole id matches, or all of them for the empty pattern. Throws
   * KafkaError INVALID_REGULAR_EXPRESSION if the pattern is invalid or too slow, and
   * COORDINATOR_LOAD_IN_PROGRESS, which clients retry, while the budget is used up.
   */
  apply(text: string, listings: TransactionListing[]): TransactionListing[] {
    if (text === "") return listings;
    return this.#budget.spend(() => {
      const matches = compilePattern("TransactionalIdPattern", text);
      return withTimeout(() => listings.filter((each) => matches(each.transactionalId)));
    });
  }
}

/** Runs `match` as a script, which is the only way to interrupt it. */
function withTimeout<T>(match: () => T): T {
  const context = createContext({ match });
  try {
    // The script's value is that of `match`.
    return new Script("match()").runInContext(context, { timeout: MATCH_TIMEOUT_MS }) as T;
  } catch (cause) {
    throw new KafkaError("INVALID_REGULAR_EXPRESSION", undefined, { cause });
  }
}
