import type { ShareGroupHeartbeatRequest } from "../../../../../src/protocol/messages/76-share-group-heartbeat.ts";
import type { ShareGroupConfig } from "../../../../../src/server/config/share-group-config.ts";
import { ALL_OFF, type Switches } from "../../../../../src/server/config/switches.ts";
import {
  type PartitionKey,
  partitionKey,
} from "../../../../../src/server/group/shard/partition-keys.ts";
import { OPTIONS } from "../../coordinator/support/group-world.ts";
import { ConsumerWorld, idOf } from "./consumer-world.ts";

interface ShareOptions extends Partial<ShareGroupConfig> {
  readonly switches?: Switches;
  readonly maxSize?: number;
}

/** A group coordinator with share groups enabled and a "topic" of two partitions. */
export class ShareWorld extends ConsumerWorld {
  /** The epoch and the assignment that each member last received. */
  readonly members = new Map<string, { epoch: number; assigned: string[] }>();

  static async startSharing(options: ShareOptions = {}): Promise<ShareWorld> {
    const { switches = ALL_OFF, maxSize = OPTIONS.share.maxSize, ...config } = options;
    const world = new ShareWorld({
      consumer: { ...OPTIONS.consumer, switches },
      share: {
        ...OPTIONS.share,
        maxSize,
        configOf: (overrides) => ({ ...OPTIONS.share.configOf(overrides), ...config }),
      },
    });
    world.setTopics({ topic: 2 });
    await world.reload();
    return world;
  }

  subscribe(memberId: string, topics = ["topic"]) {
    return this.shareBeat(memberId, { memberEpoch: 0, subscribedTopicNames: topics });
  }

  unsubscribe(memberId: string) {
    return this.shareBeat(memberId, { memberEpoch: -1 });
  }

  /** Sends a member's next heartbeat. `assigned` lists names such as "topic-0", if the response has them. */
  async shareBeat(memberId: string, fields: Partial<ShareGroupHeartbeatRequest> = {}) {
    const known = this.members.get(memberId);
    const request = {
      groupId: "group",
      memberId,
      memberEpoch: known?.epoch ?? 1,
      rackId: null,
      subscribedTopicNames: null,
      ...fields,
    };
    const caller = { apiVersion: 1, clientId: "client", clientHost: "/10.0.0.7" };
    const result = await this.settle(this.coordinator.shareGroupHeartbeat(request, caller));
    if (result.error !== null) return { error: result.error, message: result.message };
    const { memberEpoch: epoch, assignment, heartbeatIntervalMs: intervalMs } = result.value;
    const assigned = assignment?.topicPartitions
      .flatMap(({ topicId, partitions }) =>
        partitions.map((index) => `${topicId.replace(/A+$/, "")}-${index}`),
      )
      .sort();
    this.members.set(memberId, { epoch, assigned: assigned ?? known?.assigned ?? [] });
    return { epoch, assigned, intervalMs };
  }

  /** Leaves an empty group whose partitions of the topics are initialized. */
  async useAndLeave(topics = ["topic"]): Promise<void> {
    await this.subscribe("visitor", topics);
    await this.unsubscribe("visitor");
  }

  /** Starts to set start offsets of "topic", given by partition index. */
  alter(offsets: Record<number, number>) {
    const startOffsets = new Map<PartitionKey, number>();
    for (const [index, offset] of Object.entries(offsets))
      startOffsets.set(partitionKey(idOf("topic"), Number(index)), offset);
    return this.coordinator.alterShareOffsets("group", startOffsets);
  }

  async describeShare() {
    const [result] = await this.settle(this.coordinator.describeShareGroups(["group"]));
    return result!.error === null ? result!.value : result!;
  }
}
