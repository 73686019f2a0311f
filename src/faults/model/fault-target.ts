import type { RequestAction } from "../../intercept/faults/action-types.ts";
import type {
  ApplicationFaultKind,
  Capability,
  ClusterFault,
  DependencyFaultKind,
  ExpiryFaultKind,
} from "./faults.ts";

/**
 * The APIs whose requests can trigger a fault, each with the broker that serves it: the partition's
 * leader, the group coordinator, the transaction coordinator or any broker. Any broker also serves
 * an InitProducerId request without a transactional id. A share consumer's requests also trigger the faults for their
 * counterparts in a consumer group (`actsAs`).
 */
export const TRIGGER_APIS = {
  Produce: "leader",
  Fetch: "leader",
  ListOffsets: "leader",
  OffsetForLeaderEpoch: "leader",
  ShareFetch: "leader",
  ShareAcknowledge: "leader",
  OffsetCommit: "group",
  OffsetFetch: "group",
  JoinGroup: "group",
  SyncGroup: "group",
  Heartbeat: "group",
  LeaveGroup: "group",
  ConsumerGroupHeartbeat: "group",
  ShareGroupHeartbeat: "group",
  TxnOffsetCommit: "group",
  InitProducerId: "transaction",
  AddPartitionsToTxn: "transaction",
  AddOffsetsToTxn: "transaction",
  EndTxn: "transaction",
  Metadata: "any",
  FindCoordinator: "any",
  ApiVersions: "any",
  SaslHandshake: "any",
  SaslAuthenticate: "any",
} as const;

/** The name, in the Kafka protocol guide, of an API whose requests can trigger a fault. */
export type TriggerApi = keyof typeof TRIGGER_APIS;

/** The `topic` and `partition` of a request that any broker can serve. */
export const NO_PARTITION = { topic: "", partition: -1 } as const;

/** A request of the application to any endpoint. It waits there, before it has any effect. */
export interface HeldCall {
  /** Identifies the request within its session. */
  readonly id: number;
  /** The client's end of the connection, by which a run finds the process that has sent the request. */
  readonly clientPort: number;
}

/** A Kafka request that waits at the broker which is to serve it. */
export interface HeldRequest extends HeldCall {
  /** The API of the query that has selected it. */
  readonly api: TriggerApi;
  /** For a ShareFetch, how long its records will be locked, in milliseconds. */
  readonly lockMs?: number | undefined;
  readonly clientId: string | null;
  readonly groups: readonly string[];
  readonly transactionalIds: readonly string[];
  /** The partitions that it names, such as "orders-0". */
  readonly partitions: readonly string[];
  /** Whether it is a Produce request with acks=all, which cannot succeed while replication is stalled. */
  readonly isAcksAll: boolean;
  /**
   * The partition on which it acts. For a request to a coordinator, this is one of the internal topic, and for an
   * acknowledgement that acts as OffsetCommit, the one of `__share_group_state` that stores it. A request
   * that any broker can serve has the topic "" and the partition -1, and its receiver is the only replica.
   */
  readonly topic: string;
  readonly partition: number;
  /** The node that holds the request. It is the leader, except for a fetch from a follower and for such an acknowledgement. */
  readonly node: number;
  /** The partition's leader. */
  readonly leader: number;
  readonly replicas: readonly number[];
}

/** The requests for which a scenario waits. */
export interface RequestQuery {
  readonly apis: readonly TriggerApi[];
  /** Selects among the requests to leaders. */
  readonly topic?: string | undefined;
  /** Selects among the requests for `topic`. */
  readonly partition?: number | undefined;
  /** Selects among the requests to coordinators. */
  readonly group?: string | undefined;
  /** Selects the requests that name more than one partition. */
  readonly hasSeveralPartitions?: boolean | undefined;
  /** The client whose requests proceed at once. */
  readonly exceptClientId?: string | undefined;
  readonly timeoutMs: number;
}

/** How a request gets its fault. */
export interface FailureOptions {
  /** The part of the request that an error fails. Default: the request's `topic` for Produce, and otherwise the whole request. */
  readonly scope?: "request" | "partition" | undefined;
  /**
   * Whether the request shares the fault of the first call with this option, until all requests are released.
   * The audit's timeline then has one event. Such a call does not wait until the fault has been applied.
   */
  readonly isRepeated?: boolean | undefined;
}

/** How a fault on the cluster treats the requests that its session holds. */
export interface InjectOptions {
  /** Whether they stay held during a rebalance. Default: only if a call of `next` is in progress when it begins. */
  readonly keepsHolding?: boolean | undefined;
}

/** Whether held requests proceed, or never take effect. */
export type HoldEnding = "release" | "discard";

/** The options of `Target.open`. */
export interface SessionOptions {
  readonly scenario: string | null;
  readonly apis: readonly TriggerApi[];
  /**
   * Opens it at once, beside the session that is open. It sees each new request first, and the other session
   * gets those that it releases without a fault. The next session opens when both have closed.
   */
  readonly overlaps?: boolean | undefined;
}

/** A state that all partitions of some topics are to reach. A topic that does not exist yet is awaited too. */
export interface TopicCondition {
  readonly topics: readonly string[];
  /** The id of the node that is the leader. */
  readonly leader?: number | undefined;
  /** The ids of exactly the nodes in the ISR, in any order. */
  readonly isr?: readonly number[] | undefined;
  /** The number of records that the current leader has taken and committed since the wait began. */
  readonly newRecords?: number | undefined;
  /** How long to wait, in milliseconds. Default: 60,000. */
  readonly timeoutMs?: number | undefined;
}

/** The brokers, topics and consumer groups of a cluster. */
export interface ClusterOverview {
  readonly brokerIds: readonly number[];
  readonly topics: readonly TopicOverview[];
  /** The groups that have had a member. */
  readonly groups: readonly string[];
  /** The nodes that coordinate those groups. */
  readonly coordinatorIds: readonly number[];
  /** The topics that clients read, and whose offsets no group looks up or commits, as with a changelog or a table. */
  readonly topicsReadWithoutGroup: readonly string[];
}

/** The assignment of a topic, and the configs that limit changes to it. */
export interface TopicOverview {
  readonly name: string;
  /** The replicas of each partition. */
  readonly replicas: readonly (readonly number[])[];
  readonly minInsyncReplicas: number;
  readonly isCompacted: boolean;
  /** Whether each write is fsynced before its acknowledgement (`flush.messages=1`). */
  readonly fsyncsEachWrite: boolean;
}

/** A partition and the node that is to be its leader. */
export interface PartitionLeader {
  readonly topic: string;
  readonly partition: number;
  readonly leader: number;
}

/** A partition of a topic that is not internal. */
export interface PartitionReplicas extends Omit<PartitionLeader, "leader"> {
  /** Null if the partition is offline. */
  readonly leader: number | null;
  readonly isr: readonly number[];
}

/** A fault for every request that meets all of the conditions that are given. */
export type LastingFault = RequestAction & {
  readonly api: TriggerApi;
  readonly clientId?: string | undefined;
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  /** The node that receives the request. */
  readonly node?: number | undefined;
};

/** The clients of one process, which will not send their next requests in time. */
export interface ClientExpiry {
  /** The client ends of their connections. */
  readonly clientPorts: readonly number[];
  /** Whether their open transactions time out as well. */
  readonly abortsTransactions: boolean;
}

export type { TargetInfo } from "../../timeline/source.ts";

/** A cluster at which scenarios aim their faults. Its methods reject with ClusterError. */
export interface Target {
  capabilities(): Promise<readonly Capability[]>;
  /**
   * Opens a session once all earlier ones have closed, and resolves when requests of `apis` are held. A
   * session takes over the requests that its predecessor still holds, so a short-lived application
   * cannot finish between the two. The audit attributes the session's faults to `scenario`.
   */
  open(options: SessionOptions): Promise<TargetSession>;
  /**
   * Ends the waits in all sessions so far, and resolves when they have closed. A step that has begun injects its remaining
   * faults, because they may reveal a loss even if the application has exited.
   */
  cancel(): Promise<void>;
  /**
   * Like `cancel`, but no further fault follows: the sessions' calls reject (see `isCancellation`). Their `close` leaves
   * the user's own faults in force, and needs no healthy cluster.
   */
  abort(): Promise<void>;
  /** Like `TargetSession.expireClients`, for a process that has exited by itself. It waits for no session. */
  expireClients(expiry: ClientExpiry): Promise<readonly string[]>;
}

/** The steps of a scenario that its target carries out. */
export interface SessionSteps {
  /** Lets one request proceed or, with "held", all that are held now. Later ones stay held. */
  release(request: HeldCall | "held"): Promise<void>;
  /**
   * Lets one request, which must still be held, proceed with a fault, and resolves when the fault has been
   * applied. A JoinGroup or SyncGroup request needs those of the other members, so all requests proceed with it.
   */
  failRequest(request: HeldRequest, action: RequestAction, options?: FailureOptions): Promise<void>;
  /** Resolves when the fault is in force. It lasts until the scenario ends. By default, a rebalance lets all requests proceed. */
  inject(fault: ClusterFault, options?: InjectOptions): Promise<void>;
  /** Undoes now, and not when the scenario ends, what `inject` has changed in topics. Held requests stay held. */
  revertConfigs(): Promise<void>;
  /**
   * Resolves with true when the broker has finished a released request, or when its connection has closed.
   * Resolves with false after 320 seconds or a cancellation.
   */
  waitForRequest(request: HeldCall, event: "response" | "disconnect"): Promise<boolean>;
  /** Lets all requests proceed, with these faults for `durationMs` or until the run is ending. */
  failRequestsFor(durationMs: number, faults: readonly LastingFault[]): Promise<void>;
  /** Returns the partitions of all topics that are not internal. */
  partitions(): Promise<readonly PartitionReplicas[]>;
  /** Elects these in-sync replicas at once, and resolves when all brokers know. */
  moveLeaders(leaders: readonly PartitionLeader[]): Promise<void>;
  /**
   * Lets a new member join a group, get its share of the partitions, and leave without reading them. Resolves with those, as
   * `TOPIC-PARTITION`. Rejects with TIMEOUT if the group does not rebalance in time, and with another code if it cannot be joined.
   */
  borrowPartitions(group: string): Promise<readonly string[]>;
  /** Makes these brokers keep reporting the metadata that they report now. All others catch up. */
  lagMetadata(nodeIds: readonly number[]): Promise<void>;
  waitUntilHealthy(): Promise<void>;
  nodeIds(): Promise<readonly number[]>;
  overview(): Promise<ClusterOverview>;
  /** Whether the run is ending, so that a long scenario should stop. */
  isCancelled(): Promise<boolean>;
  /** Returns for how long clients have been writing without any request of these APIs, or 0 if there was one. */
  absenceMs(apis: readonly TriggerApi[]): Promise<number>;
}

/**
 * The exclusive use of a target. All arguments and results are JSON, so that a scenario can run in
 * another process than its target.
 */
export interface TargetSession extends SessionSteps {
  /**
   * Waits for a request that has reached a node that serves it. That request and all later ones
   * of these APIs stay held. Resolves with null if none arrives in time, or the session is cancelled.
   */
  next(query: RequestQuery): Promise<HeldRequest | null>;
  /** Keeps a request held until `endHold`, whatever else is released. For a write, also the later ones to its partition. */
  keepHeld(request: HeldRequest): Promise<void>;
  /** Ends what `keepHeld` has begun, unless it has ended. Resolves when the requests have succeeded or failed. */
  endHold(request: HeldRequest, ending: HoldEnding): Promise<void>;
  /** Puts faults in force until `endRequestFaults`, and resolves with their ids. Held requests stay held. */
  beginRequestFaults(faults: readonly LastingFault[]): Promise<readonly number[]>;
  endRequestFaults(ids: readonly number[]): Promise<void>;
  /** Lets all requests proceed. If one is given, resolves when it has succeeded or failed. */
  releaseAll(request: HeldCall | null): Promise<void>;
  /** Resolves when the last disk fault has hit, or when it is clear that no call will meet it. */
  waitForDiskFault(): Promise<void>;
  /** Resolves with the next leader of the request's partition, or with null once it is clear that it will get none. */
  waitForFailover(request: HeldRequest): Promise<number | null>;
  /**
   * While the node that held a request is down, waits until another has served one like it since the wall time `downMs`.
   * Resolves with false after the timeout or a cancellation.
   */
  waitUntilServed(request: HeldRequest, downMs: number, timeoutMs: number): Promise<boolean>;
  /** Resolves with null when the condition holds, or with the reason why it does not after its timeout or a cancellation. */
  waitForTopics(condition: TopicCondition): Promise<string | null>;
  /** Adds a fault on the application, which the caller is about to cause, to the audit's timeline. */
  beginApplicationFault(kind: ApplicationFaultKind, instance: string | null): Promise<void>;
  endApplicationFault(): Promise<void>;
  /** Adds a fault on a dependency, which has just met a call, to the audit's timeline. */
  beginDependencyFault(kind: DependencyFaultKind, description: string): Promise<void>;
  endDependencyFault(): Promise<void>;
  /** Ends the group sessions of a dead or frozen process, as their timeouts would. Resolves with the groups. */
  expireClients(expiry: ClientExpiry): Promise<readonly string[]>;
  /** Like `expireClients`, for a process that is running. That is a fault of its own, so the timeline gets it. */
  evictClients(clientPorts: readonly number[]): Promise<readonly string[]>;
  /** Returns the consumer groups that have had a member, and that a request from one of these ports has named. */
  groupsAt(clientPorts: readonly number[]): Promise<readonly string[]>;
  /**
   * Ends the group session or the open transaction of a held request's sender, as its timeout would. Resolves
   * with false if the sender has none.
   */
  expire(kind: ExpiryFaultKind, request: HeldRequest): Promise<boolean>;
  /** Resolves with true when the group is stable, or with false if it is empty or does not become stable in time. */
  waitForTakeover(group: string): Promise<boolean>;
  /** Ends the session's faults, waits until the cluster has recovered from them, and lets the next session open. */
  close(): Promise<void>;
}
