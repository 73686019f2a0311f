import { type Api, APIS } from "../../protocol/apis.ts";
import { type Key, type Layout, requestLayout } from "../../protocol/requests/layout.ts";

/**
 * The APIs that a request fault may name: all that the broker serves. The list lets another process
 * validate a rule without loading the handlers, and a unit test keeps it equal to them.
 */
export const SERVED_APIS: readonly Api[] = Object.values(APIS).toSorted((a, b) => a.key - b.key);

/** The keys from which each condition of a rule gets its value. */
const KEYS_OF_CONDITION = {
  topic: ["topic", "topicId", "resourceName"],
  partition: ["partition"],
  group: ["groupId", "key", "resourceName"],
  transactionalId: ["transactionalId", "key"],
} as const;

/** Whether an API's requests can name a topic, a partition, a group or a transactional id. */
export function canName(api: Api, condition: keyof typeof KEYS_OF_CONDITION): boolean {
  const keys = keysIn(requestLayout(api.request, api.maxVersion));
  return KEYS_OF_CONDITION[condition].some((key) => keys.includes(key));
}

function keysIn({ keys, list }: Layout): Key[] {
  const own = keys.map(({ key }) => key);
  if (list === null) return own;
  return [...own, ...(list.kind === "keys" ? [list.key] : keysIn(list.entry))];
}
