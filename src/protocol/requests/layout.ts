import { type Field, type Fields, includesVersion, type Message } from "../codec/schema.ts";

// Finds the topics, partitions and groups in the schema of any API. Kafka's schemas use a small
// vocabulary for them, so a new API needs at most a new word in one of the tables below.

/** A decoded request or an unencoded response of any API, or a struct inside one. */
export type Struct = Readonly<Record<string, unknown>>;

/** The entity that a field identifies. A request and its response may name it differently. */
export type Key = (typeof KEY_FIELDS)[keyof typeof KEY_FIELDS];

/** The fields that identify an entry of a list, or the subject of a whole request. */
const KEY_FIELDS = {
  name: "topic",
  topic: "topic",
  topicName: "topic",
  topicId: "topicId",
  index: "partition",
  partition: "partition",
  partitionId: "partition",
  partitionIndex: "partition",
  groupId: "groupId",
  memberId: "memberId",
  groupInstanceId: "groupInstanceId",
  key: "key",
  keyType: "keyType",
  resourceType: "resourceType",
  resourceName: "resourceName",
  feature: "feature",
  entity: "entity",
  user: "user",
  transactionalId: "transactionalId",
  v3AndBelowTransactionalId: "transactionalId",
  producerId: "producerId",
} as const;

/** The request fields that list bare keys, such as an array of partition indexes. */
const KEY_LISTS: Readonly<Record<string, Key>> = {
  topicNames: "topic",
  partitions: "partition",
  partitionIndexes: "partition",
  groups: "groupId",
  groupIds: "groupId",
  groupsNames: "groupId",
  coordinatorKeys: "key",
  transactionalIds: "transactionalId",
};

/** The request fields that list structs, each of which succeeds or fails on its own. */
const ENTRY_LISTS: ReadonlySet<string> = new Set([
  "topics",
  "topicData",
  "topicPartitions",
  "v3AndBelowTopics",
  "partitions",
  "partitionData",
  "groups",
  "members",
  "resources",
  "dirs",
  "featureUpdates",
  "entries",
  "transactions",
  "markers",
]);

const ERROR_FIELDS = ["errorCode", "partitionErrorCode"];

/** The structure of one version of a message, or of an entry in one of its lists. */
export interface Layout {
  /** The fields that this version includes. */
  readonly fields: Fields;
  readonly keys: readonly { readonly field: string; readonly key: Key }[];
  /** The name of the error code field, or null if there is none at this level. */
  readonly errorField: string | null;
  /** The next level, such as the topics of a request or the partitions of a topic. */
  readonly list: List | null;
}

export type List =
  | { readonly kind: "entries"; readonly field: string; readonly entry: Layout }
  | { readonly kind: "keys"; readonly field: string; readonly key: Key };

const cache = new WeakMap<Message, Layout[]>();

/** Returns the layout of a request. Its lists are those that name what the request acts on. */
export function requestLayout(request: Message, version: number): Layout {
  return cachedLayout(request, version, (field, element) => {
    if (element.fields !== null) return ENTRY_LISTS.has(field) ? "entries" : null;
    return KEY_LISTS[field] ?? null;
  });
}

/** Returns the layout of a response. Its lists are those that have a key and lead to an error code. */
export function responseLayout(response: Message, version: number): Layout {
  return cachedLayout(response, version, (_field, { fields }) =>
    fields !== null && keysOf(fields).length > 0 && hasErrorCode(fields) ? "entries" : null,
  );
}

/** Decides whether an array field is a list of entries, a list of keys, or neither. */
type Classify = (field: string, element: Field) => "entries" | Key | null;

function cachedLayout(message: Message, version: number, classify: Classify): Layout {
  const layouts = cache.get(message) ?? [];
  if (layouts.length === 0) cache.set(message, layouts);
  return (layouts[version] ??= layoutOf(message.fields, version, classify));
}

function layoutOf(allFields: Fields, version: number, classify: Classify): Layout {
  const fields = Object.fromEntries(
    Object.entries(allFields).filter(([, { options }]) =>
      includesVersion(options.versions ?? "0+", version),
    ),
  );
  const [list = null] = Object.entries(fields).flatMap(([field, { element }]): List[] => {
    const kind = element === null ? null : classify(field, element);
    if (kind === null) return [];
    if (kind !== "entries") return [{ kind: "keys", field, key: kind }];
    return [{ kind, field, entry: layoutOf(element?.fields ?? {}, version, classify) }];
  });
  const errorField = ERROR_FIELDS.find((field) => field in fields) ?? null;
  return { fields, keys: keysOf(fields), errorField, list };
}

function keysOf(fields: Fields): Layout["keys"] {
  return Object.entries(KEY_FIELDS).flatMap(([field, key]) =>
    field in fields ? [{ field, key }] : [],
  );
}

function hasErrorCode(fields: Fields): boolean {
  return Object.entries(fields).some(
    ([name, { element }]) => ERROR_FIELDS.includes(name) || hasErrorCode(element?.fields ?? {}),
  );
}
