// What a call of the kit must do, from the earlier calls alone. The rules come from docs/testing/clusters.md,
// docs/testing/faults.md and docs/broker/durability.md. The model never looks at the cluster or at a clock, so where a
// race decides, such as that between a session timeout and the next call, it allows each result.
import type { ClusterProfile, NodeRole } from "../../../src/index.ts";

/** A reason for which a call may reject. */
export interface Obstacle {
  /** The pattern that the error's message must match. */
  readonly reason: RegExp;
  /** False if the call may also resolve, with a result that is then checked as usual. */
  readonly isCertain: boolean;
  /** Whether the call must reject by itself. Otherwise it may wait until its timeout for a concurrent call to help. */
  readonly isPrompt: boolean;
}

const QUORUM_WIPED: Obstacle = { reason: /wiped/, isCertain: true, isPrompt: true };
const UNKNOWN_TOPIC: Obstacle = { reason: /Unknown topic/, isCertain: true, isPrompt: true };
const BELOW_MIN_ISR: Obstacle = {
  reason: /min\.insync\.replicas/,
  isCertain: false,
  isPrompt: true,
};
const QUORUM_LOST: Obstacle = { reason: /quorum is lost/, isCertain: true, isPrompt: true };
const NO_REPLICA: Obstacle = {
  reason: /Start, resume or reconnect/,
  isCertain: true,
  isPrompt: true,
};
const BLOCKED: Obstacle = { reason: /is blocked/, isCertain: true, isPrompt: false };
const NODE_DOWN: Obstacle = {
  reason: /was killed|is (stopped|paused|powered off)/,
  isCertain: true,
  isPrompt: false,
};
/** The model cannot tell whether the call can succeed, such as whether the last ISR member is among those that run. */
const UNDECIDED: Obstacle = { reason: /./, isCertain: false, isPrompt: false };

export interface ModelNode {
  readonly id: number;
  readonly roles: readonly NodeRole[];
  state: "running" | "paused" | "down";
  isIsolated: boolean;
  /** Whether the broker has had no fault since the cluster was last healthy. It is then in every ISR. */
  isInSync: boolean;
  /** The data that the node has lost since the cluster was last healthy. */
  loss: "nothing" | "page cache" | "disk";
  /** False from the wipe of a controller until it is known to be a voter again. */
  isVoter: boolean;
}

/** A topic of one partition, which has a replica on every broker. */
export interface ModelTopic {
  readonly name: string;
  readonly minIsr: number;
  readonly writes: Write[];
  /** Whether its metadata was wiped. */
  isGone: boolean;
}

export interface Write {
  readonly value: string;
  readonly isAcknowledged: boolean;
  /** Whether a read must, may or must not return the value. */
  fate: "stored" | "unknown" | "lost";
  /** The leader that has acknowledged it with acks=1, until a read shows that it is committed. */
  onlyOn: ModelNode | null;
}

export class Model {
  readonly nodes: readonly ModelNode[];
  readonly brokers: readonly ModelNode[];
  readonly controllers: readonly ModelNode[];
  readonly topics: ModelTopic[] = [];
  readonly #profile: ClusterProfile;

  constructor(layout: readonly (readonly NodeRole[])[], profile: ClusterProfile) {
    this.#profile = profile;
    this.nodes = layout.map((roles, index) => ({
      id: index + 1,
      roles,
      state: "running",
      isIsolated: false,
      isInSync: true,
      loss: "nothing",
      isVoter: roles.includes("controller"),
    }));
    this.brokers = this.nodes.filter(({ roles }) => roles.includes("broker"));
    this.controllers = this.nodes.filter(({ roles }) => roles.includes("controller"));
  }

  get writes(): readonly Write[] {
    return this.topics.flatMap(({ writes }) => writes);
  }

  /** The running brokers that reach an active controller. */
  get connectedBrokers(): readonly ModelNode[] {
    if (this.obstacleToQuorum() !== null) return [];
    return this.brokers.filter((node) => node.state === "running" && !this.#isCutOff(node));
  }

  /** Whether no majority of the controllers has its data. No call can repair that. */
  get isQuorumWiped(): boolean {
    return !this.#isMajority(({ isVoter }) => isVoter);
  }

  // What the calls change.

  onDown(node: ModelNode): void {
    node.state = "down";
    this.#onFault([node]);
  }

  onPowerOff(node: ModelNode): void {
    // The durable profile fsyncs before each acknowledgement.
    if (this.#profile === "kafka" && node.loss === "nothing") node.loss = "page cache";
    this.onDown(node);
  }

  onWipe(node: ModelNode): void {
    node.loss = "disk";
    node.isVoter = false;
    this.onDown(node);
    if (this.nodes.length > 1) return;
    // A single node starts a new cluster.
    for (const topic of this.topics) topic.isGone = true;
    for (const write of this.writes) write.fate = "lost";
    node.loss = "nothing";
    node.isVoter = true;
  }

  onPause(node: ModelNode): void {
    node.state = "paused";
    this.#onFault(this.#withDependents(node));
  }

  onIsolate(node: ModelNode): void {
    node.isIsolated = true;
    this.#onFault(this.#withDependents(node));
  }

  /** A start has resolved. For a controller, it has waited until the node is a voter. */
  onServing(node: ModelNode): void {
    if (!this.isQuorumWiped) node.isVoter = this.controllers.includes(node);
  }

  onHealthy(): void {
    for (const node of this.nodes) {
      node.isInSync = true;
      node.loss = "nothing";
      this.onServing(node);
    }
  }

  /** `leader` is given for a write with acks=1. */
  onWrite(topic: ModelTopic, value: string, isAcknowledged: boolean, leader?: ModelNode): void {
    // A leader that has had a fault may be replaced at any moment.
    const isSafe = leader === undefined || leader.isInSync || this.brokers.length === 1;
    const fate = isAcknowledged && isSafe ? "stored" : "unknown";
    topic.writes.push({ value, isAcknowledged, fate, onlyOn: leader ?? null });
  }

  /** The values of a read are committed. A value that it has left out must never appear, or the read was short. */
  onRead(topic: ModelTopic, values: readonly (string | null)[]): void {
    for (const write of topic.writes) {
      write.onlyOn = null;
      if (values.includes(write.value)) write.fate = "stored";
      else if (write.isAcknowledged) write.fate = "lost";
    }
  }

  // What stands in the way of each call. Null means that it must resolve.

  /** For all that needs an active controller. */
  obstacleToQuorum(): Obstacle | null {
    if (this.isQuorumWiped) return QUORUM_WIPED;
    const canVote = (node: ModelNode) => node.state === "running" && !this.#isCutOff(node);
    if (this.#isMajority((node) => canVote(node) && node.isVoter)) return null;
    // A wiped controller may have become a voter again meanwhile.
    if (this.#isMajority(canVote)) return UNDECIDED;
    // Controllers that run notice a network partition only after their fetch timeout.
    return { ...QUORUM_LOST, isCertain: !this.#isMajority(({ state }) => state === "running") };
  }

  obstacleToController(): Obstacle | null {
    const obstacle = this.obstacleToQuorum();
    // After a wipe, the only controller starts a quorum of its own, which the brokers do not join.
    return this.isQuorumWiped && this.controllers.length === 1 ? possibly(obstacle) : obstacle;
  }

  obstacleToStart(node: ModelNode): Obstacle | null {
    return this.obstacleToController() ?? (this.#isCutOff(node) ? BLOCKED : null);
  }

  obstacleToHealth(): Obstacle | null {
    if (this.isQuorumWiped) return QUORUM_WIPED;
    if (this.nodes.some(({ state }) => state !== "running")) return NODE_DOWN;
    if (this.nodes.some(({ isIsolated }) => isIsolated)) return BLOCKED;
    return this.obstacleToQuorum() ?? this.obstacleToLeader();
  }

  obstacleToCreation(): Obstacle | null {
    return this.obstacleToQuorum() ?? this.obstacleToLeader();
  }

  /** For `leaderOf` and, without a topic, for `coordinatorOf`. */
  obstacleToLeader(topic?: ModelTopic): Obstacle | null {
    if (this.brokers.every(({ state }) => state !== "running")) {
      return this.isQuorumWiped ? QUORUM_WIPED : NO_REPLICA;
    }
    if (topic?.isGone === true) return UNKNOWN_TOPIC;
    // A leader does not need the quorum, but its replacement does.
    const obstacle = this.obstacleToQuorum();
    if (obstacle !== null) return possibly(obstacle);
    const { connectedBrokers } = this;
    if (connectedBrokers.length === 0) return possibly(NO_REPLICA);
    if (connectedBrokers.some(({ isInSync }) => isInSync)) return null;
    // If the last ISR member has lost its disk, the partition stays offline until an election is forced.
    const isComplete = this.brokers.every(({ loss }) => loss !== "disk");
    return isComplete && connectedBrokers.length === this.brokers.length ? null : UNDECIDED;
  }

  /** For `readTopic`, and for a write with acks=all. The high watermark does not advance below min ISR. */
  obstacleToCommit(topic: ModelTopic): Obstacle | null {
    const isBelowMinIsr = this.connectedBrokers.length < topic.minIsr;
    return this.obstacleToLeader(topic) ?? (isBelowMinIsr ? BELOW_MIN_ISR : null);
  }

  #onFault(nodes: readonly ModelNode[]): void {
    for (const node of nodes) node.isInSync = false;
    // An in-sync replica has every committed record. Without one, a replica that has lost data may be elected.
    const mayLoseCommitted =
      this.brokers.every(({ isInSync }) => !isInSync) &&
      this.brokers.some(({ loss }) => loss !== "nothing");
    for (const write of this.writes.filter(({ fate }) => fate === "stored")) {
      const mayBeTruncated = this.brokers.length > 1 && write.onlyOn?.isInSync === false;
      if (mayLoseCommitted || mayBeTruncated) write.fate = "unknown";
    }
  }

  /** The sessions of all brokers can expire while the only controller misses their heartbeats. */
  #withDependents(node: ModelNode): readonly ModelNode[] {
    return this.controllers.every((each) => each === node) ? this.nodes : [node];
  }

  /** Whether a network partition separates the node from the place where a quorum can be. */
  #isCutOff(node: ModelNode): boolean {
    const others = this.controllers.filter((each) => each !== node);
    if (others.length === 0) return false;
    return node.isIsolated || others.every(({ isIsolated }) => isIsolated);
  }

  #isMajority(counts: (controller: ModelNode) => boolean): boolean {
    return this.controllers.filter(counts).length > this.controllers.length / 2;
  }
}

/** Returns the obstacle for a call that it does not always stop. */
export function possibly(obstacle: Obstacle | null): Obstacle | null {
  return obstacle && { ...obstacle, isCertain: false };
}
