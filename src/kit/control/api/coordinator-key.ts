import { ClusterError } from "../../../client/errors.ts";
import type { CoordinatorKey } from "./types.ts";

type KeyFields = Partial<Record<"group" | "topic" | "partition" | "transactionalId", unknown>>;

/** Returns the one key that the input gives. Throws INVALID_ARGUMENT if it gives none, several or a part of one. */
export function coordinatorKeyOf(
  operation: string,
  { group, topic, partition, transactionalId }: KeyFields,
): CoordinatorKey {
  const invalid = (expected: string) =>
    new ClusterError("INVALID_ARGUMENT", `${operation}: expected ${expected}`);
  if (typeof transactionalId === "string" && (group ?? topic ?? partition) === undefined)
    return { transactionalId };
  if (typeof group !== "string" || transactionalId !== undefined)
    throw invalid("either a group or a transactional id");
  if (topic === undefined && partition === undefined) return { group };
  if (typeof topic === "string" && typeof partition === "number")
    return { group, topic, partition };
  throw invalid("both a topic and a partition for a share coordinator");
}

/** Returns the words for a coordinator, such as `coordinator of group billing`. */
export function describeCoordinator(key: CoordinatorKey): string {
  if ("topic" in key)
    return `share coordinator of group ${key.group} for ${key.topic}-${key.partition}`;
  return `coordinator of ${"group" in key ? `group ${key.group}` : `transactional id ${key.transactionalId}`}`;
}
