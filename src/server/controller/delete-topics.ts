import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import type { DeleteTopicsResponse } from "../../protocol/messages/20-delete-topics.ts";
import {
  apiError,
  type ApiError,
  type ControllerResult,
  errorFields,
  metadataRecord,
} from "./core/controller.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { Access } from "../security/acl/access.ts";

export type DeletableTopicResult = DeleteTopicsResponse["responses"][number];

/** Identifies a topic by name or, if `name` is null, by id. */
export interface TopicReference {
  readonly name: string | null;
  readonly topicId: Uuid;
}

/**
 * Handles DeleteTopics with the errors and messages of Kafka's ControllerApis. A topic that is
 * listed twice, by name or by id, is rejected and not deleted. Results are in request order.
 */
export function deleteTopics(
  image: MetadataImage,
  references: readonly TopicReference[],
  access: Access,
): ControllerResult<readonly DeletableTopicResult[]> {
  const counts = new Map<string, number>();
  for (const reference of references) {
    const key = referenceKey(reference);
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  const requested: RequestedTopics = {
    names: new Set(references.flatMap(({ name }) => name ?? [])),
    ids: new Set(references.flatMap(({ name, topicId }) => (name === null ? [topicId] : []))),
  };
  const records: Buffer[] = [];
  const seen = new Set<string>();
  const response: DeletableTopicResult[] = [];
  for (const reference of references) {
    const key = referenceKey(reference);
    if (seen.has(key)) continue;
    seen.add(key);
    const denial = denialOf(image, reference, access);
    if (denial !== null) {
      response.push(denial);
      continue;
    }
    const isRepeated = (counts.get(key) ?? 0) > 1;
    const found = isRepeated ? repeatedError(reference) : find(image, reference, requested);
    if ("message" in found) {
      response.push(deleteTopicError(reference, found));
    } else {
      records.push(metadataRecord("removeTopic", { topicId: found.topicId }));
      response.push({ ...found, errorCode: 0, errorMessage: null });
    }
  }
  return { records, response };
}

/** Builds the DeleteTopics result for a topic that failed. */
export function deleteTopicError(reference: TopicReference, error: ApiError): DeletableTopicResult {
  return { ...reference, ...errorFields(error) };
}

/**
 * Returns the result for a topic that the client may not delete, or null if it may. Only a client that
 * may describe the topic learns whether its name exists, or which name its id has.
 */
function denialOf(
  image: MetadataImage,
  reference: TopicReference,
  access: Access,
): DeletableTopicResult | null {
  const name = reference.name ?? image.topicsById.get(reference.topicId)?.name;
  if (name === undefined || access.allows("Delete", "Cluster")) return null;
  const error = apiError("TOPIC_AUTHORIZATION_FAILED");
  const mayDelete = access.authorize("Delete", "Topic", name);
  if (mayDelete && reference.name === null) return null;
  if (!access.authorize("Describe", "Topic", name)) return deleteTopicError(reference, error);
  if (mayDelete || !image.topicsByName.has(name)) return null;
  return deleteTopicError({ name, topicId: reference.topicId }, error);
}

function referenceKey({ name, topicId }: TopicReference): string {
  return name === null ? `id ${topicId}` : `name ${name} ${topicId}`;
}

function repeatedError({ name, topicId }: TopicReference): ApiError {
  if (name === null && topicId === ZERO_UUID) return unnamed();
  return apiError("INVALID_REQUEST", `Duplicate topic ${name === null ? "id" : "name"}.`);
}

/** The topic names and topic ids that a request lists. */
interface RequestedTopics {
  readonly names: ReadonlySet<string>;
  readonly ids: ReadonlySet<Uuid>;
}

function unnamed(): ApiError {
  return apiError("INVALID_REQUEST", "Neither topic name nor id were specified.");
}

function find(
  image: MetadataImage,
  { name, topicId }: TopicReference,
  requested: RequestedTopics,
): { readonly name: string; readonly topicId: Uuid } | ApiError {
  if (name === null) {
    if (topicId === ZERO_UUID) return unnamed();
    const topic = image.topicsById.get(topicId);
    if (topic === undefined) return apiError("UNKNOWN_TOPIC_ID");
    return requested.names.has(topic.name)
      ? apiError(
          "INVALID_REQUEST",
          "The provided topic id maps to a name that was already supplied.",
        )
      : pick(topic);
  }
  if (topicId !== ZERO_UUID) {
    return apiError("INVALID_REQUEST", "You may not specify both topic name and topic id.");
  }
  const topic = image.topicsByName.get(name);
  if (topic === undefined) return apiError("UNKNOWN_TOPIC_OR_PARTITION");
  if (requested.ids.has(topic.topicId)) {
    return apiError(
      "INVALID_REQUEST",
      "The provided topic name maps to an ID that was already supplied.",
    );
  }
  return pick(topic);
}

function pick({ name, topicId }: { readonly name: string; readonly topicId: Uuid }) {
  return { name, topicId };
}
