// Generated from calls.proto by `npm run generate`. Do not edit.
import { codecFactory } from "../../rpc/protobuf.ts";

export interface Calls { readonly calls: readonly Call[]; }
export interface Call { readonly correlationId: number; readonly apiKey: number; readonly apiVersion: number; readonly body: Buffer; readonly topicIds: readonly Buffer[]; }

const codec = codecFactory({ nested: {
  Calls: {"fields":{"calls":{"rule":"repeated","type":"Call","id":1}}},
  Call: {"fields":{"correlationId":{"type":"uint64","id":1},"apiKey":{"type":"uint32","id":2},"apiVersion":{"type":"uint32","id":3},"body":{"type":"bytes","id":4},"topicIds":{"rule":"repeated","type":"bytes","id":5}}},
} });

export const Calls = codec<Calls>("Calls");
