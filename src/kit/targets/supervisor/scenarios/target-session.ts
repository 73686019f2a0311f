import { ServedRequests } from "../../../../audit/checks/liveness/served-requests.ts";
import { SystemClock } from "../../../../base/clock.ts";
import { Deadline, DEFAULT_TIMEOUT_MS, Pending, sleep } from "../../../../client/wait.ts";
import type { RequestAction } from "../../../../intercept/faults/action-types.ts";
import { actsAs } from "../../../../intercept/faults/rules.ts";
import { isInternalTopic } from "../../../../protocol/topic-names.ts";
import type {
  ApplicationFaultKind,
  Capability,
  ClusterFault,
  DependencyFaultKind,
  ExpiryFaultKind,
} from "../../../../faults/model/faults.ts";
import {
  APPLICATION_FAULTS,
  CLUSTER_FAULTS,
  EXPIRY_FAULTS,
  sentenceOf,
  undoOf,
} from "../../../../faults/table.ts";
import {
  type ClientExpiry,
  type ClusterOverview,
  type FailureOptions,
  type HeldCall,
  type HeldRequest,
  type HoldEnding,
  type InjectOptions,
  type LastingFault,
  type PartitionLeader,
  type PartitionReplicas,
  type RequestQuery,
  type TargetSession,
  type TopicCondition,
  type TriggerApi,
} from "../../../../faults/model/fault-target.ts";
import type { RequestLogEntry } from "../../../../intercept/supervised/request-log.ts";
import { operationOf } from "../../../control/api/names.ts";
import { invoke, type Operations, parseInput } from "../../../control/api/operations.ts";
import type { RequestFaultRule } from "../../../control/api/types.ts";
import { Admin } from "../admin/admin.ts";
import {
  fenceProducer,
  groupsAt,
  identitiesAt,
  removeMembers,
  timeOutTransaction,
} from "../admin/expiry.ts";
import type { Caller } from "../state/caller.ts";
import type { FaultHistory } from "../faults/fault-history.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { overviewOf } from "../admin/overview.ts";
import { borrowPartitions, rebalanceGroup, waitUntilStable } from "../admin/rebalance.ts";
import type { ReservedFault } from "../faults/request-interception.ts";
import { SessionRequests, type SessionRequestsDependencies } from "./session-requests.ts";
import { type FaultState, isImpaired, takeBackFaults } from "./take-back.ts";
import { unlessAborted, unlessTimeout } from "../state/optional-waits.ts";
import { clusterDeadline, type Snapshot } from "../state/snapshot.ts";
import { nameOf } from "../../../../client/topic-problems.ts";
import { checkTopics } from "../state/topic-condition.ts";

/** The time limit for nodes to start and catch up. It is generous, because a timeout ends a whole run. */
const RECOVERY = { timeoutMs: 120_000 };
/** How long a failover may take beyond the broker's session: a controller election may come first. */
const FAILOVER_MARGIN_MS = 10_000;
/** How long a partition must stay offline to show that no other replica will be elected. */
const OFFLINE_MS = 2_000;
const CONDITION_TIMEOUT_MS = 60_000;
const EXPIRY_TIMEOUT_MS = 10_000;
/** The pause between two reads of the whole request log. */
const REQUEST_LOG_POLL_MS = 250;

const clock = new SystemClock();

export interface SessionDependencies extends Omit<SessionRequestsDependencies, "cluster"> {
  readonly operationsOf: (caller: Caller) => Operations;
  readonly state: FaultState;
  readonly history: FaultHistory;
  readonly capabilities: () => readonly Capability[];
  /** Returns the requests that the nodes have logged, oldest first. */
  readonly readRequestLog: () => Promise<readonly RequestLogEntry[]>;
  readonly takeSnapshot: () => Promise<Snapshot>;
}

/** The signals of `Target.cancel` and `Target.abort`. */
export type SessionSignals = Readonly<Record<"cancelled" | "aborted", AbortSignal>>;

/** A scenario's use of a supervised cluster, and the cleanup after it. `TargetSession` documents the methods. */
export class ClusterSession implements TargetSession {
  /** True from its first request or fault until it closes. Faults at other times are not the scenario's. */
  hasBegun = false;
  readonly #dependencies: SessionDependencies;
  readonly #cluster: Operations;
  readonly #cancelled: AbortSignal;
  readonly #aborted: AbortSignal;
  readonly #onClosed: () => void;
  readonly #requests: SessionRequests;
  /** The request faults and disk faults that may still be in force, oldest first. */
  readonly #faultIds: number[] = [];
  /** The faults that revert the session's, newest first. */
  #undos: ClusterFault[] = [];
  /** The brokers that report stale metadata. */
  readonly #lagging = new Set<SupervisedNode>();
  #diskFaultId: number | null = null;
  #needsRecovery = false;
  #isClosing = false;
  /** Until then, the undo of a topic's change waits even after an abort, so that it outlasts an election. */
  #undoEndMs = 0;

  constructor(dependencies: SessionDependencies, signals: SessionSignals, onClosed: () => void) {
    this.#dependencies = dependencies;
    // After an abort, no step waits, and the cleanup waits only while no fault of the user's is in its way.
    const hasStoppedWaiting = (): boolean =>
      signals.aborted.aborted &&
      (!this.#isClosing || (isImpaired(dependencies.state) && clock.nowMs() > this.#undoEndMs));
    const cluster = (this.#cluster = dependencies.operationsOf({
      isUser: false,
      hasStoppedWaiting,
    }));
    this.#cancelled = signals.cancelled;
    this.#aborted = signals.aborted;
    this.#onClosed = onClosed;
    const reserveFault = async (rule: RequestFaultRule): Promise<ReservedFault> => {
      const fault = await dependencies.reserveFault(rule);
      this.#faultIds.push(fault.id);
      return fault;
    };
    this.#requests = new SessionRequests(
      { ...dependencies, cluster, reserveFault },
      this.#cancelled,
    );
  }

  async next(query: RequestQuery): Promise<HeldRequest | null> {
    const request = await this.#requests.next(query);
    this.hasBegun ||= request !== null;
    return request;
  }

  release(request: HeldCall | "held"): Promise<void> {
    this.#requests.release(request);
    return Promise.resolve();
  }

  failRequest(
    request: HeldRequest,
    action: RequestAction,
    options: FailureOptions = {},
  ): Promise<void> {
    this.#needsRecovery ||= action.action in CLUSTER_FAULTS;
    return this.#requests.fail(request, action, options);
  }

  keepHeld(request: HeldRequest): Promise<void> {
    this.#requests.keepHeld(request);
    return Promise.resolve();
  }

  endHold(request: HeldRequest, ending: HoldEnding): Promise<void> {
    return this.#requests.endHold(request, ending);
  }

  releaseAll(request: HeldCall | null): Promise<void> {
    return this.#requests.releaseAll(request);
  }

  waitForRequest(request: HeldCall, event: "response" | "disconnect"): Promise<boolean> {
    return this.#requests.waitFor(request, event);
  }

  async inject(fault: ClusterFault, options: InjectOptions = {}): Promise<void> {
    const { kind, ...input } = fault;
    this.hasBegun = true;
    this.#needsRecovery ||= disturbsNodes(fault);
    if (kind === "rebalance") return this.#rebalance(parseInput("rebalance", input).group, options);
    if (kind === "disk-fault") {
      this.#diskFaultId = (await invoke(this.#cluster, "injectDiskFault", input)).id;
      this.#faultIds.push(this.#diskFaultId);
      return;
    }
    const undo = undoOf(kind, fault, await this.#apply(fault));
    if (undo !== undefined) this.#undos.unshift(undo);
  }

  revertConfigs(): Promise<void> {
    this.#undoEndMs = clock.nowMs() + FAILOVER_MARGIN_MS;
    return this.#undo((fault) => !disturbsNodes(fault));
  }

  async #undo(isDue: (undo: ClusterFault) => boolean): Promise<void> {
    for (const undo of this.#undos.filter(isDue)) {
      await this.#apply(undo);
      this.#undos = this.#undos.filter((each) => each !== undo);
    }
  }

  #apply({ kind, ...input }: ClusterFault): Promise<object> {
    const options = CLUSTER_FAULTS[kind].isSlow === true ? RECOVERY : {};
    return invoke(this.#cluster, operationOf(kind), { ...options, ...input });
  }

  async failRequestsFor(durationMs: number, faults: readonly LastingFault[]): Promise<void> {
    const { gate, signal } = this.#dependencies;
    const ids = await this.beginRequestFaults(faults);
    gate.open();
    await sleep(durationMs, AbortSignal.any([signal, this.#cancelled]));
    await this.endRequestFaults(ids);
  }

  async beginRequestFaults(faults: readonly LastingFault[]): Promise<number[]> {
    this.hasBegun ||= faults.length > 0;
    const ids: number[] = [];
    for (const rule of faults) {
      const { id } = await invoke(this.#cluster, "injectRequestFault", rule);
      this.#faultIds.push(id);
      ids.push(id);
    }
    return ids;
  }

  async endRequestFaults(ids: readonly number[]): Promise<void> {
    for (const id of ids) await this.#cluster.removeFault({ id });
  }

  async partitions(): Promise<readonly PartitionReplicas[]> {
    const { partitions } = await this.#dependencies.takeSnapshot();
    return partitions.filter(({ topic }) => !isInternalTopic(topic));
  }

  async moveLeaders(leaders: readonly PartitionLeader[]): Promise<void> {
    const record = this.#dependencies.history.prepare(
      "move-leader",
      `The leaders of ${leaders.length} partitions were moved at once`,
    );
    await this.#abortableAdmin(record).moveLeaders(leaders);
  }

  async borrowPartitions(group: string): Promise<readonly string[]> {
    const { history, takeSnapshot, signal } = this.#dependencies;
    const record = history.prepare("rebalance", `A new member joined group ${group}, and left`);
    const admin = new Admin(takeSnapshot, clusterDeadline(takeSnapshot, signal), record);
    return (await unlessAborted(this.#cancelled, borrowPartitions(admin, group))) ?? [];
  }

  async lagMetadata(nodeIds: readonly number[]): Promise<void> {
    const { history, takeSnapshot } = this.#dependencies;
    const brokers = nodeIds.length === 0 ? [] : (await takeSnapshot()).connectedBrokers;
    for (const node of new Set([...this.#lagging, ...brokers])) {
      const isLagging = nodeIds.includes(node.id);
      if (isLagging === this.#lagging.has(node)) continue;
      if (isLagging) this.#lagging.add(node);
      else this.#lagging.delete(node);
      history.onMetadataLag(node.id, isLagging);
      await node.call("lagMetadata", { isLagging });
    }
  }

  async waitForDiskFault(): Promise<void> {
    if (this.#diskFaultId !== null)
      await unlessAborted(
        this.#cancelled,
        unlessTimeout(this.#cluster.waitForHit({ id: this.#diskFaultId })),
      );
  }

  async waitForFailover(request: HeldRequest): Promise<number | null> {
    return (await unlessAborted(this.#cancelled, this.#findSuccessor(request))) ?? null;
  }

  async #findSuccessor(request: HeldRequest): Promise<number | null> {
    const { takeSnapshot, signal } = this.#dependencies;
    const leaderOtherThan = (timeoutMs: number, ...ids: readonly (number | null)[]) =>
      unlessTimeout(
        new Deadline(signal, timeoutMs).until("a failover", async () => {
          const { partitions } = await takeSnapshot();
          const now = partitions.find((view) => nameOf(view) === nameOf(request))?.leader;
          return now === undefined || ids.includes(now) ? new Pending("It has not happened.") : now;
        }),
      );
    const sessionMs = this.#requests.get(request).node.config["broker.session.timeout.ms"];
    const successor = await leaderOtherThan(sessionMs + FAILOVER_MARGIN_MS, request.leader);
    // The partition is offline, but a replica that is still starting may yet be elected.
    if (successor === null) await unlessTimeout(this.#waitForStartingNodes());
    return successor ?? (await leaderOtherThan(OFFLINE_MS, request.leader, null)) ?? null;
  }

  async waitUntilServed(request: HeldRequest, downMs: number, timeoutMs: number): Promise<boolean> {
    const { readRequestLog, signal } = this.#dependencies;
    const deadline = new Deadline(signal, timeoutMs);
    const served = new ServedRequests();
    for (;;) {
      signal.throwIfAborted();
      const isOver = deadline.remainingMs === 0 || this.#cancelled.aborted;
      for (const entry of await readRequestLog()) served.add(entry);
      if (served.hasOneLike(request, downMs)) return true;
      if (isOver) return false;
      await sleep(REQUEST_LOG_POLL_MS, signal);
    }
  }

  waitForTopics(condition: TopicCondition): Promise<string | null> {
    const { takeSnapshot, signal } = this.#dependencies;
    const deadlineMs = clock.nowMs() + (condition.timeoutMs ?? CONDITION_TIMEOUT_MS);
    const firstEndOffsets = new Map<string, number>();
    return new Deadline(signal, Infinity).until<string | null>(
      "a condition on topics",
      async () => {
        const snapshot = await takeSnapshot();
        const pending = await checkTopics(snapshot, condition, firstEndOffsets);
        const isOver = clock.nowMs() >= deadlineMs || this.#cancelled.aborted;
        if (pending === null || !isOver) return pending;
        return [pending.reason, ...snapshot.quorumProblems()].join(" ");
      },
    );
  }

  async waitUntilHealthy(): Promise<void> {
    await this.#cluster.waitUntilHealthy(RECOVERY);
  }

  async nodeIds(): Promise<readonly number[]> {
    return (await this.#cluster.info({})).nodes.map(({ id }) => id);
  }

  async overview(): Promise<ClusterOverview> {
    const { nodes } = await this.#cluster.info({});
    return overviewOf(this.#abortableAdmin(), nodes, await this.#dependencies.readRequestLog());
  }

  isCancelled(): Promise<boolean> {
    return Promise.resolve(this.#cancelled.aborted);
  }

  async absenceMs(apis: readonly TriggerApi[]): Promise<number> {
    const entries = await this.#dependencies.readRequestLog();
    if (entries.some((entry) => apis.some((api) => actsAs(entry, api)))) return 0;
    const first = entries.find(({ api }) => api === "Produce");
    return first === undefined ? 0 : clock.wallMs() - first.timestampMs;
  }

  beginApplicationFault(kind: ApplicationFaultKind, instance: string | null): Promise<void> {
    this.hasBegun = true;
    const subject = instance === null ? "The application" : `The process "${instance}"`;
    this.#dependencies.history.onApplicationFault(kind, APPLICATION_FAULTS[kind].sentence(subject));
    return Promise.resolve();
  }

  endApplicationFault(): Promise<void> {
    this.#dependencies.history.onApplicationRunning();
    return Promise.resolve();
  }

  beginDependencyFault(kind: DependencyFaultKind, description: string): Promise<void> {
    this.hasBegun = true;
    this.#dependencies.history.onDependencyFault(kind, description);
    return Promise.resolve();
  }

  endDependencyFault(): Promise<void> {
    this.#dependencies.history.onDependencyRestored();
    return Promise.resolve();
  }

  async expireClients({ clientPorts, abortsTransactions }: ClientExpiry): Promise<string[]> {
    // A request enters the log only when it has been released.
    const held = this.#requests.all.filter(({ sender }) => clientPorts.includes(sender.port));
    const requests = [...(await this.#dependencies.readRequestLog()), ...held];
    const { memberIdsByGroup, transactionalIds } = identitiesAt(clientPorts, requests);
    // If a coordinator is down under another fault, the client's own timeouts apply instead.
    await this.#administer(EXPIRY_TIMEOUT_MS, async (admin) => {
      for (const id of abortsTransactions ? transactionalIds : []) await fenceProducer(admin, id);
      for (const [group, ids] of memberIdsByGroup) await removeMembers(admin, group, ids);
    });
    return [...memberIdsByGroup.keys()];
  }

  async evictClients(clientPorts: readonly number[]): Promise<string[]> {
    const groups = await this.expireClients({ clientPorts, abortsTransactions: false });
    const kind = "expire-member";
    for (const group of groups)
      this.#dependencies.history.add(kind, EXPIRY_FAULTS[kind].sentence(group));
    return groups;
  }

  async groupsAt(clientPorts: readonly number[]): Promise<string[]> {
    return groupsAt(clientPorts, await this.#dependencies.readRequestLog());
  }

  async expire(kind: ExpiryFaultKind, request: HeldRequest): Promise<boolean> {
    const { groups, transactionalIds, sender } = this.#requests.get(request);
    const [group] = groups;
    const [id] = transactionalIds;
    const { memberId } = sender;
    const name = kind === "expire-transaction" ? id : group;
    if (name === undefined) return false;
    const hasExpired = await this.#administer(EXPIRY_TIMEOUT_MS, async (admin) =>
      kind === "expire-transaction"
        ? timeOutTransaction(admin, name)
        : memberId !== undefined && removeMembers(admin, name, [memberId]),
    );
    if (hasExpired === true)
      this.#dependencies.history.add(kind, EXPIRY_FAULTS[kind].sentence(name));
    return hasExpired === true;
  }

  async waitForTakeover(group: string): Promise<boolean> {
    const waiting = this.#administer(DEFAULT_TIMEOUT_MS, (admin) => waitUntilStable(admin, group));
    return (await waiting) === true;
  }

  async close(): Promise<void> {
    this.hasBegun = false;
    this.#isClosing = true;
    this.#requests.endHolds();
    this.#dependencies.history.onApplicationRunning();
    try {
      for (const id of this.#faultIds.splice(0)) await this.#cluster.removeFault({ id });
      await this.lagMetadata([]);
      await this.#undo(disturbsNodes);
      if (this.#needsRecovery) await this.#recover();
      // The others are Kafka requests, which need an active controller.
      await this.revertConfigs();
    } finally {
      this.#onClosed();
    }
  }

  /** Restores the cluster or, after an abort, takes back the session's own faults. An abort may come during the former. */
  async #recover(): Promise<void> {
    const { gate, state } = this.#dependencies;
    gate.open();
    if (!this.#aborted.aborted)
      await this.#restoreCluster().catch((error: unknown) => {
        if (!this.#aborted.aborted) throw error;
      });
    if (this.#aborted.aborted)
      await takeBackFaults(state, this.#cluster).finally(() => this.revertConfigs());
  }

  /** Undoes all faults on nodes, disks and the network, and waits until the cluster is healthy. */
  async #restoreCluster(): Promise<void> {
    const all = { nodes: ["all"] } as const;
    await this.#cluster.heal({});
    await this.#cluster.resume(all);
    if (this.#diskFaultId !== null) {
      const nodes = (await this.#dependencies.takeSnapshot()).idsWithOfflineDirectory;
      if (nodes.length > 0) await this.#cluster.restart({ nodes, wait: false, ...RECOVERY });
    }
    await this.#cluster.start({ ...all, ...RECOVERY });
    await this.waitUntilHealthy();
  }

  #abortableAdmin(onAccepted?: () => void): Admin {
    const { takeSnapshot, signal } = this.#dependencies;
    const ended = AbortSignal.any([signal, this.#aborted]);
    return new Admin(takeSnapshot, clusterDeadline(takeSnapshot, ended), onAccepted);
  }

  /** Resolves with undefined after the timeout, or as soon as the session is cancelled. */
  async #administer<T>(
    timeoutMs: number,
    use: (admin: Admin) => Promise<T>,
  ): Promise<T | undefined> {
    const { takeSnapshot, signal } = this.#dependencies;
    const deadline = new Deadline(AbortSignal.any([signal, this.#cancelled]), timeoutMs);
    try {
      return await unlessTimeout(use(new Admin(takeSnapshot, deadline)));
    } catch (error) {
      if (this.#cancelled.aborted && error === this.#cancelled.reason) return undefined;
      throw error;
    }
  }

  /** After a cancellation, the rebalance goes on in the background, so that its temporary member leaves. */
  async #rebalance(group: string, options: InjectOptions): Promise<void> {
    const { gate, history, takeSnapshot, signal } = this.#dependencies;
    const record = history.prepare("rebalance", sentenceOf("rebalance", { group }));
    const admin = new Admin(takeSnapshot, clusterDeadline(takeSnapshot, signal), record);
    // A scenario that is waiting for a request of the rebalance must not miss it.
    const keepsHolding = options.keepsHolding ?? this.#requests.isWaiting;
    const releaseRequests = (): void => {
      if (!this.#cancelled.aborted && !keepsHolding) gate.open();
    };
    await unlessAborted(this.#cancelled, rebalanceGroup(admin, group, releaseRequests));
  }

  #waitForStartingNodes(): Promise<null> {
    const { takeSnapshot, signal } = this.#dependencies;
    return clusterDeadline(takeSnapshot, signal).until("the nodes to start", async () => {
      const { nodes } = await this.#cluster.info({});
      return nodes.some(({ state }) => state === "starting") ? new Pending("One has not.") : null;
    });
  }
}

/** Whether the cluster may be unhealthy after a fault. */
function disturbsNodes({ kind }: ClusterFault): boolean {
  return !["admin", "internals"].includes(CLUSTER_FAULTS[kind].needs);
}
