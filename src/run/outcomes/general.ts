// The outcomes that are not errors of one API: those of the network, of brokers, and of the application's process.
import { only, PERSISTENCE_MS, RESTART_MS, RETRY_MS, type Row } from "./rows.ts";
import type { RequestTraits } from "./types.ts";

/** The default of `request.timeout.ms` in Java. */
const REQUEST_TIMEOUT_MS = 30_000;
/** Some frameworks announce a timeout of weeks, which no exploration can wait for. */
const MAX_REQUEST_TIMEOUT_MS = 120_000;
const TIMEOUT_MARGIN_MS = 5_000;
const LATE_MS = REQUEST_TIMEOUT_MS + TIMEOUT_MARGIN_MS;
const THROTTLE_MS = 2_000;

export const LOST_REQUEST: Row = {
  name: "lost-request",
  description: "The connection closes before the broker reads the request, which has no effect.",
  source: "A broker restarts, or a load balancer resets the connection",
  group: "connection",
  likelihood: "routine",
  estimatedMs: RETRY_MS,
  step: { fault: { kind: "drop-request" } },
};

/** For requests that change state. To the sender of any other, it is the same as a lost request. */
export const LOST_RESPONSE: Row = {
  ...LOST_REQUEST,
  name: "lost-response",
  description: "The request takes effect, and the connection closes before the response.",
  group: "connection-after-effect",
  step: { fault: { kind: "drop-response" } },
};

export const SLOW_RESPONSE: Row = {
  name: "slow-response",
  description: `The request takes effect, and its response takes ${PERSISTENCE_MS / 1_000} seconds.`,
  source: "A garbage collection pause, a slow disk or a slow follower",
  group: "slow",
  likelihood: "occasional",
  estimatedMs: PERSISTENCE_MS + RETRY_MS,
  step: { fault: { kind: "delay-response", delayMs: PERSISTENCE_MS }, until: "response" },
};

export const THROTTLED: Row = {
  name: "throttled",
  description: `The request takes effect, and the broker then mutes the connection for ${THROTTLE_MS / 1_000} seconds.`,
  source: "ClientQuotaManager.throttle",
  group: "slow",
  likelihood: "occasional",
  estimatedMs: THROTTLE_MS + RETRY_MS,
  step: { fault: { kind: "throttle", delayMs: THROTTLE_MS }, until: { ms: THROTTLE_MS } },
};

export const SILENT_CONNECTION: Row = {
  name: "silent-connection",
  description:
    "The request has no effect, and the connection is silent until the client closes it.",
  source: "A host loses power, or a firewall forgets the connection",
  group: "timeout",
  likelihood: "occasional",
  estimatedMs: LATE_MS,
  step: { fault: { kind: "blackhole" }, until: "disconnect" },
};

/** For JoinGroup and SyncGroup, whose responses clients await for five minutes. */
export const STALLED_CONNECTION: Row = {
  ...SILENT_CONNECTION,
  description: `The request has no effect, and the connection is silent for ${LATE_MS / 1_000} seconds and then reset.`,
  step: { fault: { kind: "stall", delayMs: LATE_MS }, until: "disconnect" },
};

export const LATE_RESPONSE: Row = {
  name: "late-response",
  description: "The request takes effect, and its response comes after the client's timeout.",
  source: "A broker or the network stalls",
  group: "timeout-after-effect",
  likelihood: "occasional",
  estimatedMs: LATE_MS,
  step: (request) => ({
    fault: { kind: "delay-response", delayMs: lateMsOf(request) },
    until: "response",
  }),
};

export const LATE_REQUEST: Row = {
  name: "late-request",
  description: "The request takes effect after the client's timeout, and so after its retry.",
  source: "The request waits in a proxy, or in the queue of a stalled broker",
  group: "reordered",
  likelihood: "occasional",
  estimatedMs: LATE_MS,
  step: (request) => ({
    fault: { kind: "delay-request", delayMs: lateMsOf(request) },
    until: "response",
  }),
};

export const LEADER_MOVED: Row = {
  name: "leader-moved",
  description:
    "Another broker becomes the leader. The request gets NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH, and has no effect.",
  source: "Partition.appendRecordsToLeader, Partition.getLocalLog",
  group: "moved",
  likelihood: "routine",
  estimatedMs: 2 * RETRY_MS,
  step: { fault: { kind: "move-leader" } },
  requirements: [
    { label: "several brokers", holds: (_request, { brokerCount }) => brokerCount > 1 },
  ],
};

export const COORDINATOR_MOVED: Row = {
  ...LEADER_MOVED,
  name: "coordinator-moved",
  description:
    "Another broker becomes the coordinator. The request gets NOT_COORDINATOR, and has no effect.",
  source: "CoordinatorRuntime.contextOrThrow, TransactionStateManager.getTransactionState",
  step: { fault: { kind: "move-coordinator" } },
};

export const BROKER_CRASH: Row = {
  name: "broker-crash-after-effect",
  description: "The request takes effect, and the broker crashes before it responds.",
  source: "A broker is killed",
  group: "broker-crash",
  likelihood: "occasional",
  estimatedMs: 8_000,
  step: { fault: { kind: "kill", nodes: ["receiver"] }, until: "failover" },
  at: "after",
};

export const SHUTDOWN = only(
  { label: "a service", holds: (_request, { isService }) => isService },
  {
    name: "application-shutdown",
    description: "The application gets SIGTERM while it waits for the response, and starts again.",
    source: "A deployment",
    group: "shutdown",
    likelihood: "routine",
    estimatedMs: RESTART_MS,
    step: { fault: { kind: "application-restart" } },
  },
);

const APPLICATION_CRASH: Row = {
  name: "application-crash",
  description: "The application is killed, and its request has no effect. It starts again.",
  source: "The out-of-memory killer, or the loss of a host",
  group: "crash",
  likelihood: "occasional",
  estimatedMs: RESTART_MS,
  step: { fault: { kind: "application-crash" } },
};

export const APPLICATION_CRASHES = only(
  {
    label: "a service whose input survives a kill",
    holds: (_request, { survivesKill }) => survivesKill,
  },
  APPLICATION_CRASH,
  {
    ...APPLICATION_CRASH,
    name: "application-crash-after-effect",
    description:
      "The request takes effect, and the application is killed before the response. It starts again.",
    group: "crash-after-effect",
    at: "after",
  },
);

/** Only Produce announces a request timeout. That of other APIs is a session or transaction timeout. */
function lateMsOf({ api, timeoutMs }: RequestTraits): number {
  if (api !== "Produce" || timeoutMs <= 0) return LATE_MS;
  return Math.min(timeoutMs, MAX_REQUEST_TIMEOUT_MS) + TIMEOUT_MARGIN_MS;
}
