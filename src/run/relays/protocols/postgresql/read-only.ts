// Makes the server run a round trip in a read-only transaction, so that the server itself decides what is a write.
import { encode, HEADER_BYTES } from "./messages.ts";
import type { RoundTrip } from "./responses.ts";

/**
 * It ends with the transaction. A config of the session would outlive the fault: behind a pooler such as PgBouncer, other
 * clients get that session next. `SET TRANSACTION` would raise a warning outside of a transaction block.
 */
const SET = "SET transaction_read_only = on;";
const NAME = "holdfast_read_only";
/** The client may still need its unnamed statement and portal. The first Close removes what a cancelled run has left. */
const EXTENDED_SET = [
  encode("C", `S${NAME}\0`),
  encode("P", `${NAME}\0${SET}\0\0\0`),
  encode("B", `${NAME}\0${NAME}\0\0\0\0\0\0\0`),
  encode("E", `${NAME}\0\0\0\0\0`),
  encode("C", `P${NAME}\0`),
  encode("C", `S${NAME}\0`),
];
/** An aborted transaction would reject the `SET` before its end. `OTHER` includes `DISCARD ALL`, which must run alone. */
const PASSED_UNCHANGED = new Set(["COMMIT", "ROLLBACK", "OTHER"]);

/** Returns `Request.toReadOnly` for a round trip whose first statement has this operation. */
export function readOnlyOf(trip: RoundTrip, operation: string, messages: readonly Buffer[]) {
  if (trip.isCopyData || PASSED_UNCHANGED.has(operation)) return undefined;
  return (): Buffer => {
    const query = messages.find((message) => message.toString("latin1", 0, 1) === "Q");
    trip.ownResponseTypes = query === undefined ? "312C33" : "C";
    if (query === undefined) return Buffer.concat([...EXTENDED_SET, ...messages]);
    const longer = encode("Q", SET + query.toString("latin1", HEADER_BYTES));
    // The rest of a large Query may still be on its way.
    longer.writeInt32BE(query.readInt32BE(1) + SET.length, 1);
    return Buffer.concat(messages.with(messages.indexOf(query), longer));
  };
}
