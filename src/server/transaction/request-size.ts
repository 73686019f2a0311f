import { ProtocolError } from "../../protocol/errors/kafka-error.ts";

/** Max transactions in one AddPartitionsToTxn or WriteTxnMarkers request. Each may need a write. */
export const MAX_TRANSACTIONS_PER_REQUEST = 1_000;

/** Throws ProtocolError, which closes the connection, if a request exceeds the limit. */
export function checkRequestSize(transactions: readonly unknown[]): void {
  if (transactions.length > MAX_TRANSACTIONS_PER_REQUEST) {
    const message = `A request may name at most ${MAX_TRANSACTIONS_PER_REQUEST} transactions`;
    throw new ProtocolError("too-large", message);
  }
}
