import type { TopicKey } from "../../../intercept/ledger/partitions.ts";
import { assignedPartitionsIn } from "../../../intercept/ledger/requests.ts";
import { type Api, APIS } from "../../../protocol/apis.ts";
import type { Infer, Message } from "../../../protocol/codec/schema.ts";
import type { Struct } from "../../../protocol/requests/layout.ts";

// The topics that the ledger may record for a message, and that the proxy must therefore know beforehand.

type Lister = (message: Struct) => readonly TopicKey[];

const IN_REQUEST = new Map<Api, Lister>([
  inRequest(APIS.produce, ({ topicData }) => topicData),
  inRequest(APIS.fetch, ({ topics }) =>
    topics.map(({ topic: name, topicId }) => ({ name, topicId })),
  ),
  inRequest(APIS.listOffsets, ({ topics }) => topics),
  inRequest(APIS.offsetCommit, ({ topics }) => topics),
  inRequest(APIS.txnOffsetCommit, ({ topics }) => topics),
  inRequest(APIS.deleteRecords, ({ topics }) => topics),
  inRequest(APIS.shareFetch, ({ topics }) => topics),
  inRequest(APIS.shareAcknowledge, ({ topics }) => topics),
]);

const IN_RESPONSE = new Map<Api, Lister>([
  inResponse(APIS.offsetFetch, ({ topics, groups }) => [
    ...topics,
    ...groups.flatMap((group) => group.topics),
  ]),
  inResponse(APIS.syncGroup, ({ protocolType, assignment }) =>
    protocolType === "consumer"
      ? assignedPartitionsIn(assignment).map(({ topic: name }) => ({ name }))
      : [],
  ),
  inResponse(APIS.consumerGroupHeartbeat, ({ assignment }) => assignment?.topicPartitions ?? []),
  inResponse(APIS.shareGroupHeartbeat, ({ assignment }) => assignment?.topicPartitions ?? []),
]);

const REPLACED = new Map<Api, Lister>([
  inResponse(APIS.createTopics, ({ topics }) => topics.map(({ name }) => ({ name }))),
  inResponse(APIS.deleteTopics, ({ responses }) =>
    responses.map(({ name, topicId }) => (name === null ? { topicId } : { name })),
  ),
]);

/** Lists the topics whose names may have another id after this response. */
export function topicsReplacedBy(api: Api, response: Struct): readonly TopicKey[] {
  return REPLACED.get(api)?.(response) ?? [];
}

export function topicsInRequest(api: Api, request: Struct): readonly TopicKey[] {
  return IN_REQUEST.get(api)?.(request) ?? [];
}

export function topicsInResponse(api: Api, response: Struct): readonly TopicKey[] {
  return IN_RESPONSE.get(api)?.(response) ?? [];
}

function inRequest<Req extends Message>(
  api: Api<Req>,
  list: (request: Infer<Req>) => readonly TopicKey[],
): [Api, Lister] {
  // The function is only called with requests of `api`.
  return [api, list as Lister];
}

function inResponse<Res extends Message>(
  api: Api<Message, Res>,
  list: (response: Infer<Res>) => readonly TopicKey[],
): [Api, Lister] {
  // The function is only called with responses of `api`.
  return [api, list as Lister];
}
