import type { Rpc } from "../../../../src/base/rpc.ts";
import { CONTROLLER_APIS } from "../../../../src/protocol/apis.ts";
import { codecFor } from "../../../../src/protocol/codec/codec.ts";
import type { Replica } from "../../../../src/replica/hosted-topic.ts";
import type { FollowerPartition } from "../../../../src/replica/partition/follower-partition.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import { truncationOffset } from "../../../../src/replica/partition/reconcile.ts";
import { findPartition } from "../../../../src/server/metadata/image-queries.ts";
import { type MetadataImage, NO_LEADER } from "../../../../src/server/metadata/image.ts";
import { tapControlRequests } from "../../cluster/control-tap.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";

/** A leader's AlterPartition request that adds a replica to the ISR. */
export interface IsrExpansion {
  readonly topicPartition: PartitionRef;
  readonly leader: ClusterNode;
  readonly joiner: ClusterNode;
}

/** Observes and checks the steps of ISR changes and leader changes. */
export class TransitionChecks {
  readonly #world: ClusterWorld;
  /** When a broker lost a leadership that it has not regained, by "topic id/partition/broker id". */
  readonly #deposedMs = new Map<string, number>();
  /** The most recently proposed ISR expansion in one of the plan's topics. */
  lastExpansion: IsrExpansion | null = null;

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  /** Starts observing a replica that has just become a leader or a follower. */
  watch(node: ClusterNode, replica: Replica): void {
    if (replica instanceof LeaderPartition) this.#watchProposals(node, replica);
    else this.#watchDivergence(node, replica);
  }

  onApplied(before: MetadataImage, after: MetadataImage): void {
    for (const { topicId, partitions } of after.topicsById.values()) {
      for (const { partitionIndex, leader } of partitions) {
        const old = findPartition(before, { topicId, partitionIndex })?.leader ?? NO_LEADER;
        if (old === leader) continue;
        this.#deposedMs.set(`${topicId}/${partitionIndex}/${old}`, this.#world.clock.nowMs);
        this.#deposedMs.delete(`${topicId}/${partitionIndex}/${leader}`);
      }
    }
  }

  /** How long ago the committed metadata took the partition from this broker. 0 if it did not. */
  deposedForMs(brokerId: number, { topicId, partitionIndex }: Replica): number {
    const { nowMs } = this.#world.clock;
    return nowMs - (this.#deposedMs.get(`${topicId}/${partitionIndex}/${brokerId}`) ?? nowMs);
  }

  /**
   * Checks that every AlterPartition that succeeds has advanced the partition epoch from exactly the one
   * in the request (invariant `partition-epoch-increases`).
   */
  watchRpc(node: ClusterNode, rpc: Rpc): Rpc {
    const api = CONTROLLER_APIS.alterPartition;
    return tapControlRequests(rpc, ({ apiKey, apiVersion, body }) => {
      if (apiKey !== api.key) return null;
      const { topics } = codecFor(api.request, apiVersion).decode(body, 0);
      const requested = topics.flatMap(({ partitions }) => partitions);
      return (response) => {
        const { topics: results } = codecFor(api.response, apiVersion).decode(response.body, 0);
        for (const [index, result] of results.flatMap(({ partitions }) => partitions).entries()) {
          const { partitionEpoch = -1 } = requested[index] ?? {};
          this.#world.result.check(
            "partition-epoch-increases",
            result.errorCode !== 0 || result.partitionEpoch === partitionEpoch + 1,
            () =>
              `The controller accepted an ISR from node ${node.id} for partition epoch ${partitionEpoch}, but was at epoch ${result.partitionEpoch - 1}`,
          );
        }
      };
    });
  }

  #watchProposals(leader: ClusterNode, partition: LeaderPartition): void {
    const world = this.#world;
    if (!world.plan.topics.some(({ name }) => name === partition.topic)) return;
    const propose = partition.proposeIsr.bind(partition);
    partition.proposeIsr = (lagMaxMs, brokers) => {
      const proposal = propose(lagMaxMs, brokers);
      const added = proposal?.members.find(({ brokerId }) => !partition.isr.includes(brokerId));
      if (added !== undefined) {
        const joiner = world.node(added.brokerId);
        this.lastExpansion = { topicPartition: partition, leader, joiner };
      }
      return proposal;
    };
  }

  /**
   * Checks that a follower truncates its log when the leader reports a divergence. It would otherwise
   * get the same response until the next leader change (KIP-279, rule `leader-epoch-truncation`).
   */
  #watchDivergence(node: ClusterNode, follower: FollowerPartition): void {
    const reconcile = follower.reconcile.bind(follower);
    follower.reconcile = (reason) => {
      const { log } = follower;
      this.#world.result.check(
        "leader-epoch-truncation",
        reason.kind !== "diverging" || truncationOffset(log, reason) < log.logEndOffset,
        () =>
          `${nameOf(follower)}: node ${node.id} keeps its log up to offset ${log.logEndOffset}, although the leader responded ${JSON.stringify(reason)}`,
      );
      return reconcile(reason);
    };
  }
}

function nameOf({ topic, partitionIndex }: PartitionRef): string {
  return `${topic}-${partitionIndex}`;
}
