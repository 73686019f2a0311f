// Generated from transactions.proto by `npm run generate`. Do not edit.
import { codecFactory } from "../../rpc/protobuf.ts";

export interface TransactionCalls { readonly calls: readonly TransactionCall[]; }
export interface TransactionCall { readonly correlationId: number; readonly apiKey: number; readonly apiVersion: number; readonly body: Buffer; readonly topicIds: readonly Buffer[]; }

const codec = codecFactory({ nested: {
  TransactionCalls: {"fields":{"calls":{"rule":"repeated","type":"TransactionCall","id":1}}},
  TransactionCall: {"fields":{"correlationId":{"type":"uint64","id":1},"apiKey":{"type":"uint32","id":2},"apiVersion":{"type":"uint32","id":3},"body":{"type":"bytes","id":4},"topicIds":{"rule":"repeated","type":"bytes","id":5}}},
} });

export const TransactionCalls = codec<TransactionCalls>("TransactionCalls");
