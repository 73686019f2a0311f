// The report of a run, and the interface through which a run tells its progress.
import type { LikelyFinding } from "../../checks/trial/likely-findings.ts";
import type { FindingKind } from "../../checks/results/types.ts";
import type { AuditReport, Doubt, Finding, SavedTrial, Step } from "./types.ts";
import type { ScenarioResult } from "../../../faults/model/types.ts";
import type {
  DistinctFailure,
  ExplorationDetails,
  ExplorationProgress,
  FaultPoint,
} from "./exploration.ts";
import type { Plan } from "../../../faults/model/plan.ts";

/** The result of `run()` and `explore()`, and the content of report.json. A run with a failure is at best `inconclusive`. */
export interface RunReport extends AuditReport {
  readonly run: RunDetails;
  /** Set if the option `jobs` or `shard` has split a run. The verdict is the worst of theirs. */
  readonly parts?: readonly Part[] | undefined;
  /** Set for an exploration. */
  readonly exploration?: ExplorationDetails | undefined;
}

/** The input of every report format: the report of a run, or the audit of a cluster, which has no run. */
export type Report = Omit<RunReport, "run"> & { readonly run?: RunDetails | undefined };

/** A trial that has played a share of a run's scenarios. */
export interface Part extends SavedTrial {
  readonly scenarios: readonly string[];
  /** Those of them that have met the application. */
  readonly hit: readonly string[];
  readonly verdict: AuditReport["verdict"];
}

/** Share `index`, counted from 1, of a run or an exploration that is split over `count` calls. */
export interface Shard {
  readonly index: number;
  readonly count: number;
}

/** The run that an audit belongs to. */
export interface RunDetails {
  /** The application's program and arguments. Of several processes, the first one's. */
  readonly command: readonly string[];
  /** The seed that chose the plan, or null if the plan was given. */
  readonly seed: number | null;
  /** The names of the faults and scenarios that the run could inject, in any of its shards. */
  readonly faults: readonly string[];
  /** Set if the report covers only this shard. */
  readonly shard?: Shard | undefined;
  /** The scenarios that the target cannot do. The sets of `faults`, such as `default`, leave them out. */
  readonly unsupportedScenarios: readonly string[];
  /** The result of each step of the plan, in order. Steps that the end of the run cancelled are left out. */
  readonly scenarios: readonly ScenarioResult[];
  /** How the command ended, such as "exited with code 0" or "was stopped with SIGTERM". */
  readonly exitStatus: string;
  /** The command's exit code as a shell reports it. It is 0 if the command exited because the run stopped it. */
  readonly exitCode: number;
  /** Whether the option `signal` ended the run before its time. */
  readonly isInterrupted: boolean;
  /** The file with the application's output, if the run was saved with its evidence. */
  readonly outputPath?: string | undefined;
  /** The shell command line that repeats the run, if the run was saved. */
  readonly replay?: string | undefined;
  /** The shell command line that repeats it on Apache Kafka, if it has failed on Holdfast under faults that Kafka can do. */
  readonly replayOnKafka?: string | undefined;
  /** The steps that the option `lastFailed` plays next. Absent if no step has failed. */
  readonly failedPlan?: Plan | undefined;
  /** Set if the run has played only the steps that had failed before. */
  readonly isLastFailed?: true | undefined;
  /** For the replay of a run that had failed, the comparison with that run. */
  readonly reproduction?: Reproduction | undefined;
}

/** The errors of a saved run, and those that its replay has found again. */
export interface Reproduction {
  readonly savedKinds: readonly FindingKind[];
  /** Empty if the failure was not reproduced. */
  readonly reproducedKinds: readonly FindingKind[];
}

/** The phases of a run, in their order. */
export type RunPhase =
  | "starting"
  | "baseline"
  | "faults"
  | "recovery"
  | "stopping"
  | "auditing"
  | "finished";

/** How far a run has come. A count is null if the run cannot know it. */
export interface RunProgress {
  readonly phase: RunPhase;
  /** The condition that the run awaits, such as "the application to fetch from orders". Null if there is none. */
  readonly waitingFor: string | null;
  /** The step that is playing, or from which the application is recovering. Its number is counted from 1. */
  readonly step: Pick<Step, "number" | "name"> | null;
  /** The number of steps in all. It can change, because the plan follows the application's traffic. */
  readonly stepCount: number | null;
  /** An estimate of the time until the faults are over. */
  readonly remainingMs: number | null;
  /** The number of ids that the application has accepted. */
  readonly accepted: number | null;
  /** The number of accepted ids that are in a sink. */
  readonly arrived: number | null;
  /** The number of records that the application's groups have not committed yet. */
  readonly lag: number | null;
}

/**
 * Receives the events of a run or an exploration. Every method is optional, and only `onEnd` is awaited. A method that
 * throws does not disturb the run, but `run` rejects with that error in the end.
 */
export interface Reporter {
  /**
   * One of several trials begins, in an exploration or in a run with the option `jobs` or `shard`. The events of that
   * trial go only to the reporter that this returns. A part of a run has its `scenarios`.
   */
  onRun?(trial: {
    readonly job: number;
    readonly scenarios?: readonly string[] | undefined;
  }): Reporter | undefined;
  /** A phase begins. `finished` comes last, also if the run rejects. */
  onPhase?(phase: RunPhase): void;
  /** A sentence about the start of a cluster, such as the download of Apache Kafka. */
  onStartProgress?(sentence: string): void;
  /** The cluster is healthy and the plan is valid. The command starts next. */
  onBegin?(run: { readonly seed: number | null; readonly bootstrapServers: string }): void;
  /** How long a service may make no progress, in milliseconds. Called at the first step, and when it has grown. */
  onRecoveryTimeout?(timeoutMs: number): void;
  /** These scenarios or faults follow next, without a pause between them. */
  onNextSteps?(names: readonly string[]): void;
  /** A scenario or fault has ended. */
  onStepEnd?(result: ScenarioResult): void;
  /** A step has a result, which the report's `steps` may correct. `stepCount` is that of `RunProgress`. */
  onStepResult?(step: Step, stepCount: number | null): void;
  /**
   * The sinks show harm that will probably fail the run. Null takes that back, because the inputs have arrived. `audited`
   * has the cause and the fix, if an audit of the run so far shows them.
   */
  onLikelyFinding?(finding: LikelyFinding | null, audited?: Finding): void;
  /** The run has seen a risk that will keep it from passing. It goes on, because it may still find a loss. */
  onRisk?(risk: Doubt): void;
  /** Called about twice a second. */
  onProgress?(progress: RunProgress): void;
  /** Something has happened that the report's `warnings` will list, or the baseline shows a sign of a wrong topic or password. */
  onWarning?(sentence: string): void;
  /** The command has written text. If `stdio` has it printed, that happens right after this call. */
  onOutput?(text: string, stream: "stdout" | "stderr"): void;
  /** The command has ended for good. */
  onExit?(exit: Pick<RunDetails, "exitStatus" | "exitCode">): void;
  /** Called about twice a second during an exploration. */
  onExplorationProgress?(progress: ExplorationProgress): void;
  /** A point of an exploration has got its final state. */
  onPoint?(point: FaultPoint): void;
  /** An exploration has found a new failure. Called again when that has been shrunk. */
  onFailure?(failure: DistinctFailure): void;
  /** The report is complete, and the cluster is closed. */
  onEnd?(report: RunReport): void | Promise<void>;
}
