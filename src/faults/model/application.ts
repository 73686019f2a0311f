// What scenarios need of the application's processes. src/run/application/processes implements it.
import type { InputVariant } from "../../timeline/run-events.ts";
import type { DependencyControl } from "./dependency.ts";
import type { CallSummary, FetchSummary, WriteSummary } from "./traffic-summary.ts";
import type { HeldRequest, TriggerApi } from "./fault-target.ts";

/** The application, as the target of faults. */
export interface ApplicationControl {
  /**
   * Returns the instance that owns the client end of a connection. Returns any running instance if the owner
   * is unknown or `clientPort` is null. Returns null if the owner is a driver or no longer runs. With `program`,
   * it returns only an instance of that.
   */
  instanceAt(clientPort: number | null, program?: string): Promise<InstanceControl | null>;
  /** Absent unless the run supplies the application's input. */
  readonly feed?: FeedControl | undefined;
  /** Absent unless the run has a sink. */
  readonly output?: OutputView | undefined;
  /** Whether the source of the input can deliver it again, or has got a response, so that SIGKILL need lose none. */
  readonly survivesKill?: boolean | undefined;
  /** The broker at the application's only bootstrap address. Absent if the application has the addresses of all. */
  readonly soleBootstrapNode?: number | undefined;
  /** Absent unless the application has dependencies. */
  readonly dependencies?: DependencyControl | undefined;
  readonly schemaRegistry?: SchemaRegistryControl | undefined;
  /**
   * While the node that held a request is down, waits until another has served one like it since the wall time `downMs`, and new
   * input of the partitions `led` has arrived. Resolves with false after the recovery timeout, or when the run is ending.
   */
  waitUntilServed?: ((request: HeldRequest, outage: NodeOutage) => Promise<boolean>) | undefined;
  /** `ScenarioRun.unblockApplication` documents it. Resolves with what became of each block. */
  unblock?: (() => Promise<readonly ("skipped" | "given-up")[]>) | undefined;
  /** `StepRun.waitWhileIdle` documents it. */
  waitWhileIdle?: (() => Promise<void>) | undefined;
  /** `ScenarioRun` documents these three. */
  waitForRecovery?: (() => Promise<boolean>) | undefined;
  queuedInputs?: ((instance: string | undefined) => Promise<readonly string[]>) | undefined;
  groups?: (() => readonly ActiveGroup[]) | undefined;
  /** Records that a step has removed a running instance from its groups, which the instance may not know yet. */
  noteEviction?: ((instance: string, groups: readonly string[]) => void) | undefined;
  /** Records that a frozen instance is about to be killed. Resolves when the run knows which of its outputs are absent. */
  noteKill?: ((instance: string) => Promise<void>) | undefined;
  /** Its calls so far, by the name of the dependency. */
  readonly calls?: ReadonlyMap<string, CallSummary> | undefined;
  /** Its writes so far, by the name of the instance. */
  readonly writes?: ReadonlyMap<string, WriteSummary> | undefined;
  /** Its fetches so far, by topic. */
  readonly fetches?: ReadonlyMap<string, FetchSummary> | undefined;
  /** Returns false if the run knows that all input so far has arrived. */
  hasPendingInput?: (() => boolean) | undefined;
  timeouts?: (() => ApplicationTimeouts) | undefined;
  /** Adds a sentence to the warnings of the report. */
  warn?: ((sentence: string) => void) | undefined;
}

/** When a node went down, and the partitions that it has led, such as "orders-0". */
export interface NodeOutage {
  readonly downMs: number;
  readonly led: readonly string[];
}

/** The time limits of the application so far, in milliseconds. */
export interface ApplicationTimeouts {
  /** How long it may make no progress. */
  readonly recoveryMs: number;
  /**
   * How long a step may wait for a request to aim at, and how much work it may pile up. It is the recovery timeout, but
   * never less than the default one: a user who wants failures sooner must not get weaker faults.
   */
  readonly stepMs: number;
  /** The shortest session timeout that a member of a group has announced, or 0. */
  readonly sessionMs: number;
  /** How long the slowest process takes from its start to its first request. */
  readonly connectMs: number;
}

/** A consumer group of which a running instance is a member. */
export interface ActiveGroup {
  readonly name: string;
  /** The APIs with which its members commit in their own name. */
  readonly commitApis: readonly TriggerApi[];
}

/** The relay in front of the run's schema registry, as the target of faults. */
export interface SchemaRegistryControl extends Pick<DependencyControl, "add"> {
  /** Resolves with one instance of each process that has called the registry. */
  callers(): Promise<readonly InstanceControl[]>;
}

/** The run's source of the application's input. */
export interface FeedControl {
  /** Null unless the feed writes to a topic. */
  readonly topic: string | null;
  /** Whether input waits while the application is down, as in a topic or a file. */
  readonly isStored: boolean;
  /** The variants of an input that this feed can send. */
  readonly variants: readonly InputVariant[];
  /**
   * Sends further inputs at once, in this order. Null stands for an input as described. Resolves with the number of
   * each on the timeline, or with null for one that was not accepted.
   */
  send(variants: readonly (InputVariant | null)[]): Promise<readonly (number | null)[]>;
  /** Sends accepted inputs again, with the same bytes. Resolves with their ids. */
  repeat(inputs: readonly number[]): Promise<readonly string[]>;
  /** Writes more than `bytes` of padded copies of an aborted input, and aborts those too. Resolves with whether it could. */
  abortCopies(input: number, bytes: number): Promise<boolean>;
  /** Resolves with true when these inputs have reached the sinks, or with false when none has for `idleMs`. */
  waitForOutput(inputs: readonly number[], idleMs: number): Promise<boolean>;
  /** Returns the number of inputs that have reached the sinks. */
  arrivedCount(): number;
  /** Whether each of these inputs has reached the sinks. Null stands for one that was not accepted. */
  haveArrived(inputs: readonly (number | null)[]): boolean;
  /**
   * Sends `count` inputs to one partition at once, or as many as the application is known to handle in `maxWorkMs`.
   * `exactCount` replaces both. Resolves with those that were accepted.
   */
  pileUp(count: number, maxWorkMs: number, exactCount?: number): Promise<readonly number[]>;
  /** Sends `count` inputs for each partition at once, or as many as the application is known to handle in `maxWorkMs`. */
  sendBurst(count: number, maxWorkMs: number): Promise<readonly (number | null)[]>;
  /** Returns the number of partitions that get input. A feed that writes to no topic has one. */
  partitionCount(): number;
  /** Sends a last input to each partition, in a transaction if the feed writes to a topic. Resolves like `send`. */
  endWithMarkers(): Promise<readonly (number | null)[]>;
  /** Runs `action` while the feed sends only what it is told to. */
  whileSilent(action: () => Promise<void>): Promise<void>;
  /** Returns the number of inputs that a partition has acknowledged. */
  inputCount(partition: number): number;
  /** Resolves with true when `inputCount` has reached `count`, or with false after the timeout. */
  waitForInputs(partition: number, count: number, timeoutMs: number): Promise<boolean>;
  /** Spreads later inputs over this many partitions, as a producer does after a metadata refresh. */
  usePartitions(count: number): void;
  /** Removes all input so far from the feed's topic. What no group has committed becomes optional. Call it in `whileDrained`. */
  remove(removal: Removal): Promise<void>;
  /** Pauses the feed, gives its inputs some time to reach the sinks unless they are long overtaken, runs `action`, and resumes the feed. */
  whileDrained(action: () => Promise<void>): Promise<void>;
}

/** The object that an operator deletes: the records of a topic, or the topic, which is then created again. */
export type Removal = "records" | "topic";

/** The application's output so far, and the commits of its input, according to the timeline. */
export interface OutputView {
  /** The expected sinks that are topics. */
  readonly topics: readonly string[];
  /** Whether the application's calls to a dependency carry the ids of its inputs. */
  readonly hasCallsWithInput: boolean;
  /** A commit since the current step began that has passed an input whose output is still missing, or null. */
  readonly earlyCommit: EarlyCommit | null;
  /** Whether the output of an input has ever arrived clearly after its commit. */
  readonly hasCommittedEarly: boolean;
  /** For how long the commits have been compared with the sinks, in milliseconds. */
  readonly watchedMs: number;
  /** The offsets that were committed at this time, in ms since the epoch, were not ahead of the sinks. */
  readonly clearedMs: number;
  /** The typical time between two commits of a client, or 0 if it is not known. */
  readonly commitIntervalMs: number;
  /** Whether a group may read the input, and its commits have not shown their interval yet. */
  readonly isLearningInterval: boolean;
  /** Whether a kill must wait for a read of the sinks, which shows whether it tests an early commit. */
  readonly needsRead: boolean;
  carriesCommits(clientPort: number): boolean;
}

/** An input that has been committed before its output has arrived. */
export interface EarlyCommit {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** The client's end of the connection that has carried the commit, if it is known. */
  readonly clientPort: number | null;
}

/** One instance of the application. */
export interface InstanceControl {
  readonly name: string;
  /** Whether the process has exited that it had when `instanceAt` returned it. */
  hasExited(): boolean;
  /** Returns the local ports of its open connections. */
  clientPorts(): Promise<readonly number[]>;
  /** Sends a signal, and resolves when the instance has exited or is frozen. It stays so until `resume`. */
  interrupt(signal: "SIGTERM" | "SIGKILL" | "SIGSTOP"): Promise<void>;
  /** Lets it continue or start again. Resolves with null when it is ready, or with why it is not in time. */
  resume(): Promise<string | null>;
}
