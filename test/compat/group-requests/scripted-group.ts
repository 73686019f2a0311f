import { APIS } from "../../../src/protocol/apis.ts";
import type { ConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/68-consumer-group-heartbeat.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../../src/protocol/messages/internal/consumer-protocol.ts";
import { encodeValue } from "../../../src/server/coordinator/versioned-record.ts";
import { decodeAssignment } from "../../../src/server/group/consumer/embedded-protocol.ts";
import { until } from "../../support/until.ts";
import type { Probe, Topic } from "../boundaries/probe.ts";

/** Long enough that no member expires during a test. */
export const TIMEOUT_MS = 1_800_000;

type Fields = Partial<ConsumerGroupHeartbeatRequest>;

/** Sends the requests of one group that consumes one topic, and records every response. */
export class ScriptedGroup {
  readonly #probe: Probe;
  readonly #topic: Topic;
  readonly #groupId: string;
  /** The last epoch that each member received. */
  readonly #epochs = new Map<string, number>();
  /** The group's only classic member. The broker generates its id. */
  #classic = { memberId: "", generationId: -1 };
  #step = 0;

  constructor(probe: Probe, topic: Topic, groupId: string) {
    this.#probe = probe;
    this.#topic = topic;
    this.#groupId = groupId;
  }

  epochOf(memberId: string): number {
    return this.#epochs.get(memberId) ?? 1;
  }

  /** Joins with the range assignor, whose result is the same on any broker. */
  join(memberId: string, fields: Fields = {}) {
    return this.heartbeat(memberId, {
      memberEpoch: 0,
      rebalanceTimeoutMs: TIMEOUT_MS,
      subscribedTopicNames: [this.#topic.name],
      serverAssignor: "range",
      topicPartitions: [],
      ...fields,
    });
  }

  /** Sends a heartbeat that reports the partitions that the member owns. */
  report(memberId: string, partitions: number[], fields: Fields = {}) {
    const topicPartitions = [{ topicId: this.#topic.topicId, partitions }];
    return this.heartbeat(memberId, { topicPartitions, ...fields });
  }

  async heartbeat(memberId: string, fields: Fields = {}) {
    const request = {
      groupId: this.#groupId,
      memberId,
      memberEpoch: this.epochOf(memberId),
      ...fields,
    };
    const response = await this.#probe.request(APIS.consumerGroupHeartbeat, 1, request);
    if (response.memberEpoch > 0) this.#epochs.set(memberId, response.memberEpoch);
    this.#record(`heartbeat of ${memberId}`, { ...response, message: response.errorMessage });
    return response;
  }

  /** Waits for a change that the broker makes in the background. */
  async awaitGroupEpoch(epoch: number): Promise<void> {
    await until(
      async () => (await this.#description()).groupEpoch >= epoch,
      `group ${this.#groupId} is in epoch ${epoch}`,
    );
  }

  /** Records the group as ConsumerGroupDescribe, DescribeGroups and ListGroups show it. */
  async describe(): Promise<void> {
    this.#record("ConsumerGroupDescribe", await this.#description());
    const { groups } = await this.#probe.request(APIS.describeGroups, 6, {
      groups: [this.#groupId],
      includeAuthorizedOperations: false,
    });
    this.#record("DescribeGroups", groups);
    for (const typesFilter of [[], ["Consumer"], ["classic"]]) {
      const listed = await this.#probe.request(APIS.listGroups, 5, {
        statesFilter: [],
        typesFilter,
      });
      this.#record(
        "ListGroups",
        listed.groups.filter(({ groupId }) => groupId === this.#groupId),
      );
    }
  }

  async commit(memberId: string, epoch: number, partitionIndex = 0, version = 9): Promise<void> {
    const partitions = [{ partitionIndex, committedOffset: this.#step, committedMetadata: "" }];
    const response = await this.#probe.request(APIS.offsetCommit, version, {
      groupId: this.#groupId,
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics: [{ ...this.#topic, partitions }],
    });
    this.#record(`OffsetCommit v${version} in epoch ${epoch}`, response);
  }

  async fetchOffsets(memberId: string | null = null, memberEpoch = -1): Promise<void> {
    const topics = [{ ...this.#topic, partitionIndexes: [0, 3] }];
    const groups = [{ groupId: this.#groupId, memberId, memberEpoch, topics }];
    const response = await this.#probe.request(APIS.offsetFetch, 9, {
      groupId: "",
      topics: [],
      groups,
    });
    this.#record(`OffsetFetch of ${memberId} in epoch ${memberEpoch}`, response);
  }

  /** Tries to delete an offset, and then the group. */
  async delete(): Promise<void> {
    const groupId = this.#groupId;
    const topics = [{ name: this.#topic.name, partitions: [{ partitionIndex: 0 }] }];
    this.#record(
      "OffsetDelete",
      await this.#probe.request(APIS.offsetDelete, 0, { groupId, topics }),
    );
    this.#record(
      "DeleteGroups",
      await this.#probe.request(APIS.deleteGroups, 2, { groupsNames: [groupId] }),
    );
  }

  /** Removes a member with LeaveGroup, as an admin client does. */
  async remove(memberId: string, groupInstanceId: string | null): Promise<void> {
    const request = {
      groupId: this.#groupId,
      memberId: "",
      members: [{ memberId, groupInstanceId }],
    };
    this.#record("LeaveGroup", await this.#probe.request(APIS.leaveGroup, 5, request));
  }

  /** Sends JoinGroup and SyncGroup. As the leader, the member assigns all partitions to itself. */
  async joinClassic(
    options: { protocolType?: string; metadata?: Buffer; assignment?: Buffer } = {},
  ): Promise<void> {
    const topic = this.#topic.name;
    const {
      protocolType = "consumer",
      metadata = encodeValue(3, consumerProtocolSubscription, {
        topics: [topic],
        ownedPartitions: [],
      }),
      assignment = encodeValue(3, consumerProtocolAssignment, {
        assignedPartitions: [{ topic, partitions: [0, 1, 2, 3] }],
      }),
    } = options;
    const joined = await this.#probe.request(APIS.joinGroup, 9, {
      ...this.#classicSender(),
      sessionTimeoutMs: TIMEOUT_MS,
      rebalanceTimeoutMs: TIMEOUT_MS,
      protocolType,
      protocols: [{ name: "range", metadata }],
    });
    const { memberId, generationId } = joined;
    this.#classic = { memberId, generationId };
    this.#record("JoinGroup", joined);
    if (joined.errorCode !== 0) return;
    const synced = await this.#probe.request(APIS.syncGroup, 5, {
      ...this.#classicSender(),
      protocolType,
      protocolName: "range",
      assignments: joined.leader === memberId ? [{ memberId, assignment }] : [],
    });
    this.#record("SyncGroup", { ...synced, assignment: decodeAssignment(synced.assignment) });
  }

  /** Sends Heartbeat and OffsetCommit, in the classic member's generation and in the next one. */
  async pollClassic(): Promise<void> {
    const sender = this.#classicSender();
    for (const generationId of [sender.generationId, sender.generationId + 1]) {
      this.#record(
        "Heartbeat",
        await this.#probe.request(APIS.heartbeat, 4, { ...sender, generationId }),
      );
      await this.commit(sender.memberId, generationId, 0, 8);
    }
  }

  /** The classic member is static, so that its random id does not affect its range. */
  #classicSender() {
    return { groupId: this.#groupId, groupInstanceId: "classic", ...this.#classic };
  }

  async #description() {
    return (await describeGroups(this.#probe, [this.#groupId]))[0]!;
  }

  #record(request: string, response: unknown): void {
    this.#step += 1;
    const { memberId } = this.#classic;
    const text = JSON.stringify(response);
    const comparable = memberId === "" ? text : text.replaceAll(memberId, "generated");
    this.#probe.record(
      `${this.#groupId} ${this.#step}: ${request}`,
      JSON.parse(comparable, sortPartitions),
    );
  }
}

/** Describes consumer groups, with the members in the same order on any broker. */
export async function describeGroups(probe: Probe, groupIds: string[]) {
  const request = { groupIds, includeAuthorizedOperations: true };
  const { groups } = await probe.request(APIS.consumerGroupDescribe, 1, request);
  return groups.map((group) => ({
    ...group,
    members: [...group.members].sort(
      (a, b) => a.memberType - b.memberType || a.memberId.localeCompare(b.memberId),
    ),
  }));
}

function sortPartitions(key: string, value: unknown): unknown {
  const isIndexes = key === "partitions" && Array.isArray(value) && typeof value[0] === "number";
  return isIndexes ? (value as number[]).sort((a, b) => a - b) : value;
}
