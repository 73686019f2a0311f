import { partitionPoint } from "../../../base/binary-search.ts";
import { COMBINATIONS, partsOf } from "../../../faults/combinations/table.ts";
import { actsAs } from "../../../intercept/faults/rules.ts";
import type { RequestEvent, RunEvent } from "../../../timeline/run-events.ts";
import { type Call, endOf, hasFailed } from "../processes/calls.ts";
import { UNKNOWN_PROCESS } from "../processes/process-traffic.ts";
import { Frameworks } from "./frameworks.ts";

/** The end of a process, for any reason. */
export interface Exit {
  readonly process: string;
  readonly timeMs: number;
  /** The exit code if the process exited by itself. Undefined if the run stopped or killed it. */
  readonly ownCode?: number | undefined;
  /**
   * The start of the step during which the process exited, or `timeMs` outside a step. A step may delay a process's writes
   * before it kills the process.
   */
  readonly aimedMs: number;
}

/** A client's use of a partition. */
interface Use {
  readonly clientId: string | null;
  readonly topic: string;
  readonly partition: number;
  /** It tells the members of a share group apart, which read the same partitions and may have the same client id. */
  readonly memberId?: string | undefined;
}

/**
 * An index of the exits, dependency calls and requests of the application's processes, for finding the cause of a loss or
 * duplicate.
 */
export class Activity {
  readonly exits: Exit[] = [];
  /** The calls that a dependency or a fault has made fail, oldest first. */
  readonly failures: Call[] = [];
  readonly failuresWithoutId: readonly Call[];
  /** When each input was first seen in a sink. */
  readonly arrivalsMs = new Map<number, number>();
  /** By dependency, whether any call to it has shown an id. */
  readonly showsIds = new Map<string, boolean>();
  readonly frameworks = new Frameworks();
  /** Whether the events are those of a run that has neither a sink nor the option `check`. */
  lacksSink = false;
  readonly #calls = new Map<number, Call[]>();
  /** By API, client id and partition, the processes that have sent such requests one after the other. */
  readonly #users = new Map<string, { readonly timeMs: number; readonly process: string }[]>();
  /** The process of each member of a share group, by member id. */
  readonly #shareMembers = new Map<string | undefined, string>();
  /** When each step that lets input pile up began and ended. */
  readonly #backlogSteps: { readonly startMs: number; readonly endMs: number }[] = [];
  #stepBeginMs: number | undefined;

  constructor(events: Iterable<RunEvent>) {
    for (const event of events) this.#read(event);
    this.failuresWithoutId = this.failures.filter(({ inputs }) => inputs.length === 0);
    for (const calls of this.#calls.values()) calls.sort((a, b) => endOf(a) - endOf(b));
  }

  /** Returns the calls that carry an input, in the order in which they ended for the application. */
  callsOf(input: number): readonly Call[] {
    return this.#calls.get(input) ?? [];
  }

  /** Returns the first exit of `process` from `timeMs` on. Without `process`, the exit of any process counts. */
  exitAfter(timeMs: number, process?: string): Exit | undefined {
    return this.exits.find(
      (exit) => exit.timeMs >= timeMs && exit.process === (process ?? exit.process),
    );
  }

  /** Whether the application has exited by itself more than once between two times. */
  isCrashing(fromMs: number, toMs: number): boolean {
    const own = this.exits.filter(({ ownCode }) => ownCode !== undefined);
    return own.filter(({ timeMs }) => fromMs < timeMs && timeMs <= toMs).length > 1;
  }

  /** Whether a step that lets input pile up was playing at a time. */
  isBacklogStepAt(timeMs: number): boolean {
    return this.#backlogSteps.some(({ startMs, endMs }) => startMs <= timeMs && timeMs <= endMs);
  }

  /** Returns the process behind a client's last request for a partition by `timeMs`, if that is known. */
  processOf(api: "Fetch" | "Produce", use: Use, timeMs: number): string | undefined {
    const users = this.#users.get(keyOf(api, use)) ?? [];
    const user = users[Math.max(0, partitionPoint(users, (each) => each.timeMs <= timeMs) - 1)];
    const process = this.#shareMembers.get(use.memberId) ?? user?.process;
    return process === UNKNOWN_PROCESS ? undefined : process;
  }

  #readOptions(event: RunEvent): void {
    if (event.kind === "run-begin") this.lacksSink = true;
    else if (event.kind === "description")
      this.lacksSink &&= event.sinks.length === 0 && event.hasCheck !== true;
  }

  #read(event: RunEvent): void {
    const { timeMs } = event;
    this.frameworks.read(event);
    this.#readOptions(event);
    if (event.kind === "request") this.#readRequest(event);
    else if (event.kind === "dependency-call") this.#readCall(event);
    else if (event.kind === "step-begin") this.#stepBeginMs = timeMs;
    else if (event.kind === "step-end") this.#endStep(event.name, timeMs);
    else if (event.kind === "process-exit")
      this.exits.push({ ...event, aimedMs: this.#stepBeginMs ?? timeMs });
    else if (event.kind === "sink-read")
      for (const input of event.arrived) this.arrivalsMs.getOrInsert(input, timeMs);
  }

  #endStep(name: string, endMs: number): void {
    const combination = COMBINATIONS.get(name);
    if (combination !== undefined && partsOf(combination).state === "backlogged")
      this.#backlogSteps.push({ startMs: this.#stepBeginMs ?? endMs, endMs });
    this.#stepBeginMs = undefined;
  }

  #readRequest({ process, request }: RequestEvent): void {
    const { clientId, topics, timestampMs, errors, sender } = request;
    if (errors !== null) return;
    if (request.api === "ShareFetch" && sender.memberId && process !== UNKNOWN_PROCESS)
      this.#shareMembers.set(sender.memberId, process);
    const api = actsAs(request, "Fetch") ? "Fetch" : request.api;
    for (const { topic, partitions } of topics) {
      for (const partition of partitions) {
        const users = this.#users.getOrInsertComputed(
          keyOf(api, { clientId, topic, partition }),
          () => [],
        );
        if (users.at(-1)?.process !== process) users.push({ timeMs: timestampMs, process });
      }
    }
  }

  #readCall(call: Call): void {
    this.showsIds.set(
      call.endpoint,
      call.inputs.length > 0 || this.showsIds.get(call.endpoint) === true,
    );
    for (const input of call.inputs) this.#calls.getOrInsertComputed(input, () => []).push(call);
    // A failed call with neither a status nor a fault was only interrupted by its process's exit. The dependency did not
    // fail.
    if (hasFailed(call) && (call.status ?? call.fault) !== null) this.failures.push(call);
  }
}

function keyOf(api: string, { clientId, topic, partition }: Use): string {
  return `${api} ${clientId ?? ""} ${topic}-${partition}`;
}
