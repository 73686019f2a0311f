import * as consumerGroup from "../../src/protocol/messages/internal/consumer-group.ts";
import * as consumerProtocol from "../../src/protocol/messages/internal/consumer-protocol.ts";
import * as controlRecords from "./schemas/control-records.ts";
import * as groupMetadata from "../../src/protocol/messages/internal/group-metadata.ts";
import * as groupOffsets from "../../src/protocol/messages/internal/group-offsets.ts";
import * as headers from "../../src/protocol/messages/internal/headers.ts";
import * as principal from "./schemas/principal.ts";
import * as producerState from "../../src/protocol/messages/internal/producer-state.ts";
import * as raftControlRecords from "../../src/protocol/messages/internal/raft-control-records.ts";
import * as shareGroup from "../../src/protocol/messages/internal/share-group.ts";
import {
  shareSnapshotKey,
  shareSnapshotValue,
  shareUpdateKey,
  shareUpdateValue,
} from "../../src/protocol/messages/internal/share-state.ts";
import * as transactionLog from "../../src/protocol/messages/internal/transaction-log.ts";
import type { Message } from "../../src/protocol/codec/schema.ts";

/** The records of share groups that the broker encodes with a consumer group's schema, each with its own record type. */
const SHARED_SCHEMAS = (
  [
    ["MemberMetadataKey", 10, consumerGroup.consumerGroupMemberMetadataKey],
    ["MetadataKey", 11, consumerGroup.consumerGroupMetadataKey],
    ["TargetAssignmentMetadataKey", 12, consumerGroup.consumerGroupMetadataKey],
    ["TargetAssignmentMetadataValue", 12, consumerGroup.consumerGroupTargetAssignmentMetadataValue],
    ["TargetAssignmentMemberKey", 13, consumerGroup.consumerGroupMemberMetadataKey],
    ["TargetAssignmentMemberValue", 13, consumerGroup.consumerGroupTargetAssignmentMemberValue],
    ["CurrentMemberAssignmentKey", 14, consumerGroup.consumerGroupMemberMetadataKey],
    ["StatePartitionMetadataKey", 15, consumerGroup.consumerGroupMetadataKey],
  ] as const
).map(([name, apiKey, schema]): Message => ({ ...schema, name: `ShareGroup${name}`, apiKey }));

/** Every internal message that has golden vectors. */
export const INTERNAL_MESSAGES: readonly Message[] = [
  consumerGroup,
  consumerProtocol,
  controlRecords,
  groupMetadata,
  groupOffsets,
  headers,
  principal,
  producerState,
  raftControlRecords,
  shareGroup,
  [shareSnapshotKey, shareSnapshotValue, shareUpdateKey, shareUpdateValue],
  SHARED_SCHEMAS,
  transactionLog,
].flatMap((module) => Object.values<Message>(module));

const byName = new Map(INTERNAL_MESSAGES.map((message) => [message.name, message]));

export function internalMessage(name: string): Message | undefined {
  return byName.get(name);
}
