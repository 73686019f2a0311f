import type { FindingKind } from "../audit/api/types.ts";
import type { ClusterSpec } from "../cluster/api/types.ts";
import type { Reporter } from "../report/reporter.ts";
import type { Plan } from "../scenarios/plan.ts";
import type { Scenario } from "../scenarios/types.ts";

/** The options of {@link run}, which include those of its cluster. Relative paths start at the working directory. */
export interface RunOptions extends ClusterSpec {
  /** The application's program and its arguments. No shell interprets them. */
  readonly command: readonly string[];
  /** Variables to add to the command's environment. They are not saved. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /**
   * Where the command's output goes: with `"pipe"` to the reporters' `onOutput`, with `"inherit"` to this
   * process's stdout and stderr, and with `"stderr"` all to its stderr. The last two also pass on stdin.
   * Default: `"pipe"`.
   */
  readonly stdio?: "pipe" | "inherit" | "stderr" | undefined;
  /**
   * The scenarios to inject in rounds, by name or as the sets `"default"`, `"all"` and `"none"`.
   * Default: those of `scenarios` if there are any, or else `["default"]`.
   */
  readonly faults?: readonly string[] | undefined;
  /** Chooses the order and the details of the rounds. Default: random. */
  readonly seed?: number | undefined;
  /** The steps to play once instead of rounds, or the path of a JSON file with them. It excludes `faults` and `seed`. */
  readonly plan?: Plan | string | undefined;
  /** Scenarios of your own by name, or the paths of modules whose default export is such an object. */
  readonly scenarios?: Readonly<Record<string, Scenario>> | readonly string[] | undefined;
  /** How long one of `scenarios` may play before it fails the run, in milliseconds. Default: 120,000. */
  readonly scenarioTimeoutMs?: number | undefined;
  /**
   * How long the command runs from its first write on, in milliseconds. With `plan`, it also runs until
   * the plan is complete. `Infinity` waits for its exit or for `signal`. Default: 25,000.
   */
  readonly durationMs?: number | undefined;
  /** How long to wait for the first write, in milliseconds. Default: 60,000, or `durationMs` if that is longer. */
  readonly firstWriteTimeoutMs?: number | undefined;
  /** The kinds of finding that are errors although they are warnings by default. */
  readonly failOn?: readonly FindingKind[] | undefined;
  /** The file to which the command appends the records that it has processed. It is emptied first. */
  readonly processed?: string | undefined;
  /** The directory for the report files and the saved run, which replace an earlier run's. Default: nothing is written. */
  readonly report?: string | undefined;
  /** The max size of the evidence in `report`. Evidence that is larger is not saved. Default: 256 MiB. */
  readonly maxEvidenceBytes?: number | undefined;
  /** They receive the events of the run. Default: none. */
  readonly reporters?: readonly Reporter[] | undefined;
  /**
   * Ends the run early, which still audits and reports. The command gets the signal that the reason names,
   * such as `"SIGINT"`, or else SIGTERM. While the cluster is starting, `run` rejects with the reason.
   */
  readonly signal?: AbortSignal | undefined;
}
