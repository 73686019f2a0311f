import type { RequestAction } from "../../intercept/faults/action-types.ts";
import type { ActiveGroup, ApplicationTimeouts, FeedControl, OutputView } from "./application.ts";
import type { DependencyControl } from "./dependency.ts";
import type { Capability } from "./faults.ts";
import type {
  HeldCall,
  HeldRequest,
  HoldEnding,
  SessionSteps,
  TriggerApi,
} from "./fault-target.ts";
import type { FetchSummary } from "./traffic-summary.ts";

/** A sequence of faults that is aimed at one request of the application. */
export interface Scenario {
  /** The APIs whose requests trigger the scenario. */
  readonly apis: readonly TriggerApi[];
  /** The capabilities that the scenario uses besides holding requests. A target without them rejects the plan. */
  readonly needs: readonly Capability[];
  /** Whether it takes only a few requests, after which a client needs no time to recover. */
  readonly isBrief?: boolean | undefined;
  /** A sentence that says what happens, for the coverage map of an exploration. */
  readonly description?: string | undefined;
  /** Its typical duration in milliseconds, by which an exploration plans. A function marks an outage. Default: 5,000. */
  readonly estimatedMs?: number | ((outageMs: number) => number) | undefined;
  /**
   * Whether an exploration tries it by default where it applies. False for one that loses records whatever the application
   * does. One with `isDefaultForTopic` is tried only for such topics. Default: true.
   */
  readonly isExplored?: boolean | ((situation: Situation) => boolean) | undefined;
  /** Whether `--faults default` includes it. */
  readonly isDefault?: boolean | ((situation: Situation) => boolean) | undefined;
  /** Whether `--faults quick` includes it wherever `isDefault` holds. Such a scenario exposes many mistakes for its duration. */
  readonly isQuick?: true | undefined;
  /** Adds it to `--faults quick` wherever `isDefault` holds, once a commit has been ahead of its output. No other step tests that risk. */
  readonly isQuickAfterEarlyCommit?: true | undefined;
  /** Adds it to `--faults default` for the application's writes to the topics whose config passes this test. */
  readonly isDefaultForTopic?: TopicFilter | undefined;
  /** Whether it supplies other input than usual. The scope of a pass names that. */
  readonly isOnInput?: boolean | undefined;
  /**
   * When a run plays it against a service. `restarting` scenarios restart the application or rebalance its group. They
   * come first, because that delivers stranded input again and would hide the harm of the `ordinary` ones. `irreversible`
   * ones come last, and only once, and each begins after a wait for all input so far. Default: `ordinary`.
   */
  readonly stage?: "restarting" | "ordinary" | "irreversible" | undefined;
  /** Whether clients do not retry its error. A correct service may then exit and be restarted, so it too begins after that wait. */
  readonly isFatal?: true | undefined;
  /** Whether it can be played at all against such an application. `--faults all` leaves it out if not. Default: true. */
  readonly appliesTo?: ((situation: Situation) => boolean) | undefined;
  /**
   * Injects the faults. The triggering request, and all later ones of `apis`, are held until the scenario
   * releases them. Afterwards the faults end and the cluster is restored, even if this rejects.
   */
  play(run: ScenarioRun, request: HeldRequest): Promise<void>;
}

/** A test of the configs that decide which faults a topic's records survive. */
export type TopicFilter = (topic: {
  readonly replicationFactor: number;
  readonly minInsyncReplicas: number;
  /** The config `flush.messages`, or null for no limit. */
  readonly flushMessages: number | null;
  readonly isUncleanElectionEnabled: boolean;
}) => boolean;

/** The description of a run, which decides the scenarios that apply to it. */
export interface Situation {
  readonly profile: "durable" | "kafka";
  /** Whether the application may be stopped and restarted. */
  readonly isService: boolean;
  /** The max number of instances of one process. */
  readonly instanceCount: number;
  /**
   * Whether a correct application loses no input to SIGKILL, because its source can redeliver (a topic or a
   * file) or has got a response (HTTP). Only a service has such a source.
   */
  readonly survivesKill: boolean;
  readonly brokerCount: number;
  /** Whether the run supplies the application's input. */
  readonly hasFeed: boolean;
  /** Whether the feed can send invalid and unusual values. A list of requests cannot. */
  readonly canVaryInput: boolean;
  /** Whether the application promises that an input which is sent twice arrives once. */
  readonly isIdempotent: boolean;
  /** Whether the run writes the application's input to a topic. */
  readonly hasTopicFeed: boolean;
  /** Whether one of the expected sinks is a topic. Null if the run has no sink. */
  readonly sink: "topic" | "other" | null;
  /** The expected sinks that are topics. */
  readonly sinkTopics: readonly string[];
  /** Whether a command of the user's checks an output without ids. */
  readonly hasCheck: boolean;
  /** Whether the configs of the input's topic or of the brokers enable unclean leader elections. */
  readonly allowsUncleanElection: boolean;
  /** Whether the user has chosen the brokers' ports or advertised addresses, or a process knows only the last broker. */
  readonly hasFixedAddresses: boolean;
  readonly hasSasl: boolean;
  /** Whether the options name a server besides Kafka, or a Compose project, which reveals its own when it starts. */
  readonly hasDependencies: boolean;
}

/** One run of a scenario: the steps that scenarios are made of. They reject with ClusterError. */
export interface ScenarioRun extends SessionSteps {
  /** Null unless the run supplies the application's input. */
  readonly feed: FeedControl | null;
  /** Null if the run has no sink, or if another step overlaps with the scenario. */
  readonly output: OutputView | null;
  /** Whether the output passes a broker or a relay on its way to a sink, so that it can be held. */
  readonly canHoldOutput: boolean;
  /** Whether every request is the application's. In a test, a write may be that of the test's own producer. */
  readonly seesOnlyApplication: boolean;
  /** Null unless the application has dependencies. */
  readonly dependencies: DependencyControl | null;
  /** The broker at the application's only bootstrap address, if a run has given it just one. */
  readonly soleBootstrapNode: number | undefined;
  /** How long an outage lasts, in milliseconds. */
  readonly outageMs: number;
  /** The size of the backlog or the queue, if the step states it. */
  readonly inputCount: number | undefined;
  /** Records a strength that follows from the application so far. A later run that has seen less of it can then be as strong. */
  noteStrength(strength: Strength): void;
  /** Returns the application's consumer groups, as far as the run can tell its instances apart. */
  groups(): readonly ActiveGroup[];
  /**
   * Resolves with the partitions, as `TOPIC-PARTITION`, of which the owner of a connection has fetched
   * records by now that a later read of the sinks still lacks.
   */
  queuedInputs(clientPort: number): Promise<readonly string[]>;
  /** Waits as the run does between two steps. Resolves with false if the application has stalled or lost input. */
  waitForRecovery(): Promise<boolean>;
  /** Returns a summary of the application's fetches from the feed's topic, if it has sent any. */
  inputFetches(): FetchSummary | undefined;
  /** Returns the time limits of the application. */
  timeouts(): ApplicationTimeouts;
  /** Adds a sentence to the steps that the report shows. A scenario that logs none counts as not injected. */
  log(sentence: string): void;
  /**
   * Logs why the scenario has nothing to test here, such as a partition with one replica. That is not a miss. If it has
   * disturbed the application all the same, `playedAs` names the scenario that does as much, so that a replay repeats the harm.
   */
  skip(sentence: string, playedAs?: string, strength?: Strength): void;
  /** Returns an integer in [0, bound) that the seed determines. */
  choose(bound: number): number;
  /** Returns the time since the scenario began to wait for its first request, in milliseconds. */
  elapsedMs(): number;
  /** Returns the time in milliseconds since the epoch, to compare with the times in `output`. */
  wallMs(): number;
  /** Resolves after `durationMs`. The requests that are held stay so. */
  wait(durationMs: number): Promise<void>;
  /**
   * Holds the requests of these APIs, and resolves with the next one, or with null if none arrives in time.
   * By default, it waits as long as for the request that has triggered the scenario. That suits the application's
   * speed, so keep it for a request that the scenario cannot do without.
   */
  next(
    apis: readonly TriggerApi[],
    timeoutMs?: number,
    only?: { readonly topic: string; readonly partition?: number },
  ): Promise<HeldRequest | null>;
  /** Keeps a request held while all others may proceed. For a write, the later ones to its partition are held too. */
  keepHeld(request: HeldRequest): Promise<Hold>;
  /** Lets all requests proceed, and resolves after `durationMs`. */
  allowTraffic(durationMs?: number): Promise<void>;
  /** Lets all requests proceed, and resolves when this one has succeeded or failed. */
  allowTrafficUntilServed(request: HeldCall): Promise<void>;
  /** Lets all requests proceed, and resolves when the last disk fault has hit. */
  allowTrafficUntilDiskFails(): Promise<void>;
  /** Aborts the open transaction of a held request as its timeout would. Resolves with false if there is none. */
  timeOutTransaction(request: HeldRequest): Promise<boolean>;
  /** Removes the sender of a held request from its group, as its session timeout would. Resolves with false if it is no member. */
  timeOutSession(request: HeldRequest): Promise<boolean>;
  /** Calls `inject`, which releases one held write. Unless its response has `error`, the scenario has nothing to test. */
  expectWriteError(error: string, inject: () => Promise<void>): Promise<void>;
  /**
   * Kills the instance that has sent the request, or else any instance, and starts it again. The request, which
   * must then still be held, gets `action` first. Like the next two steps, this lets all requests proceed,
   * expires the instance's group sessions, and resolves when it runs again, or with false if it was not running.
   */
  crashApplication(request?: HeldRequest, action?: RequestAction): Promise<boolean>;
  /** Like `crashApplication`, for the owner of a connection. `whileFrozen` runs just before the kill. */
  crashApplicationAt(
    clientPort: number | null,
    whileFrozen?: () => Promise<void>,
  ): Promise<boolean>;
  /** Freezes the owner of a connection while `decide` runs. Then kills it, or lets it continue. Resolves with whether it has killed. */
  crashApplicationIf(clientPort: number, decide: () => Promise<boolean>): Promise<boolean>;
  /** Stops an instance with SIGTERM, runs `whileDown`, and starts it again. A hold is discarded if the instance does not wait for it. */
  restartApplication(
    request?: HeldRequest | Hold,
    whileDown?: () => Promise<unknown>,
  ): Promise<boolean>;
  /** Freezes an instance with SIGSTOP until the other members of its groups have taken over, and for `durationMs` beyond that. */
  freezeApplication(request?: Pick<HeldCall, "clientPort">, durationMs?: number): Promise<boolean>;
  /**
   * After invalid or unusual input, waits until the application has got past it. If it is blocked, moves its groups past
   * that input as an operator would, or else ends the run. Resolves with whether it was blocked.
   */
  unblockApplication(): Promise<boolean>;
  /** Waits until the request's partition has another leader, or until it is clear that it will get none. */
  waitForFailover(request: HeldRequest): Promise<void>;
  /**
   * Like `waitForFailover`, but lets all requests proceed, and also waits until the successor has served one like this.
   * If the wait runs out, a run reports a stall or a doubt, and in a test this rejects with TIMEOUT.
   * With a sink, new input of the partitions `led`, which the node has led, must arrive too.
   */
  waitForClientFailover(request: HeldRequest, led: readonly string[]): Promise<void>;
}

/** The properties of a `ScenarioStep` that a run derives from the application's speed, unless the step states them. */
export interface Strength {
  readonly durationMs?: number | undefined;
  readonly inputCount?: number | undefined;
}

/** Requests or calls that wait, without any effect, while all others proceed. */
export interface Hold {
  /** The client's end of the connection of the first one. */
  readonly clientPort: number;
  /** Null for calls to a dependency. */
  readonly api: TriggerApi | null;
  /** Returns the sentence for a scenario's log that says what was held, and how the hold has ended. */
  describe(ending: HoldEnding): string;
  /** Lets them proceed or, with `discard`, closes their connections. Only the first call has an effect. */
  end(ending: HoldEnding): Promise<void>;
}

/** The requests at which a scenario aims, and how long it waits for one. */
export interface ScenarioAim {
  /** Aim only at writes to this topic and fetches from it. Default: any topic. */
  readonly topic?: string | undefined;
  /** Aim only at the commits and heartbeats of this consumer group. Default: any group. */
  readonly group?: string | undefined;
  /** Chooses the details, such as how long the leader takes writes before it crashes. Default: 1. */
  readonly seed?: number | undefined;
  /**
   * How long to wait for a request, in milliseconds. Default: 30,000 for one to aim at, and 90,000 for one at the successor
   * of a node that stays down.
   */
  readonly timeoutMs?: number | undefined;
  /** How long an outage lasts, in milliseconds. Default: 35,000. */
  readonly outageMs?: number | undefined;
}

/** The outcome of a scenario. The audit tells what it did to the application's records. */
export interface ScenarioResult {
  /** The scenario's name or, for the faults of a plan, their kinds. */
  readonly name: string;
  /** In a test, false if the scenario was cancelled. In a run, false if nothing was injected, because no request to aim at arrived in time. */
  readonly metTraffic: boolean;
  /** True if a scenario of a run had nothing to test. Its last step says why. In a test, the call rejects instead. */
  readonly isSkipped?: true | undefined;
  /** The steps that ran, as sentences. */
  readonly steps: readonly string[];
}
