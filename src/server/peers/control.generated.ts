// Generated from control.proto by `npm run generate`. Do not edit.
import { codecFactory } from "../../rpc/protobuf.ts";

export interface ControlRequest { readonly correlationId: number; readonly apiKey: number; readonly apiVersion: number; readonly body: Buffer; readonly brokerEpoch?: number | null; }
export interface ControlResponse { readonly correlationId: number; readonly error: string; readonly errorMessage: string; readonly lastOffset?: number | null; readonly body: Buffer; readonly leaderId?: number | null; readonly leaderEpoch: number; }
export interface ProbeRequest { readonly hello: Buffer; }
export interface ProbeResponse { readonly hasReplied: boolean; }

const codec = codecFactory({ nested: {
  ControlRequest: {"oneofs":{"_brokerEpoch":{"oneof":["brokerEpoch"]}},"fields":{"correlationId":{"type":"uint64","id":1},"apiKey":{"type":"uint32","id":2},"apiVersion":{"type":"uint32","id":3},"body":{"type":"bytes","id":4},"brokerEpoch":{"type":"uint64","id":5,"options":{"proto3_optional":true}}}},
  ControlResponse: {"oneofs":{"_lastOffset":{"oneof":["lastOffset"]},"_leaderId":{"oneof":["leaderId"]}},"fields":{"correlationId":{"type":"uint64","id":1},"error":{"type":"string","id":2},"errorMessage":{"type":"string","id":3},"lastOffset":{"type":"uint64","id":4,"options":{"proto3_optional":true}},"body":{"type":"bytes","id":5},"leaderId":{"type":"uint32","id":6,"options":{"proto3_optional":true}},"leaderEpoch":{"type":"uint32","id":7}}},
  ProbeRequest: {"fields":{"hello":{"type":"bytes","id":1}}},
  ProbeResponse: {"fields":{"hasReplied":{"type":"bool","id":1}}},
} });

export const ControlRequest = codec<ControlRequest>("ControlRequest");
export const ControlResponse = codec<ControlResponse>("ControlResponse");
export const ProbeRequest = codec<ProbeRequest>("ProbeRequest");
export const ProbeResponse = codec<ProbeResponse>("ProbeResponse");
