// Decides whether a held request is one that a session waits for, and finds its partition.
import { must } from "../../../../base/assert.ts";
import { Pending } from "../../../../client/wait.ts";
import {
  type HeldRequest,
  NO_PARTITION,
  type RequestQuery,
  TRIGGER_APIS,
  type TriggerApi,
} from "../../../../faults/model/fault-target.ts";
import { actsAs } from "../../../../intercept/faults/rules.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import type { CoordinatorKey } from "../../../control/api/types.ts";
import type { GatedRequest } from "../../../wire/request-gate.ts";
import type { PartitionId, SupervisedNode } from "../../nodes/node.ts";
import type { Snapshot } from "./snapshot.ts";

/** A request that a node of the cluster holds. */
export type NodeRequest = GatedRequest<SupervisedNode>;

type Server = (typeof TRIGGER_APIS)[TriggerApi];

type Location = Pick<HeldRequest, "topic" | "partition" | "leader" | "replicas">;

/** From this version of Fetch on, a follower serves consumers too (KIP-392). */
const FIRST_FOLLOWER_FETCH_VERSION = 11;

/**
 * Returns null if the query excludes the request, or if the node cannot serve it. `takeView`
 * returns the node's own view, which decides that. It costs a round trip, so it is called last.
 */
export async function locate(
  request: NodeRequest,
  query: RequestQuery,
  takeView: () => Promise<Snapshot>,
): Promise<Omit<HeldRequest, "id"> | null> {
  const { groups, transactionalIds, clientId, sender } = request;
  const api = must(
    query.apis.find((each) => actsAs(request, each)),
    "only the APIs of the query are held",
  );
  const server =
    api === "InitProducerId" && transactionalIds.length === 0 ? "any" : TRIGGER_APIS[api];
  const topics = request.topics.filter(({ topic }) => topic === (query.topic ?? topic));
  if (isExcluded(request, server, query) || (server === "leader" && topics.length === 0))
    return null;
  const node = request.node.id;
  const common = {
    api,
    groups,
    transactionalIds,
    partitions: partitionsIn(request).map(({ topic, partition }) => `${topic}-${partition}`),
    clientId,
    clientPort: sender.port,
    isAcksAll: sender.acks === -1,
    node,
    ...(request.api === "ShareFetch" && { lockMs: sender.timeoutMs }),
  };
  if (server === "any") return { ...common, ...NO_PARTITION, leader: node, replicas: [node] };
  const snapshot = await takeView();
  const isAcknowledgement = api === "OffsetCommit" && request.api !== api;
  const location = isAcknowledgement
    ? shareStateOf(request, snapshot)
    : locationOf({ ...request, topics }, server, query, snapshot);
  return location && { ...common, ...location };
}

/** Returns the partition for which the request's node serves it, or null if there is none. */
function locationOf(
  request: NodeRequest,
  server: Server,
  query: RequestQuery,
  snapshot: Snapshot,
): Location | null {
  const node = request.node.id;
  const key = coordinatorKeyOf(server, request);
  const named = server === "leader" ? request.topics : coordinatorTopicsOf(key, snapshot);
  const views = snapshot.partitions.filter(
    (each) => each.partition === (query.partition ?? each.partition) && names(named, each),
  );
  const followerMayServe =
    request.api === "Fetch" && request.apiVersion >= FIRST_FOLLOWER_FETCH_VERSION;
  const view =
    views.find(({ leader }) => leader === node) ??
    views.find(
      ({ leader, replicas }) => followerMayServe && leader !== null && replicas.includes(node),
    );
  return withLeader(view);
}

/** Returns the partition of `__share_group_state` that is to store an acknowledgement, or null if its node is not the leader. */
function shareStateOf(request: NodeRequest, snapshot: Snapshot): Location | null {
  const viewOf = ({ topic, partition }: PartitionId) =>
    snapshot.partitions.find((each) => each.topic === topic && each.partition === partition);
  const led = partitionsIn(request).find((id) => viewOf(id)?.leader === request.node.id);
  const [group = ""] = request.groups;
  const id = led && snapshot.findCoordinatorPartition({ group, ...led });
  return id === undefined || id instanceof Pending ? null : withLeader(viewOf(id));
}

function withLeader(view: PartitionView | undefined): Location | null {
  if (view === undefined || view.leader === null) return null;
  const { topic, partition, leader, replicas } = view;
  return { topic, partition, leader, replicas };
}

export function names(topics: NodeRequest["topics"], { topic, partition }: PartitionId): boolean {
  return topics.some((each) => each.topic === topic && each.partitions.includes(partition));
}

/** Returns the partitions that a request names. */
export function partitionsIn({ topics }: NodeRequest): PartitionId[] {
  return topics.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  );
}

function isExcluded(request: NodeRequest, server: Server, query: RequestQuery): boolean {
  if (request.clientId === query.exceptClientId) return true;
  if (query.hasSeveralPartitions === true && partitionsIn(request).length < 2) return true;
  const isForGroups = server === "group" || server === "transaction" || request.groups.length > 0;
  return isForGroups && query.group !== undefined && !request.groups.includes(query.group);
}

function coordinatorKeyOf(server: Server, request: NodeRequest): CoordinatorKey {
  const [group = ""] = request.groups;
  const [transactionalId = ""] = request.transactionalIds;
  return server === "group" ? { group } : { transactionalId };
}

/** Returns the partition of an internal topic whose leader must serve a request to a coordinator. */
function coordinatorTopicsOf(key: CoordinatorKey, snapshot: Snapshot): NodeRequest["topics"] {
  const id = snapshot.findCoordinatorPartition(key);
  return id instanceof Pending ? [] : [{ topic: id.topic, partitions: [id.partition] }];
}
