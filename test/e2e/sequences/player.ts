import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Cluster,
  ClusterError,
  type ClusterNode,
  type WaitOptions,
} from "../../../src/index.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { send, sendTo } from "./clients.ts";
import { type Model, type ModelNode, type ModelTopic, type Obstacle, possibly } from "./model.ts";
import { codeOf, type Script } from "./script.ts";

/** The timeout of a call that may wait in vain. Every other call has the kit's default. */
const SHORT_WAIT: WaitOptions = { timeoutMs: 1_000 };

/** Makes each call on a cluster, compares its outcome with the model, and updates the model. */
export class Player {
  readonly model: Model;
  readonly #script: Script;
  readonly #cluster: Cluster;
  /** The cluster, with its calls added to the script. */
  readonly #kit: Cluster;
  #nameCount = 0;

  constructor(cluster: Cluster, model: Model, script: Script) {
    this.model = model;
    this.#script = script;
    this.#cluster = cluster;
    this.#kit = script.recording("cluster", cluster);
  }

  async end(node: ModelNode, how: "kill" | "stop"): Promise<void> {
    await this.#node(node)[how]();
    this.model.onDown(node);
  }

  async powerOff(node: ModelNode): Promise<void> {
    await this.#node(node).powerOff();
    this.model.onPowerOff(node);
  }

  async wipeDisk(node: ModelNode): Promise<void> {
    await this.#node(node).wipeDisk();
    this.model.onWipe(node);
  }

  async pause(node: ModelNode): Promise<void> {
    await this.#node(node).pause();
    this.model.onPause(node);
  }

  async resume(node: ModelNode): Promise<void> {
    await this.#node(node).resume();
    node.state = "running";
  }

  async isolate(node: ModelNode): Promise<void> {
    await this.#kit.isolate(node.id);
    this.model.onIsolate(node);
  }

  async heal(): Promise<void> {
    await this.#kit.heal();
    for (const node of this.model.nodes) node.isIsolated = false;
  }

  /** Lets the faults that are in force last. */
  hold(durationMs: number): Promise<void> {
    return this.#script.add(`await sleep(${durationMs})`, () => sleep(durationMs));
  }

  async start(node: ModelNode, how: "start" | "restart"): Promise<void> {
    if (how === "restart") this.model.onDown(node);
    node.state = "running";
    await attempt(this.model.obstacleToStart(node), async (wait) => {
      await this.#node(node)[how](wait);
      this.#checkRunning(this.#cluster.node(node.id));
      this.model.onServing(node);
    });
  }

  /** Starts all nodes that are down. No node may be paused or isolated. */
  async startAll(): Promise<void> {
    for (const node of this.model.nodes) node.state = "running";
    await attempt(possibly(this.model.obstacleToQuorum()), (wait) => this.#kit.start(wait));
  }

  async createTopic(replicas: readonly ModelNode[], minIsr: number): Promise<void> {
    const name = this.#newName("topic");
    const options = {
      replicas: replicas.map(({ id }) => id),
      config: { "min.insync.replicas": minIsr },
    };
    await attempt(this.model.obstacleToCreation(), async (wait) => {
      await this.#kit.createTopic(name, { ...options, ...wait });
      this.model.topics.push({ name, minIsr, writes: [], isGone: false });
    });
  }

  /** Writes with a stock client. The model must have no obstacle to a commit. */
  async send(topic: ModelTopic): Promise<void> {
    const value = this.#newName("value");
    const { id } = this.model.connectedBrokers[0]!;
    const code = `await send(cluster.node(${id}), ${codeOf(topic.name, value)})`;
    await this.#script.add(code, () => send(this.#cluster.node(id), topic.name, value));
    this.model.onWrite(topic, value, true);
  }

  async leaderOf(topic: ModelTopic): Promise<ModelNode | undefined> {
    return attempt(this.model.obstacleToLeader(topic), async (wait) =>
      this.#checkRunning(await this.#kit.leaderOf(topic.name, 0, wait), this.model.brokers),
    );
  }

  /** Writes with acks=1 to the node that `leaderOf` names. */
  async sendToLeader(topic: ModelTopic): Promise<void> {
    const leader = await this.leaderOf(topic);
    if (leader === undefined) return;
    const value = this.#newName("value");
    // The lease of a leader that reaches no controller can end at any moment.
    const mayReject = !this.model.connectedBrokers.includes(leader);
    const args = [topic.name, value, mayReject ? SHORT_WAIT : {}] as const;
    const code = `await sendTo(cluster.node(${leader.id}), ${codeOf(...args)})`;
    try {
      await this.#script.add(code, () => sendTo(this.#cluster.node(leader.id), ...args));
      this.model.onWrite(topic, value, true, leader);
    } catch (error) {
      if (!mayReject || !(error instanceof KafkaError)) throw error;
      assert.match(error.errorName, /NOT_LEADER_OR_FOLLOWER|REQUEST_TIMED_OUT/);
      this.model.onWrite(topic, value, false, leader);
    }
  }

  async controller(): Promise<void> {
    await attempt(this.model.obstacleToController(), async (wait) =>
      this.#checkRunning(await this.#kit.controller(wait), this.model.controllers),
    );
  }

  async coordinatorOf(group: string): Promise<void> {
    await attempt(this.model.obstacleToLeader(), async (wait) =>
      this.#checkRunning(await this.#kit.coordinatorOf({ group, ...wait }), this.model.brokers),
    );
  }

  /** Waits for the ISR to have as many members as there are connected brokers, of which there must be one. */
  async waitForIsr(topic: ModelTopic): Promise<void> {
    const size = this.model.connectedBrokers.length;
    await attempt(this.model.obstacleToLeader(topic), async (wait) => {
      const { isr } = await this.#kit.waitForIsr(topic.name, 0, { size, ...wait });
      assert.equal(isr.length, size);
    });
  }

  async waitUntilHealthy(): Promise<void> {
    await attempt(this.model.obstacleToHealth(), async (wait) => {
      await this.#kit.waitUntilHealthy(wait);
      for (const node of this.#cluster.nodes) this.#checkRunning(node);
      this.model.onHealthy();
    });
  }

  async readTopic(topic: ModelTopic): Promise<void> {
    await attempt(this.model.obstacleToCommit(topic), async (wait) => {
      const records = await this.#kit.readTopic(topic.name, wait);
      // A retry of kafkajs may have stored a value twice.
      const values = [...new Set(records.map(({ value }) => value))];
      const expected = topic.writes
        .filter(
          ({ fate, value }) => fate === "stored" || (fate === "unknown" && values.includes(value)),
        )
        .map(({ value }) => value);
      assert.deepEqual(
        values,
        expected,
        `readTopic returned [${values.join()}], not [${expected.join()}]`,
      );
      this.model.onRead(topic, values);
    });
  }

  /** An audit never rejects. It reports no false loss, and hides a true one only behind a doubt. */
  async audit(): Promise<void> {
    const { topics, writes } = this.model;
    const canRead =
      this.model.obstacleToLeader() === null &&
      topics.every((topic) => topic.isGone || this.model.obstacleToCommit(topic) === null);
    const { verdict, findings, doubts } = await this.#kit.audit({
      ...(!canRead && SHORT_WAIT),
      // Each send has one record, and the model knows its fate.
      allow: ["acks-below-all", "kafkajs-skips-partition"],
    });

    const fates = writes.filter(({ isAcknowledged }) => isAcknowledged).map(({ fate }) => fate);
    const isLoss = fates.includes("lost");
    const mayBeLoss = isLoss || fates.includes("unknown");
    // An audit is inconclusive if it has checked no record, or if a write has failed.
    const mayDoubt = !canRead || (!isLoss && (fates.length === 0 || fates.length < writes.length));
    const isAllowed = { passed: !isLoss, failed: mayBeLoss, inconclusive: mayDoubt }[verdict];
    const reasons = [
      ...findings.map(({ message }) => message),
      ...doubts.map(({ reason }) => reason),
    ];
    assert.ok(
      isAllowed,
      `The verdict is ${verdict} for writes that are [${fates.join()}]. ${reasons.join(" ")}`,
    );
  }

  #node({ id }: ModelNode): ClusterNode {
    return this.#script.recording(`cluster.node(${id})`, this.#cluster.node(id));
  }

  /** Checks that a node that a call has named is one of `candidates` and runs. Returns it as the model has it. */
  #checkRunning({ id, state }: ClusterNode, candidates = this.model.nodes): ModelNode {
    const node = candidates.find((each) => each.id === id);
    assert.ok(node !== undefined, `Node ${id} does not have the role for this`);
    assert.ok(node.state === "running" && state === "running", `Node ${id} is ${state}`);
    return node;
  }

  #newName(prefix: string): string {
    return `${prefix}-${(this.#nameCount += 1)}`;
  }
}

/** Makes a call, and checks that it resolves or rejects as the obstacle allows. Returns undefined if it has rejected. */
async function attempt<T>(
  obstacle: Obstacle | null,
  call: (wait: WaitOptions) => Promise<T>,
): Promise<T | undefined> {
  if (obstacle === null) return call({});
  const { reason, isCertain, isPrompt } = obstacle;
  let result: T;
  try {
    result = await call(isPrompt ? {} : SHORT_WAIT);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code === "INTERNAL") throw error;
    assert.match(error.message, reason, `The error must give the reason ${reason}`);
    assert.ok(!isPrompt || error.code !== "TIMEOUT", "The call must reject before its timeout");
    return undefined;
  }
  assert.ok(!isCertain, `The call must reject with the reason ${reason}`);
  return result;
}
