import type { Uuid } from "../../../../../src/base/ids.ts";
import type { ConsumerGroupHeartbeatRequest } from "../../../../../src/protocol/messages/68-consumer-group-heartbeat.ts";
import type { GroupCoordinatorOptions } from "../../../../../src/server/group/coordinator.ts";
import type { ConsumerProtocolOptions } from "../../../../../src/server/group/shard/consumer-options.ts";
import type { TopicPartitions } from "../../../../../src/server/group/shard/partition-keys.ts";
import type { PartitionImage } from "../../../../../src/server/metadata/image.ts";
import { GroupWorld, OPTIONS } from "../../coordinator/support/group-world.ts";

export type HeartbeatFields = Partial<ConsumerGroupHeartbeatRequest>;

export const REBALANCE_TIMEOUT_MS = 20_000;
export const SESSION_TIMEOUT_MS = 45_000;

export function idOf(topic: string): Uuid {
  return topic.padEnd(22, "A") as Uuid;
}

/** Lists partitions of "topic". */
export function partitionsOf(...partitions: number[]): TopicPartitions[] {
  return [{ topicId: idOf("topic"), partitions }];
}

/** A group coordinator with KIP-848 enabled and a "topic" of two partitions. */
export class ConsumerWorld extends GroupWorld {
  mayDescribe: (topic: string) => boolean = () => true;

  static async start(
    consumer: Partial<ConsumerProtocolOptions> = {},
    options: Partial<GroupCoordinatorOptions> = {},
  ): Promise<ConsumerWorld> {
    const world = new ConsumerWorld({ ...options, consumer: { ...OPTIONS.consumer, ...consumer } });
    world.setTopics({ topic: 2 });
    await world.reload();
    return world;
  }

  /** Discards the coordinator's memory and loads the log, as after a failover. */
  async reload(): Promise<void> {
    this.coordinator.onResignation(0);
    this.log.leaderEpoch += 1;
    this.coordinator.onLeadership(0, this.log.leaderEpoch, this.log);
    await this.clock.runUntilIdle();
  }

  setTopics(partitionCounts: Record<string, number>): void {
    const topics = Object.entries(partitionCounts).map(([name, length]) => ({
      name,
      topicId: idOf(name),
      // The coordinator reads nothing else of a partition.
      partitions: Array.from(
        { length },
        (_, partitionIndex) => ({ partitionIndex }) as PartitionImage,
      ),
    }));
    this.image = {
      ...this.image,
      offset: this.image.offset + 2,
      features: new Map([
        ["group.version", 1],
        ["share.version", 2],
      ]),
      topicsByName: new Map(topics.map((topic) => [topic.name, topic])),
      topicsById: new Map(topics.map((topic) => [topic.topicId, topic])),
    };
  }

  async settle<T>(promise: Promise<T>): Promise<T> {
    await this.clock.runUntilIdle();
    return promise;
  }

  /** Sends the heartbeat with which a member joins, by default subscribed to "topic". */
  enter(memberId: string, fields: HeartbeatFields = {}) {
    return this.beat(memberId, 0, {
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      subscribedTopicNames: ["topic"],
      topicPartitions: [],
      ...fields,
    });
  }

  /** Sends a heartbeat. `assigned` is undefined if the response omits the assignment. */
  async beat(memberId: string, memberEpoch: number, fields: HeartbeatFields = {}) {
    const request = {
      groupId: "group",
      memberId,
      memberEpoch,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: null,
      ...fields,
    };
    const caller = { apiVersion: 1, clientId: "client", clientHost: "/10.0.0.7" };
    const result = await this.settle(
      this.coordinator.consumerGroupHeartbeat(request, caller, this.mayDescribe),
    );
    if (result.error !== null) return { error: result.error, message: result.message };
    return { epoch: result.value.memberEpoch, assigned: result.value.assignment?.topicPartitions };
  }

  async describe() {
    const [result] = await this.settle(this.coordinator.describeConsumerGroups(["group"]));
    return result?.error === null ? result.value : null;
  }

  /** Lists the groups, formatted as "consumer Stable". */
  async list(types: string[] = []): Promise<string[]> {
    const result = await this.settle(this.coordinator.listGroups({ states: [], types }));
    if (result.error !== null) throw new Error(result.error);
    return result.value.map(({ groupType, groupState }) => `${groupType} ${groupState}`);
  }
}
