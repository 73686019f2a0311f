import type { Logger } from "../../../base/logger.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { InitProducerIdRequest } from "../../../protocol/messages/22-init-producer-id.ts";
import type { ProducerIdManager } from "../../lifecycle/producer-id-manager.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * InitProducerId, versions 0-5: gives an idempotent producer a never-used producer id with epoch 0
 * (invariant `unique-producer-ids`).
 *
 * Transactions are not supported yet, so a request with a transactional id is logged and gets
 * TRANSACTIONAL_ID_AUTHORIZATION_FAILED. It is the only error that the Java client, librdkafka and
 * kafkajs all treat as fatal; librdkafka retries UNSUPPORTED_VERSION forever.
 *
 * - v3: the producer's current id and epoch (KIP-360); without a transactional id it still gets a
 *   new id, as in Kafka
 * - v4, v5: new error codes for transactions
 */
export function initProducerIdHandler(dependencies: {
  readonly producerIds: Pick<ProducerIdManager, "next">;
  readonly logger: Logger;
}): TypedApiHandler<typeof APIS.initProducerId.request, typeof APIS.initProducerId.response> {
  return handlerFor(APIS.initProducerId, async (request, { clientId }) => {
    const { transactionalId } = request;
    if (transactionalId !== null && transactionalId !== "") {
      dependencies.logger.warn(
        { transactionalId, clientId },
        "Rejected a transactional producer: transactions are not supported yet",
      );
      return errorResponse("TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
    }
    if (!isWellFormed(request)) return errorResponse("INVALID_REQUEST");
    try {
      const producerId = await dependencies.producerIds.next();
      return { errorCode: errorCode("NONE"), producerId, producerEpoch: 0 };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      // Clients retry this error. The underlying cause is in the broker's log.
      return errorResponse("COORDINATOR_LOAD_IN_PROGRESS");
    }
  });
}

/**
 * Checks that the transactional id is not empty, and that producer id and epoch are either both set
 * or both -1.
 */
function isWellFormed({
  transactionalId,
  producerId,
  producerEpoch,
}: InitProducerIdRequest): boolean {
  return transactionalId !== "" && (producerId === -1) === (producerEpoch === -1);
}

function errorResponse(name: ErrorName) {
  return { errorCode: errorCode(name), producerId: -1, producerEpoch: -1 };
}
