import type { WrongOutput } from "../inputs/aggregate.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { Block, Stall } from "../results/liveness.ts";
import type { FindingKind, Guarantee } from "../results/types.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { OffsetSet } from "../evidence/offset-set.ts";
import type { SortedHistories } from "../evidence/retries.ts";
import type { Send } from "../evidence/sends.ts";
import type { Findings } from "./findings.ts";

/**
 * The check for one kind of finding. It implements the hooks that it needs, and reports through `findings.tally`. All calls
 * of `onSuspects` precede those of the other hooks.
 */
export interface Check {
  /** Called with the records that failed, are missing or are stored twice. If there are many, each call gets a part of them. */
  readonly onSuspects?: (evidence: Evidence, suspects: SuspectPass, findings: Findings) => void;
  /** Called once for each partition's final log. */
  readonly onPartition?: (evidence: Evidence, log: LogIndex, findings: Findings) => void;
  /** Called for each partition and each group that has committed it, unless a fault may have destroyed the group's last commit. */
  readonly onGroup?: (evidence: Evidence, group: GroupCommits, findings: Findings) => void;
  /** Called once, after all other hooks, if the audit belongs to a run. */
  readonly onRun?: (evidence: Evidence, run: RunEvidence, findings: Findings) => void;
}

/** The results of the checks that read a run's events. */
export interface RunEvidence {
  readonly stalls: readonly Stall[];
  readonly lagStalls: readonly Stall[];
  readonly blocks: readonly Block[];
  readonly deliveries: Deliveries;
  /** Null if the run had no sink. */
  readonly arrivals: Arrivals | null;
  readonly wrongOutput?: WrongOutput | undefined;
  readonly guarantee: readonly Guarantee[];
  readonly failOn: readonly FindingKind[];
  /** The kinds of finding that the options turn into errors: those of `failOn`, and those that the guarantees rule out. */
  readonly failingKinds: readonly FindingKind[];
}

/** Records that failed, are missing or are stored twice, each with every attempt to send it. */
export interface SuspectPass {
  readonly histories: SortedHistories;
  /**
   * The repeated payloads to report as duplicates: `histories.resent` if duplicates are errors and there is neither a sink
   * nor `--check`. Otherwise empty.
   */
  readonly resent: SortedHistories["resent"];
  /** See `HistoryPass.neighbors`. */
  readonly neighbors: readonly Send[];
  /** Whether no retry can follow: the application has exited with code 0, or the test has set the option `failedWrites`. */
  readonly haveProducersFinished: boolean;
}

/** The activity of a consumer group on one partition. */
export interface GroupCommits {
  readonly progress: GroupProgress;
  /** The offsets of the final log that the group has certainly committed past. */
  readonly passed: OffsetSet;
}
