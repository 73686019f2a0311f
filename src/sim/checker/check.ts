import { findCycles } from "./cycles.ts";
import { IndexedHistory } from "./indexed-history.ts";
import type { KeyRetention, Operation } from "./operation.ts";
import { PollOrder } from "./poll-order.ts";
import { ERROR_TYPES, type Case, type ErrorType, type Report } from "./report.ts";
import { sendErrors } from "./send-order.ts";
import {
  alteredRecords,
  inconsistentOffsets,
  missingFromFinalRead,
  precommittedReads,
  reusedProducerIds,
  valueErrors,
} from "./value-errors.ts";

export interface CheckOptions {
  /**
   * Retention and compaction state by partition. It explains records that are legitimately missing.
   */
  readonly keys?: ReadonlyMap<string, KeyRetention>;
  /**
   * Whether `rebalancedKeys` records every assignment change. If not, a subscribed consumer is
   * allowed to skip records or rewind between two polls.
   */
  readonly rebalancesAreLogged?: boolean;
  /**
   * Further anomaly types to tolerate in this run, e.g. `lost-write` if a power loss may drop
   * records that were not fsynced.
   */
  readonly alsoTolerated?: readonly ErrorType[];
  /**
   * The process that read every key from start to end after the run. A record that it missed is
   * lost.
   */
  readonly finalReader?: string;
}

/**
 * Checks a history of client operations for the anomalies in `ERROR_TYPES`, after Jepsen's Kafka
 * workload. It is a pure function. Operations of different processes may be listed in any order;
 * see `Operation.process` for those of one process.
 *
 * `lost-write` and `unseen` are meaningful only if some consumer has polled each key from start to
 * end.
 */
export function checkHistory(operations: readonly Operation[], options: CheckOptions = {}): Report {
  const { rebalancesAreLogged = false } = options;
  const history = new IndexedHistory(operations, options.keys ?? new Map<string, KeyRetention>());
  const found = new Map<ErrorType, Case[]>(ERROR_TYPES.map((type) => [type, []]));
  const alsoTolerated = new Set(options.alsoTolerated);
  const report = (cases: Iterable<Case>): void => {
    for (const each of cases) {
      const isTolerated = each.isTolerated || alsoTolerated.has(each.type);
      found.get(each.type)?.push({ ...each, isTolerated });
    }
  };
  report(inconsistentOffsets(history));
  report(valueErrors(history));
  if (options.finalReader !== undefined) report(missingFromFinalRead(history, options.finalReader));
  report(alteredRecords(history));
  report(reusedProducerIds(history));
  report(precommittedReads(history));
  report(new PollOrder({ rebalancesAreLogged }).errors(history.entries));
  report(sendErrors(history.entries));
  report(findCycles(history));
  const cases = new Map([...found].filter(([, ofType]) => ofType.length > 0));
  return {
    isValid: [...cases.values()].flat().every(({ isTolerated }) => isTolerated),
    cases,
  };
}
