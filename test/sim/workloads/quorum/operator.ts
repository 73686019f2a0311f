import { APIS } from "../../../../src/protocol/apis.ts";
import { type ReplicaKey, replicaKeyString } from "../../../../src/raft/core/voters.ts";
import { ConnectionLostError } from "../../../../src/sim/clients/client.ts";
import { ClusterClient } from "../../../../src/sim/clients/cluster-client.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { CLUSTER_ID, PEER_PORT } from "../../../../src/sim/cluster/plan.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";

const INTERVAL_MS = 500;
const TIMEOUT_MS = 5_000;
/** With this many other voters, a quorum has a majority without the one that has lost files. */
const MIN_SOUND_VOTERS = 2;

/**
 * The operator of the controller quorum. It changes the voters as `kafka-metadata-quorum` does, and
 * applies the documented remedy to a controller that refuses to start. It also decides which faults
 * leave a majority of the voters with their data.
 */
export class Operator {
  readonly #world: ClusterWorld;
  readonly #client: ClusterClient;
  /** The controllers that should not be voters for now. */
  readonly #retired = new Set<ClusterNode>();
  /** The replica of each removal that is in flight or failed. It may yet be applied at any time. */
  readonly #openRemovals: string[] = [];
  /** The controller that has been restarted after losing files, until it is back in sync. */
  #recovering: ClusterNode | null = null;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#client = new ClusterClient(world.clientWorld("operator"), "operator");
  }

  /** Whether every controller is a voter and has its files. */
  get isQuorumComplete(): boolean {
    return !this.#hasLoss() && this.#world.controllers.every((node) => this.#isVoter(node));
  }

  /** Maintains the quorum until `isOver` returns true. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#world.sleep(INTERVAL_MS);
      if (this.#recovering !== null) this.#recover(this.#recovering);
      try {
        await this.#changeOneVoter();
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      }
    }
    this.#client.close();
  }

  /** Keeps a controller out of the voter set for a while, if the quorum can do without it. */
  async retire(node: ClusterNode, forMs: number): Promise<void> {
    this.#retired.add(node);
    await this.#world.sleep(forMs);
    this.#retired.delete(node);
  }

  /** Whether the controller may lose files now: all others have theirs, and are a majority. */
  mayLoseFiles(node: ClusterNode): boolean {
    return !this.#hasLoss() && this.#soundVotersWithout(node) >= MIN_SOUND_VOTERS;
  }

  /** Starts a stopped controller that has lost files, and brings it back into the quorum. */
  restore(node: ClusterNode): void {
    this.#recovering = node;
    this.#world.start(node);
  }

  #recover(node: ClusterNode): void {
    const { result, reference } = this.#world;
    if (node.refusesToStart) {
      result.logEvent(`the operator empties the log directory of node ${node.id}`);
      node.wipe();
    }
    this.#world.start(node);
    if (node.process?.raft?.highWatermark !== reference.endOffset || !this.#isVoter(node)) return;
    result.logEvent(`node ${node.id} is back in sync`);
    this.#world.corruptedNodes.delete(node.id);
    this.#recovering = null;
  }

  async #changeOneVoter(): Promise<void> {
    const { controllers, voters } = this.#world;
    const unwanted = voters.committed.find((voter) => this.#shouldRemove(voter));
    if (unwanted !== undefined) return this.#remove(unwanted);
    const missing = controllers.find(
      (node) => node.isRunning && !this.#isVoter(node) && !this.#retired.has(node),
    );
    if (missing !== undefined && !joinsAutomatically(missing)) await this.add(missing);
  }

  #shouldRemove({ nodeId, directoryId }: ReplicaKey): boolean {
    const node = this.#world.node(nodeId);
    if (node.directoryId !== directoryId)
      return node === this.#recovering && !joinsAutomatically(node);
    const minRemaining = this.#hasLoss() ? MIN_SOUND_VOTERS : 1;
    return this.#retired.has(node) && this.#soundVotersWithout(node) >= minRemaining;
  }

  async #remove(voter: ReplicaKey): Promise<void> {
    const broker = await this.#client.any();
    this.#openRemovals.push(replicaKeyString(voter));
    const { errorCode } = await this.#client.request(broker, APIS.removeRaftVoter, {
      version: 0,
      body: { clusterId: CLUSTER_ID, voterId: voter.nodeId, voterDirectoryId: voter.directoryId },
      timeoutMs: TIMEOUT_MS,
    });
    if (errorCode === 0) this.#openRemovals.pop();
  }

  /** Tries once to make the controller a voter. Throws ConnectionLostError. */
  async add({ id, directoryId, machine }: ClusterNode): Promise<void> {
    if (directoryId === null) return;
    await this.#client.request(await this.#client.any(), APIS.addRaftVoter, {
      version: 1,
      body: {
        clusterId: CLUSTER_ID,
        voterId: id,
        voterDirectoryId: directoryId,
        listeners: [{ name: "CONTROLLER", host: machine, port: PEER_PORT }],
        timeoutMs: TIMEOUT_MS,
        ackWhenCommitted: true,
      },
      timeoutMs: TIMEOUT_MS,
    });
  }

  #hasLoss(): boolean {
    return this.#world.corruptedNodes.size > 0;
  }

  #isVoter({ directoryId }: ClusterNode): boolean {
    return this.#world.voters.committed.some((voter) => voter.directoryId === directoryId);
  }

  /** The number of other voters that have their files and are certain to stay voters. */
  #soundVotersWithout(node: ClusterNode): number {
    return this.#world.voters.committed.filter(
      (voter) =>
        voter.nodeId !== node.id &&
        !this.#world.corruptedNodes.has(voter.nodeId) &&
        !this.#openRemovals.includes(replicaKeyString(voter)),
    ).length;
  }
}

function joinsAutomatically({ config }: ClusterNode): boolean {
  return config["controller.quorum.auto.join.enable"];
}
