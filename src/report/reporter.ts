/** The run of `holdfast run` that an audit belongs to. report.json contains it as `run`. */
export interface RunDetails {
  /** The application's program and arguments. */
  readonly command: readonly string[];
  /** The seed of the fault plan. */
  readonly seed: number;
  /** The names of the faults and scenarios that the run could inject. */
  readonly faults: readonly string[];
  /** How the command ended, such as "exited with code 0" or "was stopped with SIGTERM". */
  readonly exitStatus: string;
  /**
   * The reasons why the run is not a pass, whatever the audit found. Each is a sentence, such as
   * "The command never connected to the cluster."
   */
  readonly failures: readonly string[];
  /** The shell command line that repeats the run with the same fault plan. */
  readonly replay?: string | undefined;
}
