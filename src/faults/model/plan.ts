import type { RequestAction } from "../../intercept/faults/action-types.ts";
import type {
  ApplicationFaultKind,
  ClusterFault,
  ExpiryFaultKind,
  NodeSelector,
} from "./faults.ts";
import type { TopicCondition, TriggerApi } from "./fault-target.ts";
import type { ScenarioAim } from "./types.ts";

/** The version of the plan format that this build writes and reads. */
export const PLAN_VERSION = 1;

/** The faults of a run, as JSON. docs/testing/plans.md describes the format. */
export interface Plan {
  readonly version: typeof PLAN_VERSION;
  /** They run one after another. */
  readonly steps: readonly PlanStep[];
  /**
   * Whether each pause also lasts until all input so far has reached the sink. If some never does, the plan ends
   * there, so that no later fault can hide the harm or be blamed for it. Default: false.
   */
  readonly catchUp?: boolean | undefined;
}

/** A step of a {@link Plan}: a named scenario, or one fault. */
export type PlanStep = ScenarioStep | FaultStep | DependencyStep;

/** A step that plays a scenario: `STATE/FAULT` or a built-in name. It waits 6 seconds for a request by default. */
export interface ScenarioStep extends ScenarioAim {
  readonly scenario: string;
  /** How long the fault of a `STATE/FAULT` step lasts, or the state in which it comes. Default: the step's own. */
  readonly durationMs?: number | undefined;
  /**
   * The size of the backlog in the state `backlogged`, or of each burst in `group-events` and `partition-return`, which need
   * no queue if it is 0. Default: as the application's speed allows.
   */
  readonly inputCount?: number | undefined;
  /** The writes that fail too during such a step, because the application makes them only when its output fails. */
  readonly errorPath?: readonly Write[] | undefined;
  /** The name of the dependency whose calls are the step's output. Default: the first one to which it applies. */
  readonly endpoint?: string | undefined;
  /** With `endpoint`, the HTTP method or the first keyword of the SQL statement to hit. Default: as for a {@link CallTrigger}. */
  readonly operation?: string | undefined;
  /** For `application-crash`, the process or Compose service to kill. Default: the sender of a request. */
  readonly process?: string | undefined;
  /** The time without faults after the step. Without a pause, no request slips through before the next step. */
  readonly pauseMs?: number | undefined;
}

/** A kind of write: to a topic, or to a dependency with one HTTP method or first keyword of SQL. */
export type Write =
  | { readonly topic: string }
  | { readonly endpoint: string; readonly operation: string };

/** A step that injects one fault. */
export interface FaultStep {
  /** The request at which the fault is aimed. Without one, the fault is injected at once. */
  readonly trigger?: Trigger | undefined;
  readonly fault: PlannedFault;
  /** Repeats a fault on a request for every matching request of this many milliseconds, before `until` begins. */
  readonly repeatMs?: number | undefined;
  /** Whether an error is for only one partition. The trigger then waits for a request that names several. */
  readonly partial?: boolean | undefined;
  /** How long the step lasts once the fault is in force. A list is awaited in order. Default: it ends at once. */
  readonly until?: Until | readonly Until[] | undefined;
  /** Whether the fault stays in force for the next step. Otherwise the cluster is restored. Default: false. */
  readonly keep?: boolean | undefined;
  /** The time without faults after the step. */
  readonly pauseMs?: number | undefined;
}

/** The part of a step that the next step can aim at. {@link Trigger.during} describes each. */
export type Phase = "recovery" | "shutdown" | "startup";

/** A step that injects one fault into the application's calls to a dependency. It ends when the fault has ended. */
export interface DependencyStep {
  readonly trigger: CallTrigger;
  readonly fault: DependencyFault;
  /** Repeats the fault for every matching call of this many milliseconds. */
  readonly repeatMs?: number | undefined;
  /** Limits the repetitions to the calls that carry the id of the first, if that has one. */
  readonly sameInput?: boolean | undefined;
  /** The time without faults after the step. */
  readonly pauseMs?: number | undefined;
}

/** Selects one call to a dependency. It prefers the calls that carry an id and, among these, the writes. */
export interface CallTrigger extends Pick<Trigger, "occurrence" | "timeoutMs"> {
  /** The name of the dependency. */
  readonly endpoint: string;
  /** The method of an HTTP request, or the first keyword of an SQL statement, such as `INSERT`. Default: any. */
  readonly operation?: string | undefined;
}

/** A fault on a call to a dependency. An `error` is an HTTP status, such as `"503"`, or the SQLSTATE `57P01` or `40P01`. */
export type DependencyFault =
  /** The connection is reset, before the call has any effect or instead of its response. */
  | { readonly kind: "dependency-reset" | "dependency-lost-response" }
  /** The call gets an error, without any effect or, for HTTP, after it. */
  | { readonly kind: "dependency-error" | "dependency-error-after-effect"; readonly error: string }
  /** All connections are reset for `ms`. With `error`, PostgreSQL's get that error first. */
  | { readonly kind: "dependency-down"; readonly ms: number; readonly error?: string | undefined }
  /** PostgreSQL's open connections become read-only, and new ones work. Only a `failover` closes the old ones, after `ms`. */
  | { readonly kind: "dependency-failover" | "dependency-read-only"; readonly ms: number }
  /** The response is delayed by `ms`. */
  | { readonly kind: "dependency-slow"; readonly ms: number }
  /** The call waits for `ms` before it has any effect. */
  | { readonly kind: "dependency-hang"; readonly ms: number };

/** Selects one Kafka request of the application by its operation and its occurrence. */
export interface Trigger {
  /** The default, and the only endpoint that is not a dependency. */
  readonly endpoint?: "kafka" | undefined;
  /** The name of an API. */
  readonly operation: TriggerApi;
  /** For a request to a partition's leader. Default: any topic. */
  readonly topic?: string | undefined;
  /** For a request to a group coordinator. Default: any group. */
  readonly group?: string | undefined;
  /** Which of the matching requests, counted from the start of the step. Default: 1, the first. */
  readonly occurrence?: number | undefined;
  /**
   * Whether the fault comes before the request takes effect (the default), or after that and before
   * its response. A request action, such as `drop-response`, decides this itself.
   */
  readonly at?: "before" | "after" | undefined;
  /**
   * Makes the step overlap with the previous one, which must have no pause, so that it meets a request which that
   * step provokes: one after its first fault (`recovery`), after its SIGTERM (`shutdown`), or of the process that
   * it starts again (`startup`). In a plan's first step, `startup` is the application's first start.
   */
  readonly during?: Phase | undefined;
  /**
   * How long to wait for each matching request, in milliseconds. With `during`, it is the time for all of them
   * from the end of the previous step. Default: 60,000.
   */
  readonly timeoutMs?: number | undefined;
}

/**
 * `"failover"` waits until the partition of the last trigger has another leader, or clearly gets none. The plan
 * also continues if a condition does not hold in time, and the report says so. `"response"` waits until the
 * broker has finished the trigger's request, and `"disconnect"` until its connection has closed, each for at
 * most 320 seconds.
 */
export type Until =
  | "failover"
  | "response"
  | "disconnect"
  | { readonly ms: number }
  | TopicCondition;

/** A node selector, or the `"receiver"` of the last trigger's request, or the `"followers"` of its partition. */
export type PlannedNode = NodeSelector | "receiver" | "followers";

/** A fault in a plan: on the cluster, on the triggering request, or on the application. */
export type PlannedFault =
  | ClusterFault<PlannedNode>
  | RelativeFault
  | RequestFault
  | { readonly kind: ExpiryFaultKind }
  | { readonly kind: ApplicationFaultKind };

/** A fault on the partition, the coordinator or the group of the last trigger's request. */
export interface RelativeFault {
  readonly kind: "move-leader" | "move-coordinator" | "rebalance";
  /** For a move, the id of the new leader or coordinator. Default: any other node in the ISR. */
  readonly to?: number | undefined;
}

/** A request action with its name as `kind`. To end the node that has served a request, use `at: "after"`. */
export type RequestFault<Action extends RequestAction = RequestAction> = Action extends {
  readonly action: ClusterFault["kind"];
}
  ? never
  : { readonly kind: Action["action"] } & Omit<Action, "action">;

/** Whether a step is a fault on Kafka or on a process. Only such a step can be kept, or overlap with the previous one. */
export function isFaultStep(step: PlanStep): step is FaultStep {
  return "fault" in step && !isDependencyFault(step.fault);
}

export function isDependencyFault(fault: { readonly kind: string }): fault is DependencyFault {
  return fault.kind.startsWith("dependency-");
}

/** Removes steps from a plan. The step before a gap gets the pause of the gap, unless it has one. */
export function withoutSteps(
  steps: readonly PlanStep[],
  isLeftOut: (step: PlanStep, index: number) => boolean,
): PlanStep[] {
  const kept: PlanStep[] = [];
  for (const [index, step] of steps.entries()) {
    const previous = kept.at(-1);
    if (!isLeftOut(step, index)) kept.push(step);
    else if (previous !== undefined && previous.pauseMs === undefined && step.pauseMs !== undefined)
      kept[kept.length - 1] = { ...previous, pauseMs: step.pauseMs };
  }
  return kept;
}
