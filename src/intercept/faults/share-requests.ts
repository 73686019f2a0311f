// The requests of share consumers (KIP-932), in the terms that faults and checks use for any consumer.
import type { Uuid } from "../../base/ids.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorCode } from "../../protocol/errors/kafka-error.ts";
import type {
  ShareFetchRequest,
  ShareFetchResponse,
} from "../../protocol/messages/78-share-fetch.ts";
import type { Target } from "../../protocol/requests/targets.ts";
import type { Call, CallResult } from "../call.ts";
import { ACTIONS } from "./actions.ts";
import type { ErrorRule } from "./rules.ts";

/** A partition of a share session. */
interface SessionPartition extends Target {
  readonly topicId: Uuid;
  readonly partition: number;
}

/** A ShareFetch or ShareAcknowledge request. */
export interface ShareRequest {
  /** The partitions with acknowledgements, and then the others that it reads. */
  readonly targets: readonly SessionPartition[];
  readonly acknowledged: readonly SessionPartition[];
  /** The APIs whose work it does. A broker finds a partition's start offset at its first fetch, as ListOffsets does. */
  readonly roles: readonly string[];
}

const ACKNOWLEDGING = ["ShareAcknowledge", "OffsetCommit"];

/** The partitions of a connection's share session. A ShareFetch lists only those that it adds or acknowledges. */
export class ShareSession {
  readonly #partitions = new Map<string, SessionPartition>();

  /** Applies a request to the session, and describes it. Returns null for any other API. */
  read({ api, request }: Call): ShareRequest | null {
    if (api !== APIS.shareFetch && api !== APIS.shareAcknowledge) return null;
    // ShareAcknowledge has the same fields, as far as they are read for it.
    const { groupId, topics, shareSessionEpoch, forgottenTopicsData } =
      request as ShareFetchRequest;
    const listed = topics.flatMap(({ topicId, partitions }) =>
      partitions.map(({ partitionIndex: partition, acknowledgementBatches: { length } }) => ({
        target: { groupId, topicId, partition },
        isAcknowledged: length > 0,
      })),
    );
    const acknowledged = listed.flatMap((each) => (each.isAcknowledged ? each.target : []));
    const roles = acknowledged.length > 0 ? ACKNOWLEDGING : [];
    if (api === APIS.shareAcknowledge) return { targets: acknowledged, acknowledged, roles };
    const session = this.#partitions;
    if (shareSessionEpoch === 0) session.clear();
    const knownCount = session.size;
    for (const { target } of listed) session.set(keyOf(target), target);
    const lookup = session.size > knownCount ? ["ListOffsets"] : [];
    for (const { topicId, partitions } of forgottenTopicsData)
      for (const partition of partitions) session.delete(keyOf({ topicId, partition }));
    const all = new Map([...acknowledged, ...session.values()].map((each) => [keyOf(each), each]));
    return { targets: [...all.values()], acknowledged, roles: ["Fetch", ...roles, ...lookup] };
  }
}

/**
 * Fails some partitions of a request: their acknowledgements and, unless the rule is only for those, their fetch. The
 * handler always gets the request, because the session's epoch must advance.
 */
export async function failShareRequest(
  call: Call,
  { targets, acknowledged }: ShareRequest,
  rule: ErrorRule,
  isFailed: (target: Target) => boolean,
): Promise<CallResult> {
  const isFetch = call.api === APIS.shareFetch;
  const failsFetch = isFetch && !ACKNOWLEDGING.includes(rule.api ?? "");
  // The request was decoded with the schema of its API.
  const request = call.request as ShareFetchRequest;
  const topics = request.topics.map(({ topicId, partitions }) => ({
    topicId,
    partitions: partitions.map((each) =>
      isFailed({ groupId: request.groupId, topicId, partition: each.partitionIndex })
        ? { ...each, acknowledgementBatches: [] }
        : each,
    ),
  }));
  const remainder = { ...request, topics, ...(failsFetch && { maxRecords: 0, maxWaitMs: 0 }) };
  const served = await call.handle(ACTIONS[rule.action].effect === "full" ? request : remainder);
  if (typeof served === "symbol" || served["errorCode"] !== 0) return served;
  const results = new Map<string, { topicId: Uuid; result: object }>();
  for (const { topicId, partitions } of (served as ShareFetchResponse).responses)
    for (const result of partitions)
      results.set(keyOf({ topicId, partition: result.partitionIndex }), { topicId, result });
  const code = errorCode(rule.error);
  const change = (partitions: readonly SessionPartition[], fields: object): void => {
    for (const each of partitions.filter(isFailed)) {
      const { result = emptyResultOf(each) } = results.get(keyOf(each)) ?? {};
      results.set(keyOf(each), { topicId: each.topicId, result: { ...result, ...fields } });
    }
  };
  change(acknowledged, isFetch ? { acknowledgeErrorCode: code } : { errorCode: code });
  if (failsFetch) change(targets, { errorCode: code, ...NO_RECORDS });
  const responses = Array.from(
    Map.groupBy(results.values(), ({ topicId }) => topicId),
    ([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(({ result }) => result) }),
  );
  return { ...served, responses };
}

const NO_RECORDS = { records: Buffer.alloc(0), acquiredRecords: [] };

function emptyResultOf({ partition: partitionIndex }: SessionPartition): object {
  const currentLeader = { leaderId: -1, leaderEpoch: -1 };
  return { partitionIndex, errorCode: 0, acknowledgeErrorCode: 0, currentLeader, ...NO_RECORDS };
}

function keyOf({ topicId, partition }: SessionPartition): string {
  return `${topicId}/${partition}`;
}
