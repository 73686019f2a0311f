import type { CallSummary } from "../faults/traffic-summary.ts";
import type { DependencyCallEvent, RunEvent } from "../timeline/run-events.ts";
import type { EventReader } from "../timeline/writer.ts";
import { Starts } from "./liveness/starts.ts";
import { Occurrences } from "./occurrences.ts";

/** A call to a dependency, with the time of its end. */
export type Call = Extract<RunEvent, DependencyCallEvent>;

/** Whether the application got an error or no response. A status such as 404 is a regular result. */
export function hasFailed({ protocol, status, fault, effect }: Call): boolean {
  if (protocol === "tcp") return fault === "drop-response" || effect !== "applied";
  if (status === null || fault === "error" || fault === "error-after-effect") return true;
  return protocol === "http" ? /^(5..|429)$/.test(status) : status !== "00000";
}

/** The calls to one dependency. */
class DependencyTraffic implements CallSummary {
  readonly name: string;
  protocol: CallSummary["protocol"] = "tcp";
  readonly all = new Occurrences();
  /** The number of calls that cannot belong to a start or a shutdown, as those of a schema migration do. */
  workCount = 0;
  readonly byOperation = new Map<string, { name: string; count: number; carriesInput: boolean }>();

  constructor(name: string) {
    this.name = name;
  }

  get interval(): CallSummary["interval"] {
    const { lastMs, maxGapMs } = this.all;
    return { lastMs, maxGapMs, isSteady: this.workCount > 1 };
  }

  get operations(): CallSummary["operations"] {
    return [...this.byOperation.values()].sort((a, b) => b.count - a.count);
  }
}

/** Learns from a timeline which calls the application makes to each dependency. */
export class Calls implements EventReader {
  readonly byEndpoint = new Map<string, DependencyTraffic>();
  readonly #starts = new Starts();
  /** Whether no process is starting or stopping. A start may make calls until the first step after its end. */
  #isRunning = false;
  /** The number of steps that have begun and not ended. */
  #openStepCount = 0;
  /** The dependency of each call without an id in the current step. If a process exits, they may be its shutdown's. */
  #undecided: DependencyTraffic[] = [];

  read(event: RunEvent): void {
    this.#starts.read(event);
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
      for (const traffic of this.#undecided.splice(0)) traffic.workCount += 1;
    } else if (event.kind === "dependency-call" && event.operation !== "connect") this.#add(event);
  }

  #add({ endpoint, protocol, operation: name, inputs, startMs }: Call): void {
    const traffic = this.byEndpoint.get(endpoint) ?? new DependencyTraffic(endpoint);
    const operation = traffic.byOperation.get(name) ?? { name, count: 0, carriesInput: false };
    this.byEndpoint.set(endpoint, traffic);
    traffic.byOperation.set(name, operation);
    operation.count += 1;
    operation.carriesInput ||= inputs.length > 0;
    if (protocol !== "tcp") traffic.protocol = protocol;
    traffic.all.add(startMs);
    if (inputs.length > 0 || (this.#isRunning && this.#openStepCount <= 0)) traffic.workCount += 1;
    else if (this.#isRunning) this.#undecided.push(traffic);
  }
}
