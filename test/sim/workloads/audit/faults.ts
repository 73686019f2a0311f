import { type Random, randomBelow } from "../../../../src/base/random.ts";
import type { RequestRule } from "../../../../src/intercept/faults/rules.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import {
  partitionsOf,
  pick,
  type TopicPartition,
} from "../../../../src/sim/clients/cluster-client.ts";
import { RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import { waitFor } from "../../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { ConsumingApplication } from "./consumer.ts";
import {
  type AuditPlan,
  LAG_MAX_MS,
  ORDERS,
  PAYMENTS,
  REQUEST_TIMEOUT_MS,
  SESSION_TIMEOUT_MS,
} from "./plan.ts";
import type { SimSupervisor } from "./supervisor.ts";

export interface AuditFaultsDependencies {
  readonly world: ClusterWorld;
  readonly supervisor: SimSupervisor;
  readonly random: Random;
  readonly consumers: readonly ConsumingApplication[];
}

type Exit = "kill" | "power-off" | "stop";

/** Long enough for the controller to fence a silent broker. */
const FAILOVER_MS = SESSION_TIMEOUT_MS + 700;
const FAULTY_APIS = ["Produce", "Produce", "Produce", "Produce", "Fetch", "OffsetCommit", "EndTxn"];

/** Injects the faults that a test cluster offers, and enters them in the supervisor's history. */
export class AuditFaults {
  readonly #world: ClusterWorld;
  readonly #supervisor: SimSupervisor;
  readonly #random: Random;
  readonly #consumers: readonly ConsumingApplication[];
  readonly #plan: AuditPlan;
  readonly #admin: TopicAdmin;
  /** The restarts of the nodes that a request fault has ended. */
  readonly #restarts: Promise<void>[] = [];

  constructor({ world, supervisor, random, consumers }: AuditFaultsDependencies, plan: AuditPlan) {
    this.#world = world;
    this.#supervisor = supervisor;
    this.#random = random;
    this.#consumers = consumers;
    this.#plan = plan;
    this.#admin = new TopicAdmin(world, "admin");
    supervisor.onCrash = (node, kind) => this.#restarts.push(this.#restart([node], kind));
  }

  /** Injects faults until `endMs`, and resolves when all have ended. */
  async run(endMs: number): Promise<void> {
    const repeat = async (maxGapMs: number, inject: () => Promise<void> | void): Promise<void> => {
      while (this.#world.clock.nowMs < endMs) {
        await inject();
        await this.#sleepUpTo(maxGapMs);
      }
    };
    let id = 0;
    await Promise.all([
      repeat(1_500, () => this.#injectClusterFault()),
      repeat(1_000, () => this.#addRequestFault((id += 1))),
      ...(this.#plan.deletesRecords ? [repeat(4_000, () => this.#deleteRecords())] : []),
      repeat(3_000, () => this.#crashConsumer()),
    ]);
    this.#supervisor.clearRequestFaults();
    for (const restart of this.#restarts) await restart;
  }

  async #injectClusterFault(): Promise<void> {
    const world = this.#world;
    const partition = pick(this.#random, world.partitions);
    const leader = world.partitionLeader(partition);
    if (leader === null) return;
    await pick(this.#random, [
      () => this.#restart([leader], pick(this.#random, ["kill", "power-off", "stop"])),
      () => this.#restart(world.brokers, "power-off"),
      () => this.#pause(leader),
      () => this.#isolate(leader),
      () => this.#loseTail(leader, 100 + randomBelow(this.#random, 400)),
      () => this.#loseTail(leader, 2 * LAG_MAX_MS + randomBelow(this.#random, 500)),
      () => this.#moveLeader(partition),
    ])();
  }

  async #restart(nodes: readonly ClusterNode[], kind: Exit, downMs?: number): Promise<void> {
    const running = nodes.filter(({ process }) => process?.isStarted && !process.isStopping);
    const restarts = running.map(async (node) => {
      const fault = this.#supervisor.begin(kind, [node]);
      if (kind === "stop") await node.stop();
      else if (kind === "kill") node.kill();
      else node.powerOff();
      await this.#world.sleep(downMs ?? randomBelow(this.#random, 1_500));
      this.#world.start(node);
      await waitFor(this.#world, () => node.process?.isStarted === true, 4 * FAILOVER_MS);
      this.#supervisor.end(fault);
    });
    await Promise.all(restarts);
  }

  async #pause(node: ClusterNode): Promise<void> {
    if (node.process?.isStarted !== true) return;
    const { gate } = node.process;
    const fault = this.#supervisor.begin("pause", [node]);
    gate.close();
    await this.#sleepUpTo(FAILOVER_MS + REQUEST_TIMEOUT_MS);
    this.#supervisor.end(fault);
    gate.open();
  }

  async #isolate(node: ClusterNode): Promise<void> {
    const fault = this.#supervisor.begin("isolate", [node]);
    this.#world.isolate(node);
    await this.#world.sleep(FAILOVER_MS);
    this.#world.rpc.links.healAll();
    this.#supervisor.end(fault);
  }

  /** Kills a leader that has replicated nothing for `aloneMs`, which may have shrunk its ISRs. */
  async #loseTail(leader: ClusterNode, aloneMs: number): Promise<void> {
    const { brokers, rpc } = this.#world;
    const followers = brokers.filter((node) => node !== leader).map(({ machine }) => machine);
    const fault = this.#supervisor.begin("partition-network", brokers, `leader ${leader.id}`);
    rpc.links.partition([[leader.machine], followers]);
    await this.#world.sleep(aloneMs);
    await this.#restart([leader], "power-off", FAILOVER_MS);
    rpc.links.healAll();
    this.#supervisor.end(fault);
  }

  async #moveLeader(partition: TopicPartition): Promise<void> {
    const node = pick(this.#random, this.#world.brokers);
    const fault = this.#supervisor.begin("move-leader", [node], partition.key);
    await this.#admin.makeLeader(partition, node.id);
    this.#supervisor.end(fault);
  }

  #addRequestFault(id: number): void {
    const random = this.#random;
    const api = pick(random, FAULTY_APIS);
    const isToLeader = api === "Produce" || api === "Fetch";
    const error = isToLeader ? "NOT_LEADER_OR_FOLLOWER" : "NOT_COORDINATOR";
    const delayMs = randomBelow(random, 2 * REQUEST_TIMEOUT_MS);
    const clientId = pick(random, this.#plan.producers).name;
    const rules: RequestRule[] = [
      { id, api, action: "error", error },
      { id, api, action: "error-after-effect", error },
      { id, api, action: "drop-request" },
      { id, api, action: "drop-response" },
      { id, api, action: "blackhole" },
      { id, api, action: "delay-request", delayMs },
      { id, api, action: "delay-response", delayMs },
      { id, api: "Produce", clientId, action: "error", error: "NOT_ENOUGH_REPLICAS" },
    ];
    // No producer retries this error, so even a safe one abandons the batch.
    if (!this.#plan.isSafe)
      rules.push({ id, api: "Produce", clientId, action: "error", error: "INVALID_RECORD" });
    if (randomBelow(random, 25) === 0)
      this.#supervisor.addRequestFault({ id, api, action: pick(random, ["kill", "power-off"]) }, 1);
    else this.#supervisor.addRequestFault(pick(random, rules), pick(random, [1, 1, 2, 4]));
  }

  /** Tries once to delete the committed records of a partition. */
  async #deleteRecords(): Promise<void> {
    const client = new RetryingClient(this.#world.clientWorld("cleaner"), "cleaner");
    const partition = pick(this.#random, partitionsOf([ORDERS, PAYMENTS]));
    const { topic: name, partitionIndex } = partition;
    await client.attempt({
      to: { kind: "leader", partition },
      api: APIS.deleteRecords,
      version: 2,
      body: { topics: [{ name, partitions: [{ partitionIndex, offset: -1 }] }], timeoutMs: 400 },
      errorOf: ({ topics }) => topics[0]?.partitions[0]?.errorCode,
      expectedErrors: [],
    });
    await client.close();
  }

  #crashConsumer(): void {
    const consumer = pick(this.#random, this.#consumers);
    const fault = this.#supervisor.begin("application-crash", [], consumer.options.name);
    this.#supervisor.end(fault);
    consumer.crash();
  }

  #sleepUpTo(maxMs: number): Promise<void> {
    return this.#world.sleep(randomBelow(this.#random, maxMs));
  }
}
