import { clampInt64 } from "../../../base/int64.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import type { VerifyWrite } from "../../transaction/contract.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { commitKnownPartitions } from "./offset-commits.ts";

/**
 * TxnOffsetCommit, versions 0-6: stores a group's offsets as part of a transaction, with an error
 * code per partition. The offsets take effect only if the transaction commits.
 *
 * The transaction coordinator first verifies that the producer has added the group with
 * AddOffsetsToTxn (KIP-890). Unknown partitions are handled as in OffsetCommit.
 *
 * - v2: leader epoch, COORDINATOR_LOAD_IN_PROGRESS
 * - v3: member id, generation and group instance id, which fence a zombie consumer (KIP-447)
 * - v4: TRANSACTION_ABORTABLE
 * - v5: adds the group to the transaction itself (`transaction.version=2`)
 * - v6: topic ids instead of names, GROUP_ID_NOT_FOUND, STALE_MEMBER_EPOCH (KIP-1319)
 */
export function txnOffsetCommitHandler(deps: {
  readonly coordinator: GroupCoordinator;
  readonly topics: TopicLookup;
  readonly verifyWrite: VerifyWrite;
}): TypedApiHandler<typeof APIS.txnOffsetCommit.request, typeof APIS.txnOffsetCommit.response> {
  const { coordinator, topics, verifyWrite } = deps;
  const rights = {
    transactionalId: "Write",
    group: "Read",
    inHandler: "Read on each topic",
  } as const;
  return handlerFor(APIS.txnOffsetCommit, rights, async (request, { apiVersion, access }) => ({
    throttleTimeMs: 0,
    topics: await commitKnownPartitions(
      topics,
      request.topics,
      { usesIds: apiVersion >= 6, access },
      async (offsets) => {
        const result = await coordinator.commitTransactionalOffsets(
          {
            apiVersion,
            transactionalId: request.transactionalId,
            producerId: clampInt64(request.producerId),
            producerEpoch: request.producerEpoch,
            groupId: request.groupId,
            generationId: request.generationIdOrMemberEpoch,
            memberId: request.memberId,
            groupInstanceId: request.groupInstanceId,
            offsets,
          },
          verifyWrite,
        );
        return result.error === null
          ? result
          : { error: errorForVersion(result.error, apiVersion) };
      },
    ),
  }));
}

/** Replaces an error that clients of this version do not handle with one that they do. */
function errorForVersion(error: ErrorName, apiVersion: number): ErrorName {
  if (error === "COORDINATOR_LOAD_IN_PROGRESS" && apiVersion < 2)
    return "COORDINATOR_NOT_AVAILABLE";
  if (error === "TRANSACTION_ABORTABLE" && apiVersion < 4) return "INVALID_TXN_STATE";
  return error;
}
