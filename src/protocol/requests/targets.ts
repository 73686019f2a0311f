import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import type { Key, Layout, List, Struct } from "./layout.ts";

/**
 * One thing that a request acts on, such as a partition of a topic for a group: the keys of an
 * innermost list entry and of all the levels around it.
 */
export type Target = { readonly [K in Key]?: unknown };

/** A target in the terms of a fault rule. A field is undefined if the target has no such part. */
export interface TargetName {
  readonly topic: string | undefined;
  readonly partition: number | undefined;
  readonly group: string | undefined;
  readonly transactionalId: string | undefined;
}

/** Kafka's `ConfigResource.Type.TOPIC` and `GROUP`, and `CoordinatorType.GROUP` and `TRANSACTION`. */
export const TOPIC_RESOURCE = 2;
export const GROUP_RESOURCE = 32;
const GROUP_COORDINATOR = 0;
const TRANSACTION_COORDINATOR = 1;

/** Lists the targets of a message in order. A message or entry with an empty list is one target. */
export function targetsOf(struct: Struct, layout: Layout, outer: Target = {}): Target[] {
  if ("upsertions" in layout.fields) return scramUsersOf(struct);
  const target = withKeys(outer, struct, layout);
  const { list } = layout;
  const elements = elementsOf(struct, list);
  if (list === null || elements.length === 0) return [target];
  return list.kind === "keys"
    ? elements.map((element) => withKey(target, list.key, element))
    : elements.flatMap((element) => targetsOf(asEntry(element), list.entry, target));
}

/**
 * Copies a message without the targets that `isRemoved` selects, and without the entries that this
 * leaves empty. The message's own fields are always kept.
 */
export function withoutTargets(
  struct: Struct,
  layout: Layout,
  isRemoved: (target: Target) => boolean,
  outer: Target = {},
): Struct {
  const target = withKeys(outer, struct, layout);
  const { list } = layout;
  const elements = elementsOf(struct, list);
  if (list === null || elements.length === 0) return struct;
  const kept =
    list.kind === "keys"
      ? elements.filter((element) => !isRemoved(withKey(target, list.key, element)))
      : elements
          .map(asEntry)
          .filter((entry) => !targetsOf(entry, list.entry, target).every(isRemoved))
          .map((entry) => withoutTargets(entry, list.entry, isRemoved, target));
  return { ...struct, [list.field]: kept };
}

/**
 * Names a target. An unknown topic id, as of a topic that was just created or deleted, falls back to
 * the name beside it, and then to the id itself.
 */
export function nameOf(
  target: Target,
  topicNameOf: (topicId: Uuid) => string | undefined,
): TargetName {
  const { partition, resourceType, resourceName } = target;
  // Every `topicId` field has the type uuid.
  const topicId = (target.topicId ?? ZERO_UUID) as Uuid;
  const topic = textOf(resourceType === TOPIC_RESOURCE ? resourceName : target.topic);
  return {
    topic: topicId === ZERO_UUID ? topic : (topicNameOf(topicId) ?? nonEmpty(topic) ?? topicId),
    partition: typeof partition === "number" ? partition : undefined,
    group: textOf(groupOf(target)),
    transactionalId: textOf(
      target.keyType === TRANSACTION_COORDINATOR ? target.key : target.transactionalId,
    ),
  };
}

/** The elements of a message's or entry's list. A null list, which means "all", has none. */
export function elementsOf(struct: Struct, list: List | null): readonly unknown[] {
  const elements = list === null ? null : struct[list.field];
  return Array.isArray(elements) ? elements : [];
}

/** Narrows an element of a list of entries. */
export function asEntry(element: unknown): Struct {
  // The layout comes from the schema with which the message was decoded or will be encoded.
  return element as Struct;
}

/** The targets of AlterUserScramCredentials, the only request that spreads them over two lists. */
function scramUsersOf({ deletions, upsertions }: Struct): Target[] {
  return [deletions, upsertions].flat().map((change) => ({ user: asEntry(change)["name"] }));
}

function groupOf(target: Target): unknown {
  if (target.resourceType === GROUP_RESOURCE) return target.resourceName;
  // FindCoordinator v0 has no key type, and finds only group coordinators.
  const isGroupKey = (target.keyType ?? GROUP_COORDINATOR) === GROUP_COORDINATOR;
  return target.groupId ?? (isGroupKey ? target.key : undefined);
}

/** Adds the keys of a message or entry to those of the levels around it. */
export function withKeys(outer: Target, struct: Struct, { keys }: Layout): Target {
  const target: Partial<Record<Key, unknown>> = Object.assign({}, outer);
  for (const { field, key } of keys) target[key] = struct[field];
  return target;
}

function withKey(outer: Target, key: Key, value: unknown): Target {
  return Object.assign({}, outer, { [key]: value });
}

function nonEmpty(text: string | undefined): string | undefined {
  return text === "" ? undefined : text;
}

function textOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}
