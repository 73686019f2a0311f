import { int16, int32, message } from "../../../src/protocol/codec/schema.ts";

/** Kafka's ControlRecordTypeSchema. */
export const controlRecordTypeSchema = message(
  "ControlRecordTypeSchema",
  { versions: "0" },
  { type: int16() },
);

/** Kafka's EndTxnMarker. */
export const endTxnMarker = message(
  "EndTxnMarker",
  { versions: "0" },
  { coordinatorEpoch: int32() },
);
