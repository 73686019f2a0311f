import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import { TRIGGER_APIS } from "../../../faults/model/fault-target.ts";
import type { FailoverGoal } from "../../../timeline/run-events.ts";

/** The errors with which a broker says that it does not serve a partition, group or transactional id. */
const MISDIRECTED: ReadonlySet<string> = new Set([
  "NOT_LEADER_OR_FOLLOWER",
  "FENCED_LEADER_EPOCH",
  "NOT_COORDINATOR",
  "COORDINATOR_LOAD_IN_PROGRESS",
]);

const SERVERS: Readonly<Record<string, string | undefined>> = TRIGGER_APIS;

/** The request that a broker held when it was killed. */
type Interrupted = Pick<
  FailoverGoal,
  "api" | "topic" | "partition" | "groups" | "transactionalIds"
>;

/**
 * The requests that have reached the right leader or coordinator. They show that a client has failed over, in a test and in
 * a run. A client may retry before anything waits for it and then never repeat the request, so the past counts too.
 */
export class ServedRequests {
  /** The latest arrival of such a request, by the keys of `keysOf`. */
  readonly #lastMs = new Map<string, number>();

  add(request: RequestLogEntry): void {
    for (const api of [request.api, ...(request.sender.roles ?? [])])
      this.#add({ ...request, api });
  }

  #add(request: RequestLogEntry): void {
    const { timestampMs, errors, sender } = request;
    // A coordinator that rejects a commit has none.
    const isFailure = (error: string) =>
      request.api.endsWith("OffsetCommit") || MISDIRECTED.has(error);
    const isServed = errors === null ? sender.acks === 0 : !errors.some(isFailure);
    for (const key of isServed ? keysOf(request) : [])
      this.#lastMs.set(key, Math.max(timestampMs, this.#lastMs.get(key) ?? 0));
  }

  /** Whether one of the same API, for the same partition, group or transactional id, has arrived since `downMs`. */
  hasOneLike(request: Interrupted, downMs: number): boolean {
    const topics = [{ topic: request.topic, partitions: [request.partition] }];
    return keysOf({ ...request, topics }).some((key) => (this.#lastMs.get(key) ?? -1) >= downMs);
  }
}

/** Returns a key for each partition, group or transactional id that decides which broker must serve the request. */
function keysOf(
  request: Pick<RequestLogEntry, "api" | "topics" | "groups" | "transactionalIds">,
): string[] {
  const { api, topics, groups, transactionalIds } = request;
  if (SERVERS[api] === "leader")
    return topics.flatMap(({ topic, partitions }) =>
      partitions.map((each) => `${api} ${topic}-${each}`),
    );
  return (SERVERS[api] === "group" ? groups : transactionalIds).map((name) => `${api} ${name}`);
}
