import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { InitProducerIdRequest } from "../../../protocol/messages/22-init-producer-id.ts";
import type { ProducerIdManager } from "../../lifecycle/producer-id-manager.ts";
import { errorResult, type ProducerResult, withFencingError } from "../../transaction/commands.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { Access } from "../../security/acl/access.ts";

export interface InitProducerIdDependencies {
  readonly producerIds: Pick<ProducerIdManager, "next">;
  readonly transactions: Pick<TransactionCoordinator, "initProducer">;
}

/**
 * InitProducerId, versions 0-5. An idempotent producer gets a never-used producer id with epoch 0
 * (invariant `unique-producer-ids`). A transactional producer gets the next epoch of its
 * transactional id, which fences earlier producers and aborts their transaction.
 *
 * - v3: the producer's current id and epoch, to continue after an error (KIP-360); without a
 *   transactional id it still gets a new id, as in Kafka
 * - v4: PRODUCER_FENCED
 * - v5: TRANSACTION_ABORTABLE
 * - v6 (two-phase commit, KIP-939) is not served. Kafka 4.4 does not advertise it either.
 */
export function initProducerIdHandler(
  dependencies: InitProducerIdDependencies,
): TypedApiHandler<typeof APIS.initProducerId.request, typeof APIS.initProducerId.response> {
  const rights = { inHandler: "Write on the transactional id, or else on any topic" };
  return handlerFor(APIS.initProducerId, rights, async (request, { apiVersion, access }) => {
    const denial = denialOf(request, access);
    const { error, producerId, producerEpoch } =
      denial !== null ? errorResult(denial) : await initProducer(dependencies, request);
    const code = errorCode(withFencingError(error, apiVersion >= 4));
    return { errorCode: code, producerId, producerEpoch };
  });
}

function denialOf({ transactionalId }: InitProducerIdRequest, access: Access): ErrorName | null {
  if (transactionalId !== null) {
    return access.authorize("Write", "TransactionalId", transactionalId)
      ? null
      : "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
  }
  // IdempotentWrite is the right that was required before KIP-679, and it still suffices.
  return access.allowsSome("Write", "Topic") || access.authorize("IdempotentWrite", "Cluster")
    ? null
    : "CLUSTER_AUTHORIZATION_FAILED";
}

async function initProducer(
  { producerIds, transactions }: InitProducerIdDependencies,
  request: InitProducerIdRequest,
): Promise<ProducerResult> {
  const { transactionalId, producerId, producerEpoch, transactionTimeoutMs: timeoutMs } = request;
  if ((producerId === -1) !== (producerEpoch === -1)) return errorResult("INVALID_REQUEST");
  if (transactionalId !== null) {
    const expected = producerId === -1 ? null : { producerId, producerEpoch };
    return transactions.initProducer({ transactionalId, timeoutMs, expected });
  }
  try {
    return { error: "NONE", producerId: await producerIds.next(), producerEpoch: 0 };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    // Clients retry this error. The underlying cause is in the broker's log.
    return errorResult("COORDINATOR_LOAD_IN_PROGRESS");
  }
}
