import type { FindingKind } from "../results/types.ts";
import { findAbandoned } from "../brokers/abandoned.ts";
import { findAbortedOutputs, findAbortedReads } from "../brokers/aborted-read.ts";
import { findBlocked } from "../applications/blocked.ts";
import type { Check } from "../findings/check.ts";
import { findDuplicated } from "../brokers/duplicated.ts";
import { findHangingTransactions } from "../brokers/hanging-transaction.ts";
import { findLost } from "../brokers/lost.ts";
import { findMissing } from "../applications/missing.ts";
import { findOverloaded } from "../applications/overloaded.ts";
import { findReadThenLost } from "../brokers/read-then-lost.ts";
import { findReordered } from "../brokers/reordered.ts";
import { findLateArrivals, findRepeatedArrivals } from "../applications/sink-arrivals.ts";
import { findSkipped } from "../brokers/skipped.ts";
import { findStalled } from "../applications/stalled.ts";
import { findWrongOutput } from "../applications/wrong-output.ts";

/** The check for each kind of finding. A kind without one does not compile. */
export const CHECKS: Readonly<Record<FindingKind, Check>> = {
  missing: { onRun: findMissing },
  "wrong-output": { onRun: findWrongOutput },
  stalled: { onRun: findStalled },
  blocked: { onRun: findBlocked },
  lost: { onSuspects: findLost },
  "read-then-lost": { onPartition: findReadThenLost },
  skipped: { onGroup: findSkipped },
  abandoned: { onSuspects: findAbandoned },
  duplicated: { onSuspects: findDuplicated, onRun: findRepeatedArrivals },
  reordered: { onSuspects: findReordered, onRun: findLateArrivals },
  "aborted-read": { onPartition: findAbortedReads, onRun: findAbortedOutputs },
  "hanging-transaction": { onPartition: findHangingTransactions },
  overloaded: { onRun: findOverloaded },
};
