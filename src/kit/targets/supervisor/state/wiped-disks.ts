import type { SupervisedNode } from "../../nodes/node.ts";
import { isLive, majorityOf } from "./quorum.ts";

type Node = Pick<SupervisedNode, "id" | "state" | "isController">;

/** The effect of wiped disks on the cluster's metadata log. */
export interface MetadataLoss {
  /** The controllers without a vote. Only a majority of the voters can admit them again. */
  readonly formerVoterIds: readonly number[];
  /** The brokers with the metadata of a quorum whose disks have all been wiped. They never join its successor. */
  readonly strandedBrokerIds: readonly number[];
}

export const NO_METADATA_LOSS: MetadataLoss = { formerVoterIds: [], strandedBrokerIds: [] };

/**
 * Tracks which nodes have lost the metadata log. The nodes cannot report that, because an empty disk looks like a first
 * start. In doubt a node counts as having the log, so that no call is rejected that could still succeed.
 */
export class WipedDisks {
  /** Whether the internal topics were wiped with all others, and have not been created again. */
  lacksInternalTopics = false;
  readonly #nodes: readonly Node[];
  readonly #votesWithEmptyDisk: boolean;
  /** The nodes that have been wiped, and have had no chance to get the log since. */
  readonly #empty = new Set<Node>();
  readonly #stranded = new Set<Node>();
  /** When the quorum lost its last disk, as long as a broker still has that quorum's topics. */
  #quorumLostMs: number | null = null;

  /** In the static quorum of Apache Kafka, a controller `votesWithEmptyDisk`. */
  constructor(nodes: readonly Node[], { votesWithEmptyDisk }: { votesWithEmptyDisk: boolean }) {
    this.#nodes = nodes;
    this.#votesWithEmptyDisk = votesWithEmptyDisk;
  }

  get loss(): MetadataLoss {
    const controllers = this.#controllers();
    return {
      formerVoterIds: controllers.filter((node) => !this.#hasVote(node)).map(({ id }) => id),
      strandedBrokerIds: [...this.#stranded].map(({ id }) => id),
    };
  }

  /** Notes a wipe. If it has removed the last copy of a quorum's topics, returns the time at which that quorum ended. */
  onWipe(node: Node, nowMs: number): number | null {
    const hadLog = this.#hasLog();
    this.#empty.add(node);
    this.#stranded.delete(node);
    if (hadLog && !this.#hasLog()) {
      this.#quorumLostMs = nowMs;
      for (const each of this.#nodes) if (!this.#empty.has(each)) this.#stranded.add(each);
    }
    if (this.#stranded.size > 0) return null;
    const quorumLostMs = this.#quorumLostMs;
    this.#quorumLostMs = null;
    if (quorumLostMs !== null) this.lacksInternalTopics = true;
    return quorumLostMs;
  }

  /** Notes that the state of a node has changed. While there can be an active controller, each live node gets the log. */
  onChange(): void {
    const controllers = this.#controllers();
    const isFounding = !this.#hasLog() && !this.#votesWithEmptyDisk;
    const needed = isFounding ? controllers.length : majorityOf(controllers);
    if (controllers.filter((node) => isLive(node) && this.#hasVote(node)).length < needed) return;
    for (const node of this.#nodes.filter(isLive)) this.#empty.delete(node);
  }

  /** Controllers that are all empty found a new quorum. */
  #hasVote(controller: Node): boolean {
    return this.#votesWithEmptyDisk || !this.#empty.has(controller) || !this.#hasLog();
  }

  #hasLog(): boolean {
    return this.#controllers().some((node) => !this.#empty.has(node));
  }

  #controllers(): readonly Node[] {
    return this.#nodes.filter(({ isController }) => isController);
  }
}
