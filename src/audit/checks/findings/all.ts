import type { FindingKind } from "../types.ts";
import { findAbandoned } from "./abandoned.ts";
import { findAbortedOutputs, findAbortedReads } from "./aborted-read.ts";
import { findBlocked } from "./blocked.ts";
import type { Check } from "./check.ts";
import { findDuplicated } from "./duplicated.ts";
import { findHangingTransactions } from "./hanging-transaction.ts";
import { findLost } from "./lost.ts";
import { findMissing } from "./missing.ts";
import { findOverloaded } from "./overloaded.ts";
import { findReadThenLost } from "./read-then-lost.ts";
import { findReordered } from "./reordered.ts";
import { findLateArrivals, findRepeatedArrivals } from "./sink-arrivals.ts";
import { findSkipped } from "./skipped.ts";
import { findStalled } from "./stalled.ts";
import { findWrongOutput } from "./wrong-output.ts";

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
