import { actionNamed } from "../../../intercept/faults/actions.ts";
import type { ClusterHistory } from "./cluster-history.ts";
import type { Send } from "./sends.ts";

/** The errors with which a broker rejects a batch before it appends it. */
const REJECTIONS: ReadonlySet<Send["error"]> = new Set([
  "NOT_ENOUGH_REPLICAS",
  "MESSAGE_TOO_LARGE",
  "RECORD_LIST_TOO_LARGE",
  "INVALID_RECORD",
  "INVALID_TIMESTAMP",
  "CORRUPT_MESSAGE",
  "TOPIC_AUTHORIZATION_FAILED",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
] as const);

/** Whether a send is known to have failed before its batch was appended. */
export function wasRejected(cluster: ClusterHistory, send: Send): boolean {
  const action = actionNamed(cluster.requestFault(send.faultId)?.kind);
  // This fault lets the broker handle the request, and then replaces the response with an error. The batch may have been
  // appended.
  if (action?.effect === "full" && action.parameters.includes("error")) return false;
  return REJECTIONS.has(send.error) || action?.effect === "none";
}
