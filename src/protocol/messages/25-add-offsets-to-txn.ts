import { type Infer, int16, int32, request, response, string, wideInt64 } from "../codec/schema.ts";

/** Kafka's AddOffsetsToTxnRequest. */
export const addOffsetsToTxnRequest = request(
  "AddOffsetsToTxn",
  25,
  { versions: "0-4", flexible: "3+" },
  { transactionalId: string(), producerId: wideInt64(), producerEpoch: int16(), groupId: string() },
);

export type AddOffsetsToTxnRequest = Infer<typeof addOffsetsToTxnRequest>;

/** Kafka's AddOffsetsToTxnResponse. */
export const addOffsetsToTxnResponse = response(
  "AddOffsetsToTxn",
  25,
  { versions: "0-4", flexible: "3+" },
  { throttleTimeMs: int32(), errorCode: int16() },
);
