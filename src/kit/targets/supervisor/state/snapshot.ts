import { isDeepStrictEqual } from "node:util";
import { coordinatorPartition } from "../../../../protocol/partition-for-key.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../protocol/topic-names.ts";
import type { NodeView, PartitionView } from "../../../../server/process/parent.ts";
import { shareStatePartitionOf } from "../../../../server/share/partitioning.ts";
import {
  describeIsr,
  nameOf,
  partitionProblems,
  unknownPartition,
  unknownTopic,
} from "../../../../client/topic-problems.ts";
import type { CoordinatorKey, LinkFault } from "../../../control/api/types.ts";
import type { PartitionId, SupervisedNode } from "../../nodes/node.ts";
import { Blocked, Deadline, Pending } from "../../../../client/wait.ts";
import { CALLER } from "./caller.ts";
import {
  describeBlockedLinks,
  electableAmong,
  explainNoController,
  explainStranded,
  isBlockedBetween,
  isLive,
} from "./quorum.ts";
import { readTopicIds, type TopicIds } from "./topic-ids.ts";
import { type MetadataLoss, NO_METADATA_LOSS } from "./wiped-disks.ts";

const NO_CONTROLLER = "There is no active controller.";
const RESTORE_REPLICAS = "Start, resume or reconnect the other replicas first.";

/** The views of all running nodes at about the same time, and what follows from them. */
export class Snapshot {
  readonly #nodes: readonly SupervisedNode[];
  readonly #links: readonly LinkFault[];
  readonly #loss: MetadataLoss;
  readonly #views: ReadonlyMap<SupervisedNode, NodeView>;
  /** The view with the most recent metadata. */
  readonly #newest: NodeView | undefined;
  #topicIds: TopicIds | null = null;

  private constructor(
    nodes: readonly SupervisedNode[],
    links: readonly LinkFault[],
    loss: MetadataLoss,
    views: ReadonlyMap<SupervisedNode, NodeView>,
  ) {
    this.#nodes = nodes;
    this.#links = links;
    this.#loss = loss;
    this.#views = views;
    // An Apache Kafka node that is only a controller reports no metadata.
    this.#newest = [...views.values()]
      .filter(({ offset }) => offset >= 0)
      .sort((a, b) => b.offset - a.offset)[0];
  }

  static async take(
    nodes: readonly SupervisedNode[],
    links: readonly LinkFault[],
    {
      loss = NO_METADATA_LOSS,
      viewTimeoutMs,
    }: { loss?: MetadataLoss; viewTimeoutMs?: number } = {},
  ): Promise<Snapshot> {
    const views = await Promise.all(nodes.map((node) => node.view(viewTimeoutMs)));
    const entries = nodes.flatMap((node, index) => {
      const view = views[index];
      return view && node.state === "running" ? [[node, view] as const] : [];
    });
    const snapshot = new Snapshot(nodes, links, loss, new Map(entries));
    const newest = entries.find(
      ([node, { offset }]) => node.isBroker && offset === snapshot.#newest?.offset,
    );
    if (newest !== undefined) snapshot.#topicIds = await readTopicIds(...newest);
    return snapshot;
  }

  get partitions(): readonly PartitionView[] {
    return this.#newest?.partitions ?? [];
  }

  /** The highest metadata offset that a node has applied or committed. */
  get offset(): number {
    const offsets = [...this.#views.values()].map((view) => view.committedOffset ?? -1);
    return Math.max(this.#newest?.offset ?? -1, ...offsets);
  }

  /** The running node that a majority of the voters, itself included, take for the active one. */
  get controller(): SupervisedNode | undefined {
    const voters = this.#voters();
    const follows = (voter: SupervisedNode, { id }: SupervisedNode): boolean =>
      this.#views.get(voter)?.controllerId === id;
    return voters.find(
      (node) =>
        follows(node, node) &&
        voters.filter((voter) => follows(voter, node)).length > voters.length / 2,
    );
  }

  /** The running brokers that receive metadata. A wait for any other would never end. */
  get connectedBrokers(): readonly SupervisedNode[] {
    const { controller } = this;
    if (controller === undefined) return [];
    return this.#nodes.filter(
      (node) =>
        node.isBroker &&
        node.state === "running" &&
        this.#views.get(node)?.hasMetadataLogFailed !== true &&
        !isBlockedBetween(this.#links, node.id, controller.id),
    );
  }

  /** Returns the active controller, or why there is none. */
  findController(): SupervisedNode | Pending {
    return this.controller ?? this.pendingOnController(NO_CONTROLLER);
  }

  /** Returns a running broker that can forward a request to the active controller. */
  findBroker(): SupervisedNode | Pending {
    const { controller } = this;
    if (controller === undefined) return this.pendingOnController(NO_CONTROLLER);
    if (controller.isBroker) return controller;
    return (
      this.connectedBrokers.find(({ id }) => !this.#loss.strandedBrokerIds.includes(id)) ??
      this.#pendingOnAnyOf(this.#brokers(), "No running broker reaches the controller.")
    );
  }

  /** Returns a topic's partitions in order. Throws NOT_FOUND. */
  findPartitions(topic: string): readonly PartitionView[] | Pending {
    if (this.#newest === undefined)
      return this.#pendingOnAnyOf(this.#brokers(), "No broker is running and responding.");
    const partitions = this.partitions.filter((partition) => partition.topic === topic);
    if (partitions.length > 0) return partitions;
    throw unknownTopic(topic, [...new Set(this.partitions.map((partition) => partition.topic))]);
  }

  /** Returns a partition's state. Throws NOT_FOUND. */
  findPartition({ topic, partition }: PartitionId): PartitionView | Pending {
    const partitions = this.findPartitions(topic);
    if (partitions instanceof Pending) return partitions;
    const found = partitions[partition];
    if (found !== undefined) return found;
    throw unknownPartition({ topic, partition }, partitions.length);
  }

  /** Returns the partition of an internal topic whose leader coordinates the key. Throws NOT_FOUND. */
  findCoordinatorPartition(key: CoordinatorKey): PartitionId | Pending {
    if ("topic" in key) return this.#findShareStatePartition(key.group, key);
    const [topic, name] =
      "group" in key
        ? [GROUP_METADATA_TOPIC, key.group]
        : [TRANSACTION_STATE_TOPIC, key.transactionalId];
    const partitions = this.findPartitions(topic);
    if (partitions instanceof Pending) return partitions;
    return { topic, partition: coordinatorPartition(name, partitions.length) };
  }

  /** Returns the coordinator if it is running and the brokers agree on it. */
  findCoordinator(key: CoordinatorKey): SupervisedNode | Pending {
    const id = this.findCoordinatorPartition(key);
    return id instanceof Pending ? id : this.findLeader(id);
  }

  /** Returns a partition's leader if it is running, knows that it leads, and the brokers agree. Throws NOT_FOUND. */
  findLeader(id: PartitionId): SupervisedNode | Pending {
    const partition = this.findPartition(id);
    if (partition instanceof Pending) return partition;
    const leader = this.#nodes.find((node) => node.id === partition.leader);
    const replicas = this.#replicasOf(partition);
    if (leader === undefined) return this.#pendingOnAnyOf(replicas, `${nameOf(id)} has no leader.`);
    if (leader.state !== "running")
      return this.#pendingOnAnyOf(replicas, `Node ${leader.id} is still the leader.`);
    const view = this.#views.get(leader);
    if (view === undefined) return new Pending(`Node ${leader.id} does not respond.`);
    // The controller may choose a broker that is cut off from it, until that broker's session expires.
    if (partitionIn(view, id)?.leader !== leader.id) {
      const reason = `Node ${leader.id} has not learned that it leads ${id.topic}-${id.partition}.`;
      return this.#pendingOnAnyOf(replicas, reason);
    }
    return this.#disagreement((each) => partitionIn(each, id)?.leader) ?? leader;
  }

  /**
   * Returns what keeps a partition's high watermark from advancing until the test acts, or null if nothing does.
   * A leader that is about to be replaced is no such obstacle: its successor may have nothing left to commit.
   */
  checkCanCommit(partition: PartitionView, minInsyncReplicas: number): Blocked | null {
    const leader = this.#nodes.find(({ id }) => id === partition.leader);
    const electable = this.#electable();
    const reachesLeader = ({ id }: Pick<SupervisedNode, "id">): boolean =>
      leader !== undefined && !isBlockedBetween(this.#links, id, leader.id);
    if (!electable.every(reachesLeader)) return null;
    const replicas = this.#replicasOf(partition);
    const available = replicas.filter((node) => isLive(node) && reachesLeader(node));
    const availableIds = available.map(({ id }) => id);
    const faults = [...statesOfDown(replicas), ...describeBlockedLinks(this.#links)];
    if (available.length < Math.min(minInsyncReplicas, replicas.length)) {
      const rule = `${nameOf(partition)} cannot commit, because min.insync.replicas is ${minInsyncReplicas} and the available replicas are [${availableIds.join(", ")}].`;
      return new Blocked([rule, ...faults, RESTORE_REPLICAS].join(" "));
    }
    if (electable.length > 0 || partition.isr.every((id) => availableIds.includes(id))) return null;
    return new Blocked(`${nameOf(partition)} cannot commit until its ISR shrinks.`);
  }

  /**
   * Returns the result of an attempt that needs the active controller. It is Blocked if the running brokers cannot all
   * get one. A stranded broker that is down has no part in a wait.
   */
  pendingOnController(reason: string): Pending {
    const isStranded = this.#nodes.some(
      ({ id, state }) => state === "running" && this.#loss.strandedBrokerIds.includes(id),
    );
    return isStranded ? new Blocked(reason) : this.#pendingOnQuorum(reason);
  }

  /** Returns a partition's state if the brokers agree that its ISR has `size` members. Throws NOT_FOUND. */
  findWithIsrSize(id: PartitionId, size: number): PartitionView | Pending {
    const partition = this.findPartition(id);
    if (partition instanceof Pending) return partition;
    if (partition.isr.length !== size) return this.pendingOnController(describeIsr(partition));
    return this.#disagreement((view) => partitionIn(view, id)?.isr.length) ?? partition;
  }

  /** Returns a partition's state if the brokers agree that `node` does not lead it, and any new leader runs. Throws NOT_FOUND. */
  findNotLedBy(id: PartitionId, node: SupervisedNode): PartitionView | Pending {
    const partition = this.findPartition(id);
    if (partition instanceof Pending) return partition;
    if (partition.leader === node.id) {
      return this.pendingOnController(
        `Node ${node.id} is still the leader. ${node.describeState()}`,
      );
    }
    const leader = partition.leader === null ? null : this.findLeader(id);
    if (leader instanceof Pending) return leader;
    return this.#disagreement((view) => partitionIn(view, id)?.leader) ?? partition;
  }

  /** Returns null if all partitions of the topic have leaders, as `findLeader` defines them. */
  checkTopic(topic: string): Pending | null {
    const leadersIn = ({ partitions }: Pick<NodeView, "partitions">) =>
      partitions.filter((partition) => partition.topic === topic).map(({ leader }) => leader);
    const leaders = leadersIn(this);
    if (leaders.length === 0)
      return this.pendingOnController("No running node has the topic in its metadata.");
    const leadersByNode = new Map([...this.#views].map(([{ id }, view]) => [id, leadersIn(view)]));
    const partition = leaders.findIndex(
      (id, index) => id === null || leadersByNode.get(id)?.[index] !== id,
    );
    const leader = partition < 0 ? null : this.findLeader({ topic, partition });
    return leader instanceof Pending ? leader : this.#disagreement(leadersIn);
  }

  /**
   * Returns null if no broker can have acted on newer metadata than this snapshot has: all brokers have responded, or
   * the active controller has committed nothing newer. Otherwise a leader may have been replaced without knowing it.
   */
  checkCurrent(): Pending | null {
    if (this.controller !== undefined && this.#newest?.offset === this.offset) return null;
    const silent = this.#nodes.find((node) => node.isBroker && !this.#views.has(node));
    if (silent === undefined) return null;
    return this.pendingOnController(
      `Node ${silent.id} does not respond, and the other brokers may have missed a leader change.`,
    );
  }

  /** Returns null if each broker that can catch up has applied the metadata up to `offset`. */
  checkApplied(offset: number): Pending | null {
    const behind = this.connectedBrokers.find(
      (node) => (this.#views.get(node)?.offset ?? -1) < offset,
    );
    return behind === undefined
      ? null
      : this.pendingOnController(`Node ${behind.id} does not have the latest metadata yet.`);
  }

  /** Returns null if the node serves: it is ready, and every broker lists it in its metadata. */
  checkServing(node: SupervisedNode): Pending | null {
    if (this.#loss.strandedBrokerIds.includes(node.id)) return new Blocked(notFollowing(node));
    if (node.state !== "running") {
      if (this.controller === undefined) return this.#pendingOnQuorum(NO_CONTROLLER);
      return new Pending([node.describeState(), ...describeBlockedLinks(this.#links)].join(" "));
    }
    const [problem] = this.#problemsOf(node);
    if (problem !== undefined) return this.#pendingOnQuorum(problem);
    if (this.#isJoiningQuorum(node) && this.#canChangeVoters()) return new Pending(notVoter(node));
    if (!node.isBroker) return null;
    return this.#disagreement(({ brokers }) => brokers.find(({ id }) => id === node.id));
  }

  /** Returns why a starting node cannot finish its start until the test acts, or null if it can. */
  explainBlockedStart({ id }: SupervisedNode): string | null {
    if (this.#electable().some((each) => !isBlockedBetween(this.#links, id, each.id))) return null;
    const problem = `Node ${id} cannot finish its start, because it reaches no controller quorum.`;
    const down = statesOfDown(this.#voters().filter((voter) => !isLive(voter)));
    return [problem, ...down, ...describeBlockedLinks(this.#links)].join(" ");
  }

  /** Returns null if the cluster is healthy. It cannot be while any broker is stranded, even one that is down. */
  checkHealthy(): Pending | null {
    const problems = this.problems();
    if (problems.length === 0) return null;
    const reason = problems.join(" ");
    const isStranded = this.#loss.strandedBrokerIds.length > 0;
    return isStranded ? new Blocked(reason) : this.#pendingOnQuorum(reason);
  }

  /** Returns null if a cluster that is starting has no problem left that a start waits out. */
  checkStarted(): Pending | null {
    const problems = this.#startProblems();
    return problems.length === 0 ? null : new Pending(problems.join(" "));
  }

  /** The running nodes that need a restart, because one of their log directories is offline. */
  get idsWithOfflineDirectory(): number[] {
    return [...this.#views].flatMap(([{ id }, view]) =>
      view.hasOfflineDirectory === true ? id : [],
    );
  }

  /** Returns one sentence for each reason why the cluster is not healthy. */
  problems(): readonly string[] {
    return [...this.#degradations(), ...this.#startProblems()];
  }

  /** Returns the problems that a start waits out. A full disk is not one: only a started cluster can free it. */
  #startProblems(): readonly string[] {
    const disagreement = this.#disagreement(({ brokers, partitions }) => ({ brokers, partitions }));
    return [
      ...this.#nodes.flatMap((node) => this.#problemsOf(node)),
      ...this.#nodes.filter((node) => this.#isJoiningQuorum(node)).map(notVoter),
      ...describeBlockedLinks(this.#links),
      ...(this.controller === undefined ? [NO_CONTROLLER] : []),
      ...this.connectedBrokers.filter((node) => !this.#followsController(node)).map(notFollowing),
      ...partitionProblems(this.partitions),
      ...(disagreement === null ? [] : [disagreement.reason]),
    ];
  }

  /** Returns the `problems` that can affect writes to one topic, apart from the faults that a test has injected. */
  topicProblems(topic: string): readonly string[] {
    const partitions = this.partitions.filter((partition) => partition.topic === topic);
    const nodes = this.#nodes.filter((node) => isLive(node) || node.state === "crashed");
    return [
      ...(partitions.length === 0 ? [`No running node knows topic ${topic}.`] : []),
      ...partitionProblems(partitions),
      ...this.#degradations(),
      ...nodes.flatMap((node) => this.#problemsOf(node)),
      ...this.quorumProblems(),
    ];
  }

  /** Returns why the brokers have no active controller and what to do, or no sentences if they have one. */
  quorumProblems(): readonly string[] {
    const { formerVoterIds, strandedBrokerIds } = this.#loss;
    if (strandedBrokerIds.length > 0) return explainStranded(strandedBrokerIds);
    if (this.controller !== undefined && this.#electable().length > 0) return [];
    const voters = this.#voters();
    const faults = [...statesOfDown(voters), ...describeBlockedLinks(this.#links)];
    return explainNoController(voters, this.#links, faults, formerVoterIds);
  }

  /** Returns the controllers in the newest view's voter set, or all controllers if no node reports that set. */
  #voters(): readonly SupervisedNode[] {
    const voterIds = this.#newest?.voterIds;
    return this.#nodes.filter(({ id, isController }) => voterIds?.includes(id) ?? isController);
  }

  #electable(): readonly Pick<SupervisedNode, "id">[] {
    return electableAmong(this.#voters(), this.#links, this.#loss.formerVoterIds);
  }

  #pendingOnQuorum(reason: string): Pending {
    return this.#electable().length === 0 ? new Blocked(reason) : new Pending(reason);
  }

  /** Returns the result of an attempt that needs one of `brokers`, and the active controller. */
  #pendingOnAnyOf(brokers: readonly SupervisedNode[], problem: string): Pending {
    const reason = [problem, ...statesOfDown(brokers)].join(" ");
    const electable = this.#electable();
    const isAvailable = (broker: SupervisedNode): boolean =>
      isLive(broker) && electable.some(({ id }) => !isBlockedBetween(this.#links, id, broker.id));
    if (electable.length === 0 || brokers.some(isAvailable))
      return this.pendingOnController(reason);
    const remedy = `Start, resume or reconnect node ${brokers.map(({ id }) => id).join(" or ")}.`;
    return new Blocked([reason, ...describeBlockedLinks(this.#links), remedy].join(" "));
  }

  #brokers(): readonly SupervisedNode[] {
    return this.#nodes.filter(({ isBroker }) => isBroker);
  }

  #findShareStatePartition(groupId: string, id: PartitionId): PartitionId | Pending {
    const found = this.findPartition(id);
    if (found instanceof Pending) return found;
    const topic = SHARE_GROUP_STATE_TOPIC;
    const { length } = this.partitions.filter((each) => each.topic === topic);
    if (length === 0)
      return new Pending(`The topic ${topic} does not exist until a share consumer has joined.`);
    const topicId = this.#topicIds?.get(id.topic);
    if (topicId === undefined) return new Pending(`No broker reports the id of topic ${id.topic}.`);
    const key = { groupId, topicId, partitionIndex: id.partition };
    return { topic, partition: shareStatePartitionOf(key, length) };
  }

  #replicasOf({ replicas }: PartitionView): readonly SupervisedNode[] {
    return this.#nodes.filter(({ id }) => replicas.includes(id));
  }

  /** A stranded broker may name the right node, because the new quorum's controllers have the ids of the old one's. */
  #followsController(broker: SupervisedNode): boolean {
    if (this.#loss.strandedBrokerIds.includes(broker.id)) return false;
    return this.#views.get(broker)?.controllerId === this.controller?.id;
  }

  #isJoiningQuorum(node: SupervisedNode): boolean {
    return this.#views.get(node)?.isJoiningQuorum === true;
  }

  /** Whether a majority of the voters run and have their vote, so that a voter change can commit. */
  #canChangeVoters(): boolean {
    const voters = this.#voters();
    const voting = voters.filter(
      (node) => node.state === "running" && !this.#isJoiningQuorum(node),
    );
    return voting.length > voters.length / 2;
  }

  #problemsOf(node: SupervisedNode): readonly string[] {
    if (node.state !== "running") return [node.describeState()];
    const view = this.#views.get(node);
    if (view === undefined) return [`Node ${node.id} does not respond.`];
    return view.failedChecks.map((detail) => `Node ${node.id} is not ready. ${detail}`);
  }

  #degradations(): readonly string[] {
    return [...this.#views].flatMap(([{ id }, { degradedChecks = [] }]) =>
      degradedChecks.map((detail) => `Node ${id} is degraded. ${detail}`),
    );
  }

  /** Returns null if `select` gives the same for the newest view and for each broker that can catch up. */
  #disagreement(select: (view: NodeView) => unknown): Pending | null {
    if (this.#newest === undefined) return null;
    const expected = select(this.#newest);
    for (const node of this.connectedBrokers) {
      const view = this.#views.get(node);
      if (view === undefined) return new Pending(`Node ${node.id} does not respond.`);
      if (isDeepStrictEqual(select(view), expected)) continue;
      return this.pendingOnController(`Node ${node.id} does not have the latest metadata yet.`);
    }
    return null;
  }
}

/**
 * Returns the deadline of an operation on a cluster. If a wait fails without a quorum, its error says so.
 * A Blocked wait ends early, unless the cluster `isChanging`. So does any wait of a cancelled scenario.
 */
export function clusterDeadline(
  takeSnapshot: () => Promise<Snapshot>,
  signal: AbortSignal,
  timeoutMs?: number,
  isChanging = (): boolean => true,
): Deadline {
  const diagnose = async () => (await takeSnapshot()).quorumProblems();
  const hasStoppedWaiting = CALLER.getStore()?.hasStoppedWaiting;
  return new Deadline(signal, timeoutMs, { diagnose, isChanging, hasStoppedWaiting });
}

function notFollowing({ id }: SupervisedNode): string {
  return `Node ${id} does not follow the active controller.`;
}

function notVoter({ id }: SupervisedNode): string {
  return `Node ${id} is not yet a voter in the controller quorum.`;
}

function partitionIn({ partitions }: NodeView, id: PartitionId): PartitionView | undefined {
  return partitions.find(
    ({ topic, partition }) => topic === id.topic && partition === id.partition,
  );
}

function statesOfDown(nodes: readonly SupervisedNode[]): readonly string[] {
  return nodes.filter(({ state }) => state !== "running").map((node) => node.describeState());
}
