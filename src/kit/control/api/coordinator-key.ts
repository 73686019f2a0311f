import { ClusterError } from "../../../client/errors.ts";
import type { CoordinatorKey } from "./types.ts";

/** Returns the one key that the input gives. Throws INVALID_ARGUMENT if it gives none or both. */
export function coordinatorKeyOf(
  operation: string,
  { group, transactionalId }: { readonly group?: unknown; readonly transactionalId?: unknown },
): CoordinatorKey {
  if (typeof group === "string" && transactionalId === undefined) return { group };
  if (typeof transactionalId === "string" && group === undefined) return { transactionalId };
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${operation}: expected either a group or a transactional id`,
  );
}
