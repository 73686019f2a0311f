import { APIS } from "../../../protocol/apis.ts";
import type { OpenTransaction } from "../../api/types.ts";
import type { Broker } from "../../../client/cluster-client.ts";
import { checked } from "./errors.ts";

const OPEN_STATES = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/** Reads the open transactions that a broker coordinates. Throws ClusterError. */
export async function readOpenTransactions({
  nodeId,
  send,
}: Broker): Promise<readonly OpenTransaction[]> {
  const listing = await send(APIS.listTransactions, 0, {
    stateFilters: OPEN_STATES,
    producerIdFilters: [],
  });
  const transactionalIds = checked("list the transactions", listing).transactionStates.map(
    ({ transactionalId }) => transactionalId,
  );
  if (transactionalIds.length === 0) return [];
  const { transactionStates } = await send(APIS.describeTransactions, 0, { transactionalIds });
  return transactionStates
    .filter((each) => each.errorCode === 0 && OPEN_STATES.includes(each.transactionState))
    .map((each) => ({
      transactionalId: each.transactionalId,
      state: each.transactionState,
      producerId: each.producerId,
      producerEpoch: each.producerEpoch,
      coordinator: nodeId,
      startMs: each.transactionStartTimeMs,
      timeoutMs: each.transactionTimeoutMs,
      topics: each.topics,
    }));
}
