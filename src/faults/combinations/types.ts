// A step is a state, a fault and a duration. States and faults know each other only through the types in this file.
import type { DependencyProtocol } from "../model/dependency.ts";
import type { Capability } from "../model/faults.ts";
import type { DependencyFault } from "../model/plan.ts";
import type { HeldRequest, LastingFault, TriggerApi } from "../model/fault-target.ts";
import type { Hold, Scenario, ScenarioRun, Situation } from "../model/types.ts";

/** The target of a fault. A fault on an `output`, a `commit` or `metadata` waits for such a request or call by itself. */
export type Subject = "nothing" | "process" | "group" | "broker" | "output" | "commit" | "metadata";

/** The fault for each protocol of a dependency in which it is possible. */
export type CallOutcomes = Partial<Record<DependencyProtocol, DependencyFault>>;

/** The instance that has reached a state, and what keeps it there. */
export interface Moment {
  /** The client's end of one of the instance's connections, or null for any instance. */
  readonly clientPort: number | null;
  /** A request of the instance that is still held. */
  readonly request?: HeldRequest | undefined;
  /** The output that is held, or that keeps failing. A fault on the process ends the hold. */
  readonly hold?: Hold | undefined;
  /** Whether the instance is about to start, so that its first call gets the fault, whatever that call is. */
  readonly isStarting?: true;
  /** Returns true once the application has left the state, which ends the fault early. */
  readonly isOver?: () => boolean;
}

/** A fault that can be injected in any state that does not rule out its subject. */
export interface Fault {
  /** Says what happens, such as "an instance is killed". */
  readonly clause: string;
  readonly subject: Subject;
  /** The APIs of the requests at which it aims. A fault on the calls to a dependency has none, and has `outcomes`. */
  readonly apis: readonly TriggerApi[];
  readonly outcomes?: CallOutcomes;
  /** Whether each recurring write to a dependency gets a steady step of its own. */
  readonly isPerOperation?: true;
  readonly needs: readonly Capability[];
  /** Whether it restarts a process or rebalances a group, either of which delivers stranded input again. */
  readonly redelivers?: true;
  /** Whether clients do not retry its error, so that it is correct to exit. */
  readonly isFatal?: true;
  /** Whether the application runs no code in response to it, so that it starts no race. */
  readonly isAbrupt?: true | undefined;
  readonly appliesTo?: (situation: Situation) => boolean;
  /** Resolves when the fault has ended, with whether it has met the application. */
  inject(run: StepRun, moment: Moment): Promise<boolean>;
}

/** A fault as a state sees it. */
export interface BoundFault extends Pick<Fault, "subject" | "apis" | "isAbrupt"> {
  /** The name of the step with this fault in the steady state. */
  readonly steadyName: string;
  /** Whether it waits for a request or a call by itself, and lets all others proceed meanwhile. */
  readonly hasTrigger: boolean;
  inject(moment: Moment): Promise<boolean>;
}

/** A condition of the application in which its code takes other paths than usual. */
export interface State {
  /** Says when the fault comes, such as "While one output is held". */
  readonly clause: string;
  /** The typical time to reach it and to leave it, in milliseconds. */
  readonly estimatedMs: number;
  readonly needs: readonly Capability[];
  /** Whether it restarts a process. */
  readonly redelivers?: true;
  /** Whether each output gets a step of its own. */
  readonly isPerOutput?: true;
  /** Whether it fails an output, which may lead the application onto an error path. */
  readonly failsOutput?: true;
  /** Whether the feed brings it about. */
  readonly isOnInput?: true;
  /** For each subject on which no fault is possible in this state, the reason. */
  readonly rulesOut: Partial<Record<Subject, string>>;
  readonly appliesTo?: (situation: Situation) => boolean;
  /**
   * Brings the application into the state, and injects the fault there. `first` has the request that began the step.
   * Resolves with true if the step has hit the application whatever became of the fault.
   */
  play(run: StepRun, fault: BoundFault, first: Moment): Promise<unknown>;
}

/** A state and a fault, with the properties by which a run selects scenarios. */
export interface Combination extends Omit<Scenario, "play"> {
  readonly state: State;
  readonly fault: Fault;
  /** The default duration of the step in milliseconds, or `outage` for that of the option. */
  readonly durationMs: number | "outage";
  /** Whether it aims at the schema registry, which all others leave alone. */
  readonly isForSchemaRegistry?: true | undefined;
}

/** The parts of a restart in which a state injects its fault. */
export interface RestartHooks {
  /** Runs after SIGTERM. Requests that are held stay so, and the next start waits for it. */
  readonly whileStopping?: (hasExited: () => boolean) => Promise<unknown>;
  /** Runs between the exit and the next start. It gets the name of the instance, and the ports that it has used. */
  readonly whileDown?: (instance: string, clientPorts: readonly number[]) => Promise<unknown>;
}

/** The operations that states and faults are made of. They act on the step's output, if it names one. */
export interface StepRun extends ScenarioRun {
  /** How long the fault lasts, or the state in which it comes, in milliseconds. */
  readonly durationMs: number;
  /** The topic that is the step's output, if it names one. */
  readonly topic: string | undefined;
  /** Resolves after `durationMs`, or as soon as `isOver` returns true or the run is ending. Requests that are held stay so. */
  pause(durationMs: number, isOver?: () => boolean): Promise<void>;
  /** Adds a sentence to the warnings of the report. */
  warn(sentence: string): void;
  /** Holds a part of the output, and lets everything else go on. Resolves with null if none comes in time. */
  holdOutput(timeoutMs?: number): Promise<Hold | null>;
  /** Like `holdOutput`, but that output fails, and so do its retries. Resolves when a retry has come, or none is likely to. */
  failOutput(scope: FailureScope): Promise<Hold | null>;
  /** Adds the hold of a call to the faults in the report, until the hold ends. */
  record(hold: Hold): Promise<Hold>;
  /** Lets all requests proceed, with this fault for the step's duration. */
  sustain(fault: LastingFault): Promise<void>;
  /** Gives a fault to one call or, if it `lasts`, to all for the step's duration. Resolves with whether a call has got it. */
  failCalls(outcomes: CallOutcomes, options: CallOptions): Promise<boolean>;
  /** Returns the operations of the calls that do the application's work, such as `INSERT` and `COMMIT`. */
  workOperations(): readonly string[];
  /** Stops the owner of a connection with SIGTERM, and starts it again. Resolves with whether one was running. */
  restart(moment: Moment, hooks?: RestartHooks): Promise<boolean>;
  /** Like `restart`, but the others take over its work first, and it is awaited as a member of their groups. */
  handOver(moment: Moment): Promise<boolean>;
  /** Removes the owner of a connection from its groups, as its session timeout would. Resolves with their names. */
  evict(clientPort: number | null): Promise<readonly string[]>;
  /** Resolves with the name of the running instance that has sent a request, or with null. */
  senderOf(request: HeldRequest): Promise<string | null>;
  /** Waits for all input so far while the feed is silent. If the wait runs out, the run reports a stall. */
  waitWhileIdle(): Promise<void>;
}

/** Whether the calls to a dependency fail for one input, or for one input of each partition. */
export type FailureScope = "one-input" | "each-partition";

/** Selects the calls that get a fault. */
export interface CallOptions {
  readonly lasts?: boolean;
  /** Whether any call will do. Otherwise the fault prefers those that do the application's work. */
  readonly isAnyCall?: boolean | undefined;
  /** As in a `CallTrigger`. */
  readonly operation?: string | undefined;
  readonly occurrence?: number | undefined;
  readonly timeoutMs?: number | undefined;
}
