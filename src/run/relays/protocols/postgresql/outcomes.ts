// The errors that a relay gives to PostgreSQL's clients, each in the words of the server.
import type { Failure } from "../protocol.ts";
import { encode, errorResponse } from "./messages.ts";

export const SHUTDOWN = "57P01";
export const DEADLOCK = "40P01";

/** The error that an open connection gets in a fast shutdown. */
export const TERMINATED = fatal(SHUTDOWN, "terminating connection due to administrator command");
/** The error that a new connection gets. */
export const SHUTTING_DOWN = fatal("57P03", "the database system is shutting down");
export const DEADLOCK_DETECTED = errorResponse("ERROR", DEADLOCK, "deadlock detected");
/** The ParameterStatus with which a server reports that it has become read-only. */
export const READ_ONLY_STATUS = encode("S", "default_transaction_read_only\0on\0");

/**
 * A portal that does not exist. For a deadlock, the server is told to run it in place of the statement. So the server
 * itself aborts the transaction, skips the rest of the batch and reports its status, and the relay only rewords the
 * error.
 */
export const MISSING_PORTAL = "holdfast_deadlock";
export const FAILING_EXECUTE = encode("E", `${MISSING_PORTAL}\0\0\0\0\0`);

/** Returns a Query that runs these statements, and then fails. */
export function failingQuery(before: string): Buffer {
  return encode("Q", `${before}FETCH ${MISSING_PORTAL}\0`);
}

function fatal(status: string, text: string): Failure {
  return { kind: "farewell", status, bytes: errorResponse("FATAL", status, text) };
}
