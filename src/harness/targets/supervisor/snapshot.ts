import { isDeepStrictEqual } from "node:util";
import { coordinatorPartition } from "../../../protocol/partition-for-key.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import type { NodeView, PartitionView } from "../../../server/process/parent.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { CoordinatorKey, LinkFault } from "../../control/api/types.ts";
import type { PartitionId, SupervisedNode } from "../nodes/node.ts";
import { Deadline, Pending } from "../../../client/wait.ts";
import { explainNoController, isBlockedBetween } from "./quorum.ts";

/** Max partitions that `problems` names one by one. */
const MAX_PARTITION_PROBLEMS = 10;
const NO_CONTROLLER = "There is no active controller.";

/** The views of all running nodes at about the same time, and what follows from them. */
export class Snapshot {
  readonly #nodes: readonly SupervisedNode[];
  readonly #links: readonly LinkFault[];
  readonly #views: ReadonlyMap<SupervisedNode, NodeView>;
  /** The view with the most recent metadata. */
  readonly #newest: NodeView | undefined;

  private constructor(
    nodes: readonly SupervisedNode[],
    links: readonly LinkFault[],
    views: ReadonlyMap<SupervisedNode, NodeView>,
  ) {
    this.#nodes = nodes;
    this.#links = links;
    this.#views = views;
    // An Apache Kafka node that is only a controller reports no metadata.
    this.#newest = [...views.values()]
      .filter(({ offset }) => offset >= 0)
      .sort((a, b) => b.offset - a.offset)[0];
  }

  static async take(
    nodes: readonly SupervisedNode[],
    links: readonly LinkFault[],
    viewTimeoutMs?: number,
  ): Promise<Snapshot> {
    const views = await Promise.all(nodes.map((node) => node.view(viewTimeoutMs)));
    const entries = nodes.flatMap((node, index) => {
      const view = views[index];
      return view && node.state === "running" ? [[node, view] as const] : [];
    });
    return new Snapshot(nodes, links, new Map(entries));
  }

  get partitions(): readonly PartitionView[] {
    return this.#newest?.partitions ?? [];
  }

  /** The highest metadata offset that a node has applied or committed. */
  get offset(): number {
    const offsets = [...this.#views.values()].map((view) => view.committedOffset ?? -1);
    return Math.max(this.#newest?.offset ?? -1, ...offsets);
  }

  /** The running node that a majority of the controllers, itself included, take for the active one. */
  get controller(): SupervisedNode | undefined {
    const voters = this.#nodes.filter((node) => node.isController);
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
        !isBlockedBetween(this.#links, node.id, controller.id),
    );
  }

  /** Returns the active controller, or why there is none. */
  findController(): SupervisedNode | Pending {
    return this.controller ?? new Pending(NO_CONTROLLER);
  }

  /** Returns a running broker that can forward a request to the active controller. */
  findBroker(): SupervisedNode | Pending {
    const { controller } = this;
    if (controller === undefined) return new Pending(NO_CONTROLLER);
    if (controller.isBroker) return controller;
    return this.connectedBrokers[0] ?? new Pending("No running broker reaches the controller.");
  }

  /** Returns a topic's partitions in order. Throws NOT_FOUND. */
  findPartitions(topic: string): readonly PartitionView[] | Pending {
    if (this.#newest === undefined) return new Pending("No broker is running and responding.");
    const partitions = this.partitions.filter((partition) => partition.topic === topic);
    if (partitions.length > 0) return partitions;
    const topics = [...new Set(this.partitions.map((partition) => partition.topic))];
    throw new ClusterError(
      "NOT_FOUND",
      `Unknown topic ${JSON.stringify(topic)}; the topics are ${topics.join(", ")}`,
    );
  }

  /** Returns a partition's state. Throws NOT_FOUND. */
  findPartition({ topic, partition }: PartitionId): PartitionView | Pending {
    const partitions = this.findPartitions(topic);
    if (partitions instanceof Pending) return partitions;
    const found = partitions[partition];
    if (found !== undefined) return found;
    const ids =
      partitions.length === 1 ? "partition 0" : `partitions 0 to ${partitions.length - 1}`;
    throw new ClusterError("NOT_FOUND", `Unknown partition ${partition}; ${topic} has ${ids}`);
  }

  /** Returns the partition of an internal topic whose leader coordinates the group or transactional id. */
  findCoordinatorPartition(key: CoordinatorKey): PartitionId | Pending {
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

  /** Returns a partition's leader if it is running and the brokers agree on it. Throws NOT_FOUND. */
  findLeader(id: PartitionId): SupervisedNode | Pending {
    const partition = this.findPartition(id);
    if (partition instanceof Pending) return partition;
    const leader = this.#nodes.find((node) => node.id === partition.leader);
    if (leader === undefined) {
      const replicas = this.#nodes.filter((node) => partition.replicas.includes(node.id));
      return new Pending([`${nameOf(id)} has no leader.`, ...statesOfDown(replicas)].join(" "));
    }
    if (leader.state !== "running") {
      return new Pending(`Node ${leader.id} is still the leader. ${leader.describeState()}`);
    }
    return this.#disagreement((view) => partitionIn(view, id)?.leader) ?? leader;
  }

  /** Returns a partition's state if the brokers agree that its ISR has `size` members. Throws NOT_FOUND. */
  findWithIsrSize(id: PartitionId, size: number): PartitionView | Pending {
    const partition = this.findPartition(id);
    if (partition instanceof Pending) return partition;
    const { isr, replicas } = partition;
    if (isr.length !== size) {
      return new Pending(
        `${nameOf(id)} has the replicas [${replicas.join(", ")}] and the ISR [${isr.join(", ")}].`,
      );
    }
    return this.#disagreement((view) => partitionIn(view, id)?.isr.length) ?? partition;
  }

  /** Returns a partition's state if the brokers agree that `node` does not lead it. Throws NOT_FOUND. */
  findNotLedBy(id: PartitionId, node: SupervisedNode): PartitionView | Pending {
    const partition = this.findPartition(id);
    if (partition instanceof Pending) return partition;
    if (partition.leader === node.id) {
      return new Pending(`Node ${node.id} is still the leader. ${node.describeState()}`);
    }
    return this.#disagreement((view) => partitionIn(view, id)?.leader) ?? partition;
  }

  /** Returns null if all partitions of the topic have leaders on which the brokers agree. */
  checkTopic(topic: string): Pending | null {
    const leadersIn = ({ partitions }: Pick<NodeView, "partitions">) =>
      partitions.filter((partition) => partition.topic === topic).map(({ leader }) => leader);
    const leaders = leadersIn(this);
    if (leaders.length === 0) return new Pending("No running node has the topic in its metadata.");
    const isLed = (id: number | null): boolean =>
      this.#nodes.some((node) => node.id === id && node.state === "running");
    const offline = leaders.findIndex((id) => !isLed(id));
    if (offline < 0) return this.#disagreement(leadersIn);
    return new Pending(`${nameOf({ topic, partition: offline })} has no running leader.`);
  }

  /**
   * Returns null if no broker can have acted on newer metadata than this snapshot has: all brokers have responded, or
   * the active controller has committed nothing newer. Otherwise a leader may have been replaced without knowing it.
   */
  checkCurrent(): Pending | null {
    if (this.controller !== undefined && this.#newest?.offset === this.offset) return null;
    const silent = this.#nodes.find((node) => node.isBroker && !this.#views.has(node));
    if (silent === undefined) return null;
    return new Pending(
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
      : new Pending(`Node ${behind.id} does not have the latest metadata yet.`);
  }

  /** Returns null if the node serves: it is ready, and every broker lists it in its metadata. */
  checkServing(node: SupervisedNode): Pending | null {
    if (node.state !== "running") {
      if (this.controller === undefined) return new Pending(NO_CONTROLLER);
      return new Pending([node.describeState(), ...this.#blockedLinks()].join(" "));
    }
    const [problem] = this.#problemsOf(node);
    if (problem !== undefined) return new Pending(problem);
    if (this.#isJoiningQuorum(node) && this.#canChangeVoters()) return new Pending(notVoter(node));
    if (!node.isBroker) return null;
    return this.#disagreement(({ brokers }) => brokers.find(({ id }) => id === node.id));
  }

  /** Returns one sentence for each reason why the cluster is not healthy. */
  problems(): readonly string[] {
    const degradations = [...this.#views].flatMap(([{ id }, { degradedChecks = [] }]) =>
      degradedChecks.map((detail) => `Node ${id} is degraded. ${detail}`),
    );
    return [...degradations, ...this.startProblems()];
  }

  /** Returns the problems that a start waits out. A full disk is not one: only a started cluster can free it. */
  startProblems(): readonly string[] {
    const disagreement = this.#disagreement(({ brokers, partitions }) => ({ brokers, partitions }));
    return [
      ...this.#nodes.flatMap((node) => this.#problemsOf(node)),
      ...this.#nodes.filter((node) => this.#isJoiningQuorum(node)).map(notVoter),
      ...this.#blockedLinks(),
      ...(this.controller === undefined ? [NO_CONTROLLER] : []),
      ...this.#partitionProblems(),
      ...(disagreement === null ? [] : [disagreement.reason]),
    ];
  }

  /** Returns why there is no active controller and what to do, or no sentences if there is one. */
  quorumProblems(): readonly string[] {
    if (this.controller !== undefined) return [];
    const voters = this.#nodes.filter((node) => node.isController);
    const faults = [...statesOfDown(voters), ...this.#blockedLinks()];
    return explainNoController(voters, this.#links, faults);
  }

  #isJoiningQuorum(node: SupervisedNode): boolean {
    return this.#views.get(node)?.isJoiningQuorum === true;
  }

  /** Whether a majority of the controllers are running voters, so that a voter change can commit. */
  #canChangeVoters(): boolean {
    const controllers = this.#nodes.filter((node) => node.isController);
    const voters = controllers.filter(
      (node) => node.state === "running" && !this.#isJoiningQuorum(node),
    );
    return voters.length > controllers.length / 2;
  }

  #problemsOf(node: SupervisedNode): readonly string[] {
    if (node.state !== "running") return [node.describeState()];
    const view = this.#views.get(node);
    if (view === undefined) return [`Node ${node.id} does not respond.`];
    return view.failedChecks.map((detail) => `Node ${node.id} is not ready. ${detail}`);
  }

  #blockedLinks(): readonly string[] {
    const blocked = this.#links.filter(({ isBlocked }) => isBlocked);
    const directions = blocked.map(({ from, to }) => `${from} to ${to}`).join(", ");
    return blocked.length === 0 ? [] : [`Traffic between nodes is blocked: ${directions}.`];
  }

  #partitionProblems(): readonly string[] {
    const problems = this.partitions.flatMap((partition) => {
      if (partition.leader === null) return `${nameOf(partition)} has no leader.`;
      const missing = partition.replicas.filter((id) => !partition.isr.includes(id));
      if (missing.length === 0) return [];
      return `${nameOf(partition)} has replicas outside the ISR: ${missing.join(", ")}.`;
    });
    const omitted = problems.splice(MAX_PARTITION_PROBLEMS).length;
    return omitted === 0 ? problems : [...problems, `More partitions are affected: ${omitted}.`];
  }

  /** Returns null if `select` gives the same for the newest view and for each broker that can catch up. */
  #disagreement(select: (view: NodeView) => unknown): Pending | null {
    if (this.#newest === undefined) return null;
    const expected = select(this.#newest);
    for (const node of this.connectedBrokers) {
      const view = this.#views.get(node);
      if (view === undefined) return new Pending(`Node ${node.id} does not respond.`);
      if (isDeepStrictEqual(select(view), expected)) continue;
      return new Pending(`Node ${node.id} does not have the latest metadata yet.`);
    }
    return null;
  }
}

/** Returns the deadline of an operation on a cluster. If a wait times out without a quorum, its error says so. */
export function clusterDeadline(
  takeSnapshot: () => Promise<Snapshot>,
  signal: AbortSignal,
  timeoutMs?: number,
): Deadline {
  return new Deadline(signal, timeoutMs, async () => (await takeSnapshot()).quorumProblems());
}

/** Returns a partition's name as the subject of a sentence. */
export function nameOf({ topic, partition }: PartitionId): string {
  return `Partition ${topic}-${partition}`;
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
