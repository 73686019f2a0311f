import { must } from "../../../base/assert.ts";
import type { Random } from "../../../base/random.ts";
import { FollowedPartition } from "../../../replica/partition/followed-partition.ts";
import { Partition } from "../../../replica/partition/partition.ts";
import type { PartitionImage } from "../../../server/metadata/image.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import { isWhole } from "../../cluster/convergence.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import type { ClientWorld } from "./cluster-client.ts";
import type { DataPlan } from "./plan.ts";

/** One partition of the plan. */
export interface Place {
  readonly topic: string;
  readonly partitionIndex: number;
}

/** The cluster with its topics, for whoever makes them, and looks at their replicas. */
export class DataCluster {
  readonly world: ClusterWorld;
  readonly plan: DataPlan;
  readonly #random: Random;

  constructor(world: ClusterWorld, plan: DataPlan, random: Random) {
    this.world = world;
    this.plan = plan;
    this.#random = random;
  }

  get places(): readonly Place[] {
    return this.plan.topics.flatMap(({ name, partitionCount }) =>
      Array.from({ length: partitionCount }, (_, partitionIndex) => ({
        topic: name,
        partitionIndex,
      })),
    );
  }

  /** What a client needs of the world; each has its own chance. */
  clientWorld(name: string): ClientWorld {
    const { net, clock, brokers } = this.world;
    return {
      net,
      clock,
      random: this.#random.fork(name),
      bootstrapPorts: brokers.map(({ options }) => options.clientPort),
      sleep: (ms) => this.world.sleep(ms),
    };
  }

  /** As the quorum has agreed; undefined: there is none. */
  partition({ topic, partitionIndex }: Place): PartitionImage | undefined {
    return this.world.reference.image.topicsByName.get(topic)?.partitions[partitionIndex];
  }

  node(nodeId: number): ClusterNode {
    return must(
      this.world.nodes.find(({ id }) => id === nodeId),
      "the node is there",
    );
  }

  /** Who leads the partition, as the quorum has agreed; null: nobody. */
  leader(place: Place): ClusterNode | null {
    const { leader = -1 } = this.partition(place) ?? {};
    return leader < 0 ? null : this.node(leader);
  }

  /** The replica as the node's process has it; undefined: it has none, or its disk has failed. */
  replica(node: ClusterNode, place: Place): Partition | FollowedPartition | undefined {
    const topics = node.process?.replicas;
    const replica = topics?.topicByName(place.topic)?.partitions.get(place.partitionIndex);
    return replica instanceof Partition || replica instanceof FollowedPartition
      ? replica
      : undefined;
  }

  /** Whether all is well: one cluster, and of each partition all replicas are in sync to the last record. */
  isInSync(): boolean {
    return isWhole(this.world) && this.places.every((place) => this.#isPartitionInSync(place));
  }

  describe(): string {
    return this.places
      .map((place) => {
        const image = this.partition(place);
        const replicas = (image?.replicas ?? []).map((id) => {
          const replica = this.replica(this.node(id), place);
          const role = replica instanceof Partition ? "leads" : "follows";
          const { logEndOffset, writtenEndOffset, safeEndOffset, failure } = replica?.log ?? {};
          return `${id} ${role} ${JSON.stringify({
            logEndOffset,
            writtenEndOffset,
            safeEndOffset,
            highWatermark: replica?.highWatermark,
            failure: failure?.message,
          })}`;
        });
        return `${place.topic}-${place.partitionIndex}: ${JSON.stringify(image)}\n  ${replicas.join("\n  ")}`;
      })
      .join("\n");
  }

  #isPartitionInSync(place: Place): boolean {
    const image = this.partition(place);
    if (image === undefined || image.leader < 0) return false;
    const { addingReplicas, removingReplicas } = image;
    if (addingReplicas.length + removingReplicas.length > 0) return false;
    if (image.isr.length !== image.replicas.length) return false;
    const leader = this.replica(this.node(image.leader), place);
    if (!(leader instanceof Partition) || leader.leaderEpoch !== image.leaderEpoch) return false;
    const { logEndOffset } = leader;
    return image.replicas.every((id) => {
      const replica = this.replica(this.node(id), place);
      if (replica?.log.failure !== null) return false;
      return replica.log.logEndOffset === logEndOffset && replica.highWatermark === logEndOffset;
    });
  }
}
