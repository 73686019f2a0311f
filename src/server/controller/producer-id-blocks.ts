import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type ControllerResult, metadataRecord } from "./core/controller.ts";
import type { MetadataImage } from "../metadata/image.ts";

/** A contiguous range of producer ids that is allocated to one broker. */
export interface ProducerIdBlock {
  readonly firstProducerId: number;
  readonly count: number;
}

/** Kafka's ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE. */
export const PRODUCER_ID_BLOCK_SIZE = 1000;

export interface AllocateProducerIdsCommand {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  /** The max producer id found in the broker's logs, or -1 if there is none. */
  readonly maxKnownId: number;
}

/**
 * Allocates the next block of producer ids to a broker. A committed block is never allocated again,
 * even if it was not used up. The block also starts above all ids in the broker's logs: a log
 * copied from another cluster could otherwise make a new producer look like an old one (invariant
 * `unique-producer-ids`). Throws KafkaError STALE_BROKER_EPOCH.
 */
export function allocateProducerIds(
  image: MetadataImage,
  { brokerId, brokerEpoch, maxKnownId }: AllocateProducerIdsCommand,
): ControllerResult<ProducerIdBlock> {
  if (image.brokers.get(brokerId)?.brokerEpoch !== brokerEpoch) {
    throw new KafkaError("STALE_BROKER_EPOCH");
  }
  const firstProducerId = Math.max(image.nextProducerId, maxKnownId + 1);
  const nextProducerId = firstProducerId + PRODUCER_ID_BLOCK_SIZE;
  if (nextProducerId > Number.MAX_SAFE_INTEGER) {
    throw new KafkaError("UNKNOWN_SERVER_ERROR", "All producer ids have been allocated.");
  }
  return {
    records: [metadataRecord("producerIds", { brokerId, brokerEpoch, nextProducerId })],
    response: { firstProducerId, count: PRODUCER_ID_BLOCK_SIZE },
  };
}
