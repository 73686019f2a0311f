// Generated from hello.proto by `npm run generate`. Do not edit.
import { codecFactory } from "./protobuf.ts";

export interface Hello { readonly protocolVersion: number; readonly clusterId: string; readonly nodeId: number; readonly directoryId: Buffer; readonly brokerEpoch?: number | null; readonly host: string; readonly port: number; readonly quorumId: Buffer; readonly isVoter: boolean; }

const codec = codecFactory({ nested: {
  Hello: {"oneofs":{"_brokerEpoch":{"oneof":["brokerEpoch"]}},"fields":{"protocolVersion":{"type":"uint32","id":1},"clusterId":{"type":"string","id":2},"nodeId":{"type":"uint32","id":3},"directoryId":{"type":"bytes","id":4},"brokerEpoch":{"type":"uint64","id":5,"options":{"proto3_optional":true}},"host":{"type":"string","id":6},"port":{"type":"uint32","id":7},"quorumId":{"type":"bytes","id":8},"isVoter":{"type":"bool","id":9}}},
} });

export const Hello = codec<Hello>("Hello");
