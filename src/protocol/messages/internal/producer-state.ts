import {
  array,
  exactInt64,
  type Infer,
  int16,
  int32,
  int64,
  message,
  uint32,
  wideInt64,
} from "../../codec/schema.ts";

/** Kafka's ProducerSnapshot. */
export const producerSnapshot = message(
  "ProducerSnapshot",
  { versions: "1" },
  {
    crc: uint32(),
    producerEntries: array({
      producerId: wideInt64(),
      epoch: int16(),
      lastSequence: int32(),
      lastOffset: int64(),
      offsetDelta: int32(),
      timestamp: exactInt64(),
      coordinatorEpoch: int32(),
      currentTxnFirstOffset: int64(),
    }),
  },
);

export type ProducerSnapshot = Infer<typeof producerSnapshot>;
