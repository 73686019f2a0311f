// The events that a run records beside those of the brokers. They are facts: what they mean is for the checks to decide.
import type { RequestLogEntry } from "../../intercept/supervised/request-log.ts";

/** An event with its time, in ms since the epoch. */
export type RunEvent = RunFact & { readonly timeMs: number };

/** An event before it has its time. */
export type RunFact =
  | PhaseEvent
  | FaultsChosenEvent
  | StepPlannedEvent
  | StepBeginEvent
  | StepEndEvent
  | CrashEvent
  | RequestEvent
  | WriteHeldEvent
  | TopicConfigEvent
  | GroupLagEvent
  | InputEvent
  | SinkReadEvent;

/** The run has entered a phase. */
export interface PhaseEvent {
  readonly kind: "phase";
  readonly phase:
    | "starting"
    | "baseline"
    | "faults"
    | "recovery"
    | "stopping"
    | "auditing"
    | "finished";
}

/** The options have chosen the faults of the run. The lists have names of scenarios and kinds of fault. */
export interface FaultsChosenEvent {
  readonly kind: "faults-chosen";
  /** Those that the option `faults` or the plan names. */
  readonly named: readonly string[];
  /** The other members of the chosen sets, such as `default`. */
  readonly fromSets: readonly string[];
  /** Those that the option `skip` leaves out. */
  readonly skipped: readonly string[];
}

/** Identifies a step. Each round plays the same ids. */
export interface StepIdentity {
  readonly id: string;
  /** The name of its scenario, or the kind of its fault. */
  readonly name: string;
}

/** A step has been planned. The plan of a set grows with the application's traffic. */
export interface StepPlannedEvent extends StepIdentity {
  readonly kind: "step-planned";
}

/** Steps of the plan have begun. They follow each other without a pause. */
export interface StepBeginEvent {
  readonly kind: "step-begin";
  /** The names of their scenarios, or the kinds of their faults. */
  readonly names: readonly string[];
}

/** A step of the plan has ended. */
export interface StepEndEvent {
  readonly kind: "step-end";
  readonly name: string;
  /** More than one for faults that were in force together. */
  readonly steps: readonly StepIdentity[];
  readonly outcome: StepOutcome;
}

/** A step has `missed` if no request to aim at arrived in time. One replica leaves a leader move `nothing-to-test`. */
export type StepOutcome = "hit" | "missed" | "nothing-to-test";

/** A service has exited by itself with an error, and will be restarted. */
export interface CrashEvent {
  readonly kind: "crash";
}

/** A request of the application has arrived at a broker or, if it has `errors`, has got its response. */
export interface RequestEvent {
  readonly kind: "request";
  /** The instance that has sent it, such as "worker#2". */
  readonly process: string;
  readonly request: RequestLogEntry;
}

/** A broker holds a Produce request of the application for a fault. Its `request` event follows once it is released. */
export interface WriteHeldEvent {
  readonly kind: "write-held";
  readonly topic: string;
  readonly isAcksAll: boolean;
}

/** The config of a topic to which the application writes has been read. */
export interface TopicConfigEvent {
  readonly kind: "topic-config";
  readonly topic: string;
  readonly config: {
    readonly replicationFactor: number;
    readonly minInsyncReplicas: number;
    /** The config `flush.messages`, or null for no limit. */
    readonly flushMessages: number | null;
    readonly isUncleanElectionEnabled: boolean;
  };
}

/** The offsets of a consumer group have been measured. */
export interface GroupLagEvent {
  readonly kind: "group-lag";
  readonly group: string;
  /** When the measurement began. */
  readonly startMs: number;
  /** The number of records beyond its committed offsets. */
  readonly pending: number;
  /** The sum of its committed offsets. */
  readonly committed: number;
}

/** The application has accepted an input. The inputs of a timeline are numbered from 0, in this order. */
export interface InputEvent {
  readonly kind: "input";
  readonly id: string;
  /** The partition of a topic, or the number of a process, file or connection. -1 if the input has no order. */
  readonly partition: number;
  /** Set for a record of a topic. */
  readonly offset?: number | undefined;
}

/** A sink has been read. */
export interface SinkReadEvent {
  readonly kind: "sink-read";
  /** The option that names it, such as `topic:invoices`. */
  readonly sink: string;
  /** The numbers of the inputs that no earlier read has found in this sink. */
  readonly arrived: readonly number[];
  /** The number of its records or lines with the id of an input, including duplicates. */
  readonly arrivalCount: number;
  /** Why it could not be read. */
  readonly error: string | null;
}
