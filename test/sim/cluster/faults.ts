import { must } from "../../../src/base/assert.ts";
import { type Random, randomBelow, shuffled } from "../../../src/base/random.ts";
import type { NewFaultRule } from "../../../src/storage/disk/fault-rules.ts";
import type { FirewallRule } from "../../../src/sim/runtime/rpc.ts";
import { waitFor } from "../../../src/sim/cluster/convergence.ts";
import { DISK_FULL, FSYNC_FAILS } from "../../../src/sim/cluster/disk-rules.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";

/** Injects one fault. Resolves when the fault has been undone. */
export type Fault = (schedule: FaultSchedule) => Promise<void>;

/** The faults that apply to any cluster, by the name shown in the event log. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  "kill -9": (schedule) => schedule.reboot(schedule.anyNode(), (node) => node.kill()),
  "kill -9 of the quorum leader": (schedule) =>
    schedule.reboot(schedule.leader(), (node) => node.kill()),
  "container killed": (schedule) =>
    schedule.reboot(schedule.anyNode(), (node) => node.killContainer()),
  "power loss of one node": (schedule) =>
    schedule.reboot(schedule.anyNode(), (node) => node.powerOff()),
  "power loss of a majority": (schedule) => schedule.rebootSeveral(schedule.majority()),
  "power loss of all nodes": (schedule) => schedule.rebootSeveral(schedule.world.nodes),
  "crash at a disk call": (schedule) => schedule.crashAtDiskCall(schedule.anyNode()),
  "clean restart": (schedule) => schedule.restart(schedule.anyNode()),
  "fast reboot": (schedule) => schedule.fastReboot(schedule.anyNode()),
  "one-way partition": (schedule) => schedule.blockOneWay(),
  "ring partition": (schedule) => schedule.partitionIntoRing(),
  partition: (schedule) => schedule.partition(),
  "quorum leader isolated": (schedule) => schedule.isolate(schedule.leader()),
  firewall: (schedule) => schedule.addFirewall(),
  flapping: (schedule) => schedule.flap(),
  "broken connections": (schedule) => schedule.breakConnections(),
  "slow links": (schedule) => schedule.slowDown(),
  pause: (schedule) => schedule.pause(schedule.anyNode(), 100 + schedule.below(8_000)),
  "event loop stalls": (schedule) => schedule.stallLoop(schedule.anyNode()),
  "disk stall": (schedule) =>
    schedule.injectDiskFaults(schedule.anyNode(), schedule.stall(), 500 + schedule.below(8_000)),
  EIO: (schedule) => schedule.breakDisk(schedule.anyNode()),
  ENOSPC: (schedule) =>
    schedule.injectDiskFaults(schedule.anyNode(), DISK_FULL, 500 + schedule.below(4_000)),
  "bit flip": (schedule) => schedule.flipBit(schedule.anyNode()),
  "clock jump": (schedule) => schedule.jumpClock(schedule.anyNode()),
};

export interface FaultOptions {
  /** The faults to choose from, by name. */
  readonly faults: Readonly<Record<string, Fault>>;
  /** The names to draw from, repeated according to their weights. Default: every fault once. */
  readonly mix?: readonly string[];
  /** A fault that is repeated on its own at the start, where no other fault can spoil its setup. */
  readonly opening?: string | undefined;
  /** The min duration of the faults. Default: one minute. */
  readonly faultyMs?: number;
  /** The longest time between two faults. Default: 4 seconds. */
  readonly maxGapMs?: number;
}

/** Faults continue for at least this long, and until the workload has done enough. */
const FAULTY_MS = 60_000;
const MIN_FAULTS = 3;
const OPENING_MS = 12_000;
/** A workload that has not done enough after this long is making no progress. */
const MAX_FAULTY_MS = 240_000;
/** The time without any fault in which a cluster recovers and its clients catch up. */
const CALM_MS = 10_000;

/**
 * Injects randomly chosen, possibly overlapping faults into a cluster, and repairs everything at
 * the end.
 */
export class FaultSchedule {
  readonly world: ClusterWorld;
  readonly counts = new Map<string, number>();
  readonly #options: FaultOptions;
  readonly #random: Random;
  /** Faults that have not been undone yet. */
  readonly #pending = new Set<Promise<void>>();

  constructor(world: ClusterWorld, options: FaultOptions, random: Random) {
    this.world = world;
    this.#options = options;
    this.#random = random;
  }

  get count(): number {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }

  below(bound: number): number {
    return randomBelow(this.#random, bound);
  }

  pick<T>(items: readonly T[]): T {
    return must(items[this.below(items.length)], "the list is not empty");
  }

  shuffled<T>(items: readonly T[]): T[] {
    return shuffled(this.#random, items);
  }

  /**
   * Injects faults at random intervals for `faultyMs`, and then until `isEnough` returns true. Returns
   * false if that does not happen.
   */
  async run(isEnough: () => boolean): Promise<boolean> {
    const { clock } = this.world;
    const { faults, mix = Object.keys(faults), opening } = this.#options;
    const { faultyMs = FAULTY_MS, maxGapMs = 4_000 } = this.#options;
    const beganMs = clock.nowMs;
    while (opening !== undefined && clock.nowMs - beganMs < OPENING_MS) {
      await this.world.sleep(1_000 + this.below(3_000));
      this.#inject(opening);
      await this.#allUndone();
    }
    const isOverdue = (): boolean => clock.nowMs - beganMs >= faultyMs;
    const isDone = (): boolean => isOverdue() && this.count >= MIN_FAULTS && isEnough();
    while (!isDone() && clock.nowMs - beganMs < MAX_FAULTY_MS) {
      await this.world.sleep(300 + this.below(maxGapMs));
      this.#inject(this.pick(mix));
      // Sometimes wait until all faults are undone, so that the cluster can make progress.
      if (this.below(4) === 0) await this.#allUndone();
      if (!isOverdue() || isDone()) continue;
      // A mix may leave no time for progress, or lack a fault that restarts a node that has exited.
      await this.repairAll();
      await waitFor(this.world, isEnough, CALM_MS);
    }
    return isDone();
  }

  /**
   * Waits for the active faults to end, heals the network, repairs the disks and starts every node.
   */
  async repairAll(): Promise<void> {
    await this.#allUndone();
    const { rpc, nodes, result } = this.world;
    rpc.links.healAll();
    for (const node of nodes) {
      node.process?.faults.setRules([]);
      node.process?.gate.open();
      this.world.start(node);
    }
    result.logEvent("all faults are repaired");
  }

  anyNode(): ClusterNode {
    return must(this.world.nodes[this.below(this.world.nodes.length)], "the index selects a node");
  }

  leader(): ClusterNode {
    return this.world.leader ?? this.anyNode();
  }

  majority(): readonly ClusterNode[] {
    const { controllers } = this.world;
    return this.shuffled(controllers).slice(0, Math.floor(controllers.length / 2) + 1);
  }

  async reboot(node: ClusterNode, end: (node: ClusterNode) => void): Promise<void> {
    this.#logTarget(node);
    end(node);
    await this.world.sleep(this.below(12_000));
    this.world.start(node);
  }

  async rebootSeveral(nodes: readonly ClusterNode[]): Promise<void> {
    for (const node of nodes) node.powerOff();
    await Promise.all(
      this.shuffled(nodes).map(async (node) => {
        await this.world.sleep(this.below(5_000));
        this.world.start(node);
      }),
    );
  }

  /** Kills the process at a random disk call, in the middle of whatever it is doing. */
  async crashAtDiskCall(node: ClusterNode): Promise<void> {
    this.#logTarget(node);
    const { process } = node;
    let left = this.below(60);
    process?.faults.setRecorder(() => {
      left -= 1;
      if (left < 0 && node.process === process) node.kill();
    });
    await this.world.sleep(2_000 + this.below(3_000));
    process?.faults.setRecorder(null);
    this.world.start(node);
  }

  async restart(node: ClusterNode): Promise<void> {
    this.#logTarget(node);
    const { process } = node;
    await Promise.race([node.stop(), this.world.sleep(20_000)]);
    if (node.process === process) node.kill();
    await this.world.sleep(this.below(3_000));
    this.world.start(node);
  }

  /** Powers the node off and restarts it before its broker session expires, twice in a row. */
  async fastReboot(node: ClusterNode): Promise<void> {
    this.#logTarget(node);
    for (let round = 0; round < 2; round += 1) {
      node.powerOff();
      this.world.start(node);
      await this.world.sleep(this.below(1_500));
    }
  }

  blockOneWay(): Promise<void> {
    const [from, to] = this.#twoMachines();
    this.world.rpc.links.block(from, to);
    return this.#healLater(() => this.world.rpc.links.heal(from, to));
  }

  /**
   * Lets each node reach only its two neighbors in a ring, so that each sees a different majority.
   */
  partitionIntoRing(): Promise<void> {
    const names = this.shuffled(this.world.nodes).map(({ machine }) => machine);
    const blocked = names.flatMap((from, index) =>
      names.flatMap((to, at) => {
        const distance = (at - index + names.length) % names.length;
        return distance > 1 && distance < names.length - 1 ? [[from, to] as const] : [];
      }),
    );
    // A ring of three is fully connected, so block one link instead.
    const [a = "", b = ""] = names;
    const all = names.length > 3 ? blocked : [[a, b] as const, [b, a] as const];
    for (const [from, to] of all) this.world.rpc.links.block(from, to);
    return this.#healLater(() => {
      for (const [from, to] of all) this.world.rpc.links.heal(from, to);
    });
  }

  partition(): Promise<void> {
    const names = this.shuffled(this.world.nodes).map(({ machine }) => machine);
    const at = 1 + this.below(names.length - 1);
    return this.#partitionInto([names.slice(0, at), names.slice(at)]);
  }

  isolate(node: ClusterNode, forMs?: number): Promise<void> {
    this.#logTarget(node);
    const others = this.world.nodes.filter((other) => other !== node);
    return this.#partitionInto([[node.machine], others.map(({ machine }) => machine)], forMs);
  }

  /** Draws a rule for one node, which is the quorum leader more often than any other. */
  firewallRule(): FirewallRule {
    return {
      machine: (this.below(3) === 0 ? this.leader() : this.anyNode()).machine,
      direction: this.below(4) === 0 ? "outbound" : "inbound",
      action: this.below(2) === 0 ? "reset" : "drop",
    };
  }

  addFirewall(): Promise<void> {
    const rule = { ...this.firewallRule(), sparesEstablished: this.below(4) === 0 };
    this.world.result.logEvent(`  ${JSON.stringify(rule)}`);
    return this.#healLater(this.world.rpc.addFirewallRule(rule), 500 + this.below(20_000));
  }

  async flap(): Promise<void> {
    const [from, to] = this.#twoMachines();
    const { links } = this.world.rpc;
    for (let round = 0; round < 15; round += 1) {
      links.block(from, to);
      links.block(to, from);
      await this.world.sleep(200);
      links.heal(from, to);
      links.heal(to, from);
      await this.world.sleep(200);
    }
  }

  breakConnections(): Promise<void> {
    const [a, b] = this.#twoMachines();
    this.world.rpc.breakConnections(a, b);
    return Promise.resolve();
  }

  slowDown(): Promise<void> {
    const { links } = this.world.rpc;
    const names = this.world.nodes.map(({ machine }) => machine);
    const delayMs = 20 + this.below(600);
    const directions = names.flatMap((from) => names.map((to) => [from, to] as const));
    for (const [from, to] of directions) links.delay(from, to, this.below(delayMs));
    return this.#healLater(() => {
      for (const [from, to] of directions) links.delay(from, to, 0);
    });
  }

  async pause(node: ClusterNode, ms: number): Promise<void> {
    this.#logTarget(node);
    const { process } = node;
    process?.gate.close();
    await this.world.sleep(ms);
    process?.gate.open();
  }

  async stallLoop(node: ClusterNode): Promise<void> {
    for (let round = 0; round < 10; round += 1) {
      await this.pause(node, this.below(700));
      await this.world.sleep(this.below(300));
    }
  }

  stall(): readonly NewFaultRule[] {
    const ms = 200 + this.below(6_000);
    return [{ operations: ["datasync"], times: Infinity, fault: { kind: "delay", ms } }];
  }

  /**
   * Stalls fsyncs and then powers the node off, so that the writes waiting for an fsync are lost.
   */
  async powerOffWithSlowDisk(node: ClusterNode): Promise<void> {
    const { process } = node;
    process?.faults.setRules(this.stall());
    await this.world.sleep(100 + this.below(3_000));
    await this.reboot(node, (slow) => slow.powerOff());
  }

  async injectDiskFaults(
    node: ClusterNode,
    rules: readonly NewFaultRule[],
    ms: number,
  ): Promise<void> {
    this.#logTarget(node);
    const { process } = node;
    process?.faults.setRules(rules);
    await this.world.sleep(ms);
    process?.faults.setRules([]);
  }

  /**
   * Fails every fsync for a while, then restarts the node on a working disk. The restart is needed
   * because a failed fsync is never retried (rule `fsync-failure-is-final`).
   */
  async breakDisk(
    node: ClusterNode,
    end: (node: ClusterNode) => void = (broken) => broken.kill(),
  ): Promise<void> {
    await this.injectDiskFaults(node, FSYNC_FAILS, 1_000 + this.below(3_000));
    end(node);
    await this.world.sleep(this.below(1_000));
    this.world.start(node);
  }

  /**
   * Flips one bit in one read of a log segment. The node must detect it by the checksum, and either
   * read again or exit.
   */
  async flipBit(node: ClusterNode): Promise<void> {
    // Skip a node that is opening its metadata log: it would find corruption and refuse to start.
    if (node.process?.raft === null) return;
    const fault = { kind: "flipBit", position: null, bit: this.below(8) } as const;
    const rule = { operations: ["read"], path: "*.log", times: 1, fault } as const;
    await this.injectDiskFaults(node, [rule], 5_000);
    this.world.start(node);
  }

  jumpClock(node: ClusterNode): Promise<void> {
    const jumps = [3_600_000, -3_600_000, 86_400_000, 500, -500, 0];
    const offsetMs = must(jumps[this.below(jumps.length)], "the index selects a clock jump");
    this.world.setWallOffset(node, offsetMs);
    return Promise.resolve();
  }

  #inject(name: string): void {
    this.world.result.logEvent(name);
    this.world.trace.add("fault", name);
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    const undone = must(this.#options.faults[name], "the fault name is known")(this);
    this.#pending.add(undone);
    void undone.then(() => this.#pending.delete(undone));
  }

  #partitionInto(groups: readonly (readonly string[])[], forMs?: number): Promise<void> {
    const { links } = this.world.rpc;
    links.partition(groups);
    return this.#healLater(() => {
      for (const [index, group] of groups.entries()) {
        for (const other of groups.flatMap((names, at) => (at === index ? [] : names))) {
          for (const name of group) links.heal(name, other);
        }
      }
    }, forMs);
  }

  async #healLater(repairAll: () => void, afterMs = 500 + this.below(10_000)): Promise<void> {
    await this.world.sleep(afterMs);
    repairAll();
  }

  async #allUndone(): Promise<void> {
    await Promise.all(this.#pending);
  }

  #twoMachines(): readonly [string, string] {
    const [a, b] = this.shuffled(this.world.nodes);
    return [
      must(a, "the cluster has at least two nodes").machine,
      must(b, "the cluster has at least two nodes").machine,
    ];
  }

  #logTarget(node: ClusterNode): void {
    this.world.result.logEvent(`  node ${node.id}`);
  }
}
