import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { AddOffsetsToTxnRequest } from "../../../protocol/messages/25-add-offsets-to-txn.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { GROUP_METADATA_TOPIC } from "../../../protocol/topic-names.ts";
import { withFencingError } from "../../transaction/commands.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import { partitionSetOf } from "../../transaction/metadata.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

export interface AddOffsetsToTxnDependencies {
  readonly transactions: TransactionCoordinator;
  readonly coordinator: Pick<GroupCoordinator, "partitionFor">;
  /** Creates the internal topic if it does not exist. Rejects with KafkaError. */
  readonly ensureInternalTopic: (name: string) => Promise<void>;
}

/**
 * AddOffsetsToTxn, versions 0-4: adds the group's partition of `__consumer_offsets` to a producer's
 * transaction, before TxnOffsetCommit. Only the classic protocol uses it.
 *
 * - v2: PRODUCER_FENCED
 * - v4: TRANSACTION_ABORTABLE
 */
export function addOffsetsToTxnHandler(
  deps: AddOffsetsToTxnDependencies,
): TypedApiHandler<typeof APIS.addOffsetsToTxn.request, typeof APIS.addOffsetsToTxn.response> {
  const rights = { transactionalId: "Write", group: "Read" } as const;
  return handlerFor(APIS.addOffsetsToTxn, rights, async (request, { apiVersion }) => {
    const error = withFencingError(await addOffsets(deps, request), apiVersion >= 2);
    return { throttleTimeMs: 0, errorCode: errorCode(error) };
  });
}

async function addOffsets(
  { transactions, coordinator, ensureInternalTopic }: AddOffsetsToTxnDependencies,
  { groupId, ...producer }: AddOffsetsToTxnRequest,
): Promise<ErrorName> {
  try {
    // The producer looks for the group coordinator only after this request.
    await ensureInternalTopic(GROUP_METADATA_TOPIC);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return "COORDINATOR_NOT_AVAILABLE";
  }
  const partitionIndex = coordinator.partitionFor(groupId);
  if (partitionIndex === null) return "COORDINATOR_NOT_AVAILABLE";
  const partitions = partitionSetOf([[GROUP_METADATA_TOPIC, [partitionIndex]]]);
  return transactions.addPartitions({ partitions, transactionVersion: 0, ...producer });
}
