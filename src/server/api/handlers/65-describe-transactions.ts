import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { DescribeTransactionsResponse } from "../../../protocol/messages/65-describe-transactions.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { Access } from "../../security/acl/access.ts";

type Described = DescribeTransactionsResponse["transactionStates"][number];

/**
 * DescribeTransactions, version 0: returns the state, producer and partitions of transactional ids
 * that this broker coordinates (KIP-664). An id that the request repeats is described once, so that
 * a small request cannot cause a huge response.
 */
export function describeTransactionsHandler(deps: {
  readonly transactions: TransactionCoordinator;
}): TypedApiHandler<
  typeof APIS.describeTransactions.request,
  typeof APIS.describeTransactions.response
> {
  const rights = { inHandler: "Describe on each transactional id, and on a topic to list it" };
  return handlerFor(APIS.describeTransactions, rights, async ({ transactionalIds }, { access }) => {
    const all = await deps.transactions.describeTransactions([...new Set(transactionalIds)]);
    return { throttleTimeMs: 0, transactionStates: all.map((each) => visiblePart(each, access)) };
  });
}

function visiblePart(described: Described, access: Access): Described {
  const { transactionalId } = described;
  if (access.authorize("Describe", "TransactionalId", transactionalId)) {
    const topics = described.topics.filter(({ topic }) =>
      access.allows("Describe", "Topic", topic),
    );
    return { ...described, topics };
  }
  return {
    transactionalId,
    errorCode: errorCode("TRANSACTIONAL_ID_AUTHORIZATION_FAILED"),
    transactionState: "",
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0,
    producerId: 0,
    producerEpoch: 0,
    topics: [],
  };
}
