import type { DeliveryOptions } from "../../application/delivery/spec.ts";
import type { ApplicationOptions } from "../../application/options.ts";
import type { FindingKind } from "../../../audit/checks/results/types.ts";
import type { ClusterSpec } from "../../../kit/control/api/types.ts";
import type { Reporter, Shard } from "../../../audit/report/model/reporter.ts";
import type { Plan } from "../../../faults/model/plan.ts";
import type { Scenario } from "../../../faults/model/types.ts";
import type { KnownEntry } from "../../../timeline/known-entry.ts";

/** The options of {@link run}, which include those of its cluster. Relative paths start at `cwd`. */
export interface RunOptions extends ApplicationOptions, DeliveryOptions, ClusterSpec {
  /**
   * The scenarios to inject in rounds, by name or as the sets `"quick"`, `"brokers"`, `"default"`, `"all"` and `"none"`.
   * Default: `["default"]`.
   */
  readonly faults?: readonly string[] | undefined;
  /** The scenarios to leave out, because you accept their risk. The scope of a pass names them. */
  readonly skip?: readonly string[] | undefined;
  /** Chooses the details of the steps, and the order of further rounds. Default: 1. */
  readonly seed?: number | undefined;
  /** How long each output is down in milliseconds, unless the application gives up an input sooner. Default: 35,000. */
  readonly outageMs?: number | undefined;
  /** The steps to play once instead of rounds, or the path of a JSON file with them. It excludes `faults` and `seed`. */
  readonly plan?: Plan | string | undefined;
  /**
   * Further scenarios that `faults` and `plan` can name, with which Holdfast's tests act at an exact moment of a run.
   * @internal
   */
  readonly scenarios?: Readonly<Record<string, Scenario>> | undefined;
  /**
   * The number of clusters at a time, each with its own copy of the application. In the options that describe the
   * application, `{job}` is the number of a job, from 1 on, and `{port}` a free port. The copies must share no state,
   * so give each its own files, ports and database. Default: 1.
   */
  readonly jobs?: number | undefined;
  /** The share of the scenarios or points to play. `holdfast merge` combines the shards. Default: all of them. */
  readonly shard?: Shard | undefined;
  /**
   * Adds rounds of scenarios until this many milliseconds have passed since the first fault. `Infinity` goes
   * on until the command exits or `signal` aborts. Default: 0, which is one round.
   */
  readonly durationMs?: number | undefined;
  /**
   * How long the application may make no progress on a healthy cluster, in milliseconds. Default: 90,000,
   * or more if its clients' timeouts or its delay in the baseline need it.
   */
  readonly recoveryTimeoutMs?: number | undefined;
  /** How long a command that is not a service may run on after the recovery, in milliseconds. Default: 60,000. */
  readonly commandTimeoutMs?: number | undefined;
  /** Whether to play no further fault once the sinks show a loss or a forbidden duplicate. The audit still decides. */
  readonly bail?: boolean | undefined;
  /** The kinds of finding that are errors although they are warnings by default. */
  readonly failOn?: readonly FindingKind[] | undefined;
  /**
   * The risks that you accept, which would otherwise make the run inconclusive. An entry is a risk's code, or a code and its
   * topic or address, such as `acks-below-all:metrics` or `server-without-fault:localhost:9091`. No entry excuses a finding.
   */
  readonly allow?: readonly string[] | undefined;
  /** The known findings, which are reported but do not fail the run. Each error has its entries as `signatures`. */
  readonly known?: readonly KnownEntry[] | undefined;
  /** Whether to play only the steps that have failed in the run that `report` holds, three times each, instead of `faults` or `plan`. */
  readonly lastFailed?: boolean | undefined;
  /** The directory for the report files and the saved run, which replace an earlier run's. Default: nothing is written. */
  readonly report?: string | undefined;
  /** The max size of the evidence in `report`. Evidence that is larger is not saved. Default: 256 MiB. */
  readonly maxEvidenceBytes?: number | undefined;
  /**
   * The receivers of the run's events, such as the terminal output of the command line.
   * @internal
   */
  readonly reporters?: readonly Reporter[] | undefined;
}
