import { type Uuid, ZERO_UUID } from "../../../src/base/ids.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import type { OffsetCommitRequest } from "../../../src/protocol/messages/08-offset-commit.ts";
import type {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from "../../../src/protocol/messages/09-offset-fetch.ts";
import type { SimClient } from "../../../src/sim/clients/client.ts";
import type { ClientWorld, ResolvedTopic } from "../../../src/sim/clients/cluster-client.ts";
import type { GroupHistory, MemberRequest, Write } from "./group-history.ts";

/** The environment shared by all consumer group clients. */
export interface GroupWorld extends ClientWorld {
  readonly groups: GroupHistory;
  readonly topics: readonly ResolvedTopic[];
  /** Opens a connection to the coordinator's broker, retrying until it succeeds. */
  readonly connect: (clientId: string) => Promise<SimClient>;
}

/** Retriable errors which mean that the coordinator is loading or has moved. */
export const COORDINATOR_RETRY_ERRORS: ReadonlySet<string> = new Set([
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
]);
/** Errors after which the commit may or may not be in the log. */
const INDEFINITE_ERRORS = new Set(["COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR"]);
/** Expected errors which mean that the commit was definitely not written. */
const DEFINITE_ERRORS = new Set([
  "COORDINATOR_LOAD_IN_PROGRESS",
  "ILLEGAL_GENERATION",
  "UNKNOWN_MEMBER_ID",
  "FENCED_INSTANCE_ID",
  "REBALANCE_IN_PROGRESS",
  "GROUP_ID_NOT_FOUND",
  // A broker that has just started may not know all topics yet.
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
]);

export interface Commit {
  readonly groupId: string;
  readonly generationId: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly topic: Pick<ResolvedTopic, "name" | "topicId">;
  /** The offsets to commit, by partition index. */
  readonly offsets: ReadonlyMap<number, number>;
  /** Unique id of the commit, sent as the metadata of every offset. */
  readonly id: string;
  /**
   * The coordinator run that the request is sent to (see GroupHistory). Default: the current run.
   */
  readonly run?: number;
}

/** Returns the key under which GroupHistory tracks a group's committed offset for one partition. */
export function registerOf(groupId: string, topic: string, partitionIndex: number): string {
  return `${groupId}/${topic}-${partitionIndex}`;
}

/**
 * Sends one OffsetCommit and records its outcome in the group history. Returns the error name of
 * the first partition.
 */
export async function commitOnce(
  world: GroupWorld,
  client: SimClient,
  commit: Commit,
): Promise<string> {
  const { groups, random } = world;
  const { groupId, topic, id } = commit;
  const minVersion = commit.groupInstanceId === null ? 2 : 7;
  const version = client.version(
    APIS.offsetCommit,
    minVersion + randomBelow(random, 11 - minVersion),
  );
  const writes = new Map<number, Write>();
  for (const partitionIndex of commit.offsets.keys()) {
    const register = registerOf(groupId, topic.name, partitionIndex);
    writes.set(partitionIndex, groups.startWrite(register, id));
  }
  const request: MemberRequest = {
    ...commit,
    sentAt: groups.tick(),
    run: commit.run ?? groups.run,
  };
  const response = await client.request(
    APIS.offsetCommit,
    version,
    offsetCommitOf(version, commit),
  );
  let first: string | null = null;
  for (const { partitionIndex, errorCode } of response.topics[0]?.partitions ?? []) {
    const error = errorName(errorCode);
    first ??= error;
    const write = writes.get(partitionIndex);
    if (write !== undefined) recordOutcome(world, write, error, `OffsetCommit for ${groupId}`);
  }
  if (first === "NONE" && commit.generationId >= 0) groups.onAccepted(request, "commit");
  return first ?? "NONE";
}

/** Builds an OffsetCommit request, which names the topic by its id from version 10 on. */
export function offsetCommitOf(version: number, commit: Commit): OffsetCommitRequest {
  const { groupId, generationId, memberId, groupInstanceId, topic, offsets, id } = commit;
  const partitions = [...offsets].map(([partitionIndex, committedOffset]) => ({
    partitionIndex,
    committedOffset,
    committedLeaderEpoch: -1,
    committedMetadata: id,
  }));
  return {
    groupId,
    generationIdOrMemberEpoch: generationId,
    memberId,
    groupInstanceId,
    retentionTimeMs: -1n,
    topics: [
      version < 10
        ? { name: topic.name, topicId: ZERO_UUID, partitions }
        : { name: "", topicId: topic.topicId, partitions },
    ],
  };
}

/**
 * Records the outcome of a commit or deletion in the group history, and reports an unexpected error
 * as a finding.
 */
export function recordOutcome(world: GroupWorld, write: Write, error: string, what: string): void {
  if (error === "NONE") world.groups.onAck(write);
  else if (DEFINITE_ERRORS.has(error)) world.groups.onRejection(write);
  else if (!INDEFINITE_ERRORS.has(error))
    world.result.report("unexpected-error", `${what} failed with the unexpected error ${error}`);
}

interface OffsetQuery {
  readonly groupId: string;
  readonly topic: ResolvedTopic;
  readonly mayExpire: boolean;
}

/**
 * Fetches a group's committed offsets for a topic and checks them against the group history.
 * Returns the offsets by partition (-1 for none), or the error name.
 */
export async function fetchCommitted(
  world: GroupWorld,
  client: SimClient,
  query: OffsetQuery,
): Promise<Map<number, number> | string> {
  const { groups, result, random } = world;
  const { groupId, topic } = query;
  const version = client.version(APIS.offsetFetch, 1 + randomBelow(random, 10));
  const requireStable = version >= 7 && randomBelow(random, 2) === 0;
  // A request for all topics omits partitions that have no committed offset.
  const isAll = version >= 2 && randomBelow(random, 4) === 0;
  const startedAt = groups.tick();
  const response = await client.request(APIS.offsetFetch, version, {
    ...offsetFetchOf(version, query, isAll),
    requireStable,
  });
  const { error, partitions } = parseOffsetFetch(
    version < 8 ? response : response.groups[0],
    topic,
  );
  if (error !== "NONE") {
    const isExpected = COORDINATOR_RETRY_ERRORS.has(error) || error === "UNKNOWN_TOPIC_ID";
    if (!isExpected)
      result.report(
        "unexpected-error",
        `OffsetFetch for ${groupId} failed with the unexpected error ${error}`,
      );
    return error;
  }
  const shown = new Map(partitions.map((each) => [each.partitionIndex, each]));
  const found = new Map<number, number>();
  for (let partitionIndex = 0; partitionIndex < topic.partitionCount; partitionIndex += 1) {
    const { committedOffset, metadata } = shown.get(partitionIndex) ?? NOTHING_COMMITTED;
    found.set(partitionIndex, Number(committedOffset));
    const id = committedOffset < 0 ? null : metadata;
    groups.onRead(registerOf(groupId, topic.name, partitionIndex), id, startedAt, query);
  }
  return found;
}

const NOTHING_COMMITTED = { committedOffset: -1, metadata: null };

function offsetFetchOf(
  version: number,
  { groupId, topic }: OffsetQuery,
  isAll: boolean,
): Omit<OffsetFetchRequest, "requireStable"> {
  const partitionIndexes = Array.from({ length: topic.partitionCount }, (_, index) => index);
  const name = version < 10 ? topic.name : "";
  if (version < 8) {
    return { groupId, topics: isAll ? null : [{ name, partitionIndexes }], groups: [] };
  }
  const topicId = version < 10 ? ZERO_UUID : topic.topicId;
  const topics = isAll ? null : [{ name, topicId, partitionIndexes }];
  return {
    groupId: "",
    topics: [],
    groups: [{ groupId, memberId: null, memberEpoch: -1, topics }],
  };
}

type FetchedTopics = readonly {
  readonly name: string;
  readonly topicId?: Uuid;
  readonly partitions: OffsetFetchResponse["groups"][number]["topics"][number]["partitions"];
}[];

function parseOffsetFetch(
  group: { readonly errorCode: number; readonly topics: FetchedTopics } | undefined,
  topic: ResolvedTopic,
) {
  const partitions = (group?.topics ?? [])
    .filter(({ name, topicId }) => name === topic.name || topicId === topic.topicId)
    .flatMap((each) => each.partitions);
  // Version 1 has only partition-level errors.
  const code = [group?.errorCode, partitions[0]?.errorCode].find((each) => (each ?? 0) !== 0);
  return { error: errorName(code ?? 0), partitions };
}

/**
 * Sends FindCoordinator with a random version, batched from version 4 on. Returns whether the
 * coordinator is available.
 */
export async function findCoordinator(
  world: GroupWorld,
  client: SimClient,
  groupId: string,
): Promise<boolean> {
  const version = client.version(APIS.findCoordinator, randomBelow(world.random, 7));
  const response = await client.request(APIS.findCoordinator, version, {
    key: version < 4 ? groupId : "",
    keyType: 0,
    coordinatorKeys: version < 4 ? [] : [groupId, `${groupId}-other`],
  });
  const found = version < 4 ? response : response.coordinators[0];
  const error = errorName(found?.errorCode ?? 0);
  if (error !== "NONE" && !COORDINATOR_RETRY_ERRORS.has(error)) {
    world.result.report(
      "unexpected-error",
      `FindCoordinator failed with the unexpected error ${error}`,
    );
  }
  return error === "NONE";
}
