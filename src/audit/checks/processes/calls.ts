import type { CallSummary, OperationSummary } from "../../../faults/model/traffic-summary.ts";
import type { DependencyCallEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import { Starts } from "./starts.ts";
import { Occurrences } from "../common/occurrences.ts";
import { TIMES } from "../common/times.ts";
import type { WorkClock } from "../common/work-clock.ts";

/** A call to a dependency, with the time of its end. */
export type Call = Extract<RunEvent, DependencyCallEvent>;

/** Whether the application got an error or no response. A status such as 404 is a regular result. */
export function hasFailed(call: Call): boolean {
  const { protocol, operation, status, fault, effect, abandonedMs } = call;
  if (abandonedMs !== undefined) return true;
  // A `connect` call never has a status. Its effect is `none` if the server has responded, and otherwise `unknown`.
  if (operation === "connect" && fault === null) return effect !== "none";
  if (protocol === "tcp")
    return fault === "drop-response" || (effect !== "applied" && effect !== "sent");
  if (status === null || fault === "error" || fault === "error-after-effect") return true;
  return protocol === "http" ? /^(5..|429)$/.test(status) : status !== "00000";
}

/** Returns when a call ended for the application. If the application gave up on it, that is earlier than the event's own time. */
export function endOf({ abandonedMs, timeMs }: Call): number {
  return abandonedMs ?? timeMs;
}

/** The name of a call to a dependency. TCP has no `operation`. */
export interface CallName {
  readonly endpoint: string;
  readonly operation: string | null;
}

export function nameOf({ endpoint, protocol, operation }: Call): CallName {
  return { endpoint, operation: protocol === "tcp" ? null : operation };
}

/** Whether a fault has held the call or its response. */
export function isDelayed({ fault }: Call): boolean {
  return fault === "stall" || fault === "delay-response";
}

/** The calls with one operation to one dependency. */
class OperationTraffic implements OperationSummary {
  readonly name: string;
  readonly all = new Occurrences();
  carriesInput = false;
  /** The number of calls that are part of processing input. Calls during a start or shutdown, such as migrations, are not. */
  workCount = 0;
  /** Whether the application makes these calls unprovoked, and not only when it connects or after an error. */
  isRegular = false;
  /** The time of the first such call since a call to the dependency last failed, or since a fault forced a reconnect. */
  firstSinceErrorMs = Infinity;

  constructor(name: string) {
    this.name = name;
  }

  get interval(): OperationSummary["interval"] {
    const { lastMs, maxGapMs, isSteady } = this.all;
    return { lastMs, maxGapMs, isSteady: isSteady && this.isRegular };
  }
}

/** The calls to one dependency. */
class DependencyTraffic implements CallSummary {
  readonly name: string;
  protocol: CallSummary["protocol"] = "tcp";
  isSilent = true;
  readonly all = new Occurrences();
  readonly byOperation = new Map<string, OperationTraffic>();

  constructor(name: string) {
    this.name = name;
  }

  get interval(): CallSummary["interval"] {
    const { lastMs, maxGapMs } = this.all;
    const workCount = [...this.byOperation.values()].reduce((sum, each) => sum + each.workCount, 0);
    return { lastMs, maxGapMs, isSteady: workCount > 1 };
  }

  get operations(): CallSummary["operations"] {
    const seen = [...this.byOperation.values()].sort((a, b) => b.all.count - a.all.count);
    const working = seen.filter(({ carriesInput, workCount }) => carriesInput || workCount > 1);
    // Before the first step, `workCount` has no calls without an id yet. Fall back to the operations that recur steadily.
    return working.length > 0 ? working : seen.filter(({ all }) => all.isSteady);
  }
}

/** Learns from a timeline which calls the application makes to each dependency. */
export class Calls implements EventReader {
  readonly byEndpoint = new Map<string, DependencyTraffic>();
  readonly #clock: WorkClock;
  readonly #starts = new Starts();
  /** Whether no process is starting or stopping. A start is taken to last until the first step after the process is up. */
  #isRunning = false;
  /** The number of steps that have begun and not ended. */
  #openStepCount = 0;
  /**
   * One entry for each call without an id in the current step. They count as work when the step ends, unless a process
   * exits first: they may then have been part of its shutdown.
   */
  #undecided: OperationTraffic[] = [];

  /** `clock` must read each event first. */
  constructor(clock: WorkClock) {
    this.#clock = clock;
  }

  read(event: RunEvent): void {
    this.#starts.read(event);
    this.#readProvocation(event);
    const phase = event.kind === "phase" ? event.phase : null;
    if (phase === "faults") this.#isRunning = true;
    else if (phase === "stopping" || event.kind === "process-start") this.#isRunning = false;
    else if (event.kind === "process-exit") {
      this.#isRunning = false;
      this.#undecided = [];
    } else if (event.kind === "step-begin") {
      this.#isRunning ||= this.#starts.open.size === 0;
      this.#openStepCount = event.names.length;
    } else if (event.kind === "step-end") {
      this.#openStepCount -= 1;
      for (const operation of this.#undecided.splice(0)) operation.workCount += 1;
    } else if (event.kind === "dependency-call" && event.operation !== "connect") this.#add(event);
  }

  #readProvocation(event: RunEvent): void {
    const provokes = (endpoint: string): boolean =>
      event.kind === "dependency-call"
        ? event.endpoint === endpoint &&
          (hasFailed(event) || (event.operation === "connect" && this.#clock.isDisturbed))
        : event.kind === "process-start";
    for (const { name, byOperation } of this.byEndpoint.values())
      if (provokes(name))
        for (const each of byOperation.values()) each.firstSinceErrorMs = Infinity;
  }

  #add(call: Call): void {
    const { endpoint, protocol, operation: name, inputs, startMs, effect } = call;
    const traffic = this.byEndpoint.get(endpoint) ?? new DependencyTraffic(endpoint);
    const operation = traffic.byOperation.get(name) ?? new OperationTraffic(name);
    this.byEndpoint.set(endpoint, traffic);
    traffic.byOperation.set(name, operation);
    for (const { all } of [operation, traffic]) all.add(startMs, this.#clock.at(startMs));
    this.#noteRegularity(operation, call);
    operation.carriesInput ||= inputs.length > 0;
    if (protocol !== "tcp") traffic.protocol = protocol;
    traffic.isSilent &&= protocol === "tcp" && effect !== "applied";
    if (inputs.length > 0 || (this.#isRunning && this.#openStepCount <= 0))
      operation.workCount += 1;
    else if (this.#isRunning) this.#undecided.push(operation);
  }

  #noteRegularity(operation: OperationTraffic, call: Call): void {
    if (hasFailed(call)) return;
    operation.firstSinceErrorMs = Math.min(operation.firstSinceErrorMs, call.startMs);
    operation.isRegular ||=
      call.startMs - operation.firstSinceErrorMs >= TIMES.steadySpanMs ||
      (call.inputs.length > 0 && !this.#clock.isDisturbed);
  }
}
