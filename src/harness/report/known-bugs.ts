// The bugs of client libraries that a finding can match. A match changes its cause and its advice, never the verdict.
import { groupBy } from "../../base/group-by.ts";
import type { RequestLogEntry } from "../../intercept/supervised/request-log.ts";
import { type ClientChange, type Library, stallsOf } from "../checks/cause.ts";
import { getOrCreate } from "../checks/evidence/collections.ts";
import type { Evidence } from "../checks/evidence/evidence.ts";
import type { CodedFinding } from "../checks/findings/findings.ts";
import type { Stall } from "../checks/liveness/types.ts";
import { UNKNOWN_PROCESS } from "../checks/traffic.ts";
import type { ClientUse } from "../checks/types.ts";
import type { RunEvent } from "../timeline/run-events.ts";
import type { Report } from "./reporter.ts";

/** A bug with a public report. */
export interface KnownBug {
  readonly library: Library;
  /** The first version that has it, as major and minor. A client whose version is not known may have it too. */
  readonly since?: readonly [number, number];
  /** The first version that no longer has it. */
  readonly fixedIn?: readonly [number, number];
  /** The affected versions, in words. */
  readonly versions: string;
  readonly url: string;
  /** The fault and the symptom, as a sentence. */
  readonly symptom: string;
  readonly workaround: readonly ClientChange[];
  /** Set if a step stalls every client with this role, so that only `explore` plays it. A pass of `run` mentions that. */
  readonly exposedBy?: { readonly step: string; readonly role: ClientUse["role"] };
  /** For a stall, `requests` has a client's last request of each API, the most recent first. */
  matches(finding: CodedFinding, requests: readonly RequestLogEntry[]): boolean;
}

const COORDINATOR_ERRORS = new Set(["NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"]);
const TRANSACTION_APIS = new Set([
  "InitProducerId",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
]);
const FOLLOW_UP_MS = 2_000;
const NODE_FAULTS = new Set(["kill", "power-off", "stop"]);

const KNOWN_BUGS: readonly KnownBug[] = [
  {
    library: "librdkafka",
    versions: "seen in 2.16",
    url: "https://github.com/confluentinc/librdkafka/issues/5586",
    symptom:
      "If an OffsetFetch request fails because the coordinator has moved, the consumer does not retry it, and never fetches those partitions.",
    workaround: ["exit-at-coordinator-error"],
    exposedBy: { step: "starting/coordinator-move", role: "group-member" },
    matches(finding, requests) {
      const last = requests.find(({ api }) => api === "OffsetFetch");
      return (
        last?.errors?.some((each) => COORDINATOR_ERRORS.has(each)) === true &&
        isSettled(last, finding)
      );
    },
  },
  {
    library: "librdkafka",
    since: [2, 10],
    versions: "2.10 and later",
    url: "https://github.com/confluentinc/librdkafka/issues/5511",
    symptom:
      "After brokers were down, send_offsets_to_transaction() can wait forever for a group coordinator that the client has discarded.",
    workaround: ["no-rebootstrap"],
    matches(finding, requests) {
      const last = requests.find(({ api }) => TRANSACTION_APIS.has(api));
      const hangs = last?.api === "AddOffsetsToTxn" && last.errors?.length === 0;
      return hangs && isSettled(last, finding) && NODE_FAULTS.has(finding.fault?.kind ?? "");
    },
  },
  {
    library: "aiokafka",
    fixedIn: [0, 11],
    versions: "before 0.11",
    url: "https://github.com/aio-libs/aiokafka/issues/983",
    symptom:
      "If the group rebalances just after a Fetch request has failed, the consumer stays in the group but never fetches again.",
    workaround: ["upgrade"],
    matches(finding, requests) {
      const [fetch, sync] = ["Fetch", "SyncGroup"].map((name) =>
        requests.find(({ api }) => api === name),
      );
      const hasRejoined = sync !== undefined && sync.timestampMs >= (fetch?.timestampMs ?? 0);
      return fetch?.errors === null && hasRejoined && isSettled(sync, finding);
    },
  },
  {
    library: "kafkajs",
    versions: "seen in 2.2.4",
    url: "https://github.com/tulios/kafkajs/issues/1798",
    symptom:
      "If a leader moves during a send() to several partitions, the retry can leave out the partition that has failed, and the send() resolves.",
    workaround: ["one-partition-per-send", "check-results"],
    matches: ({ cause }) =>
      "retries" in cause && cause.retries === "omitted" && cause.error === "NOT_LEADER_OR_FOLLOWER",
  },
];

/** Returns the known bug that the facts of a finding match, if any. */
export function knownBugOf(evidence: Evidence, finding: CodedFinding): KnownBug | undefined {
  const { clients } = evidence;
  for (const { clientId, requests } of suspectsOf(evidence, finding)) {
    const bug = KNOWN_BUGS.find(
      (each) =>
        each.library === clients.libraryOf(clientId) &&
        mayAffect(each, clients.versionOf(clientId)) &&
        each.matches(finding, requests),
    );
    if (bug !== undefined) return bug;
  }
  return undefined;
}

export function describeKnownBug({ library, versions, url, symptom }: KnownBug): string {
  return `The requests match a known bug of ${library} (${versions}), which may be the cause: ${url}. ${symptom}`;
}

/** Returns a line for each bug of the application's clients that a run has avoided by leaving out its step. */
export function describeAvoidedBugs({
  run,
  exploration,
  coverage,
  clients = [],
}: Report): string[] {
  if (run === undefined || exploration !== undefined) return [];
  return KNOWN_BUGS.flatMap((bug) => {
    const { library, exposedBy, url } = bug;
    if (exposedBy === undefined || coverage?.hit.includes(exposedBy.step) === true) return [];
    const isAffected = clients.some(
      (each) =>
        each.library === library && each.role === exposedBy.role && mayAffect(bug, each.version),
    );
    return isAffected
      ? `Not played: ${exposedBy.step}, which stalls ${library} through a known bug (${url}).`
      : [];
  });
}

function mayAffect({ since, fixedIn }: KnownBug, version: readonly number[] | undefined): boolean {
  if (version === undefined) return true;
  const [major = 0, minor = 0] = version;
  const isAtLeast = (other: readonly [number, number]): boolean =>
    (major - other[0] || minor - other[1]) >= 0;
  return (
    (since === undefined || isAtLeast(since)) && (fixedIn === undefined || !isAtLeast(fixedIn))
  );
}

/** Returns the client of a finding or, for a stall, each client that has its work, with its last requests. */
function suspectsOf({ source }: Evidence, { cause, clientId }: CodedFinding) {
  if (stallsOf(cause).length === 0) return clientId === null ? [] : [{ clientId, requests: [] }];
  return stallsOf(cause).flatMap((stall) =>
    [...lastRequestsOf(source.runEvents(), stall)]
      .filter(([process, requests]) => hasWorkOf(stall, process, requests))
      .flatMap(([, requests]) =>
        Array.from(
          groupBy(requests, (each) => each.clientId ?? ""),
          ([id, own]) => ({ clientId: id, requests: own }),
        ),
      ),
  );
}

/** Any member of a group may be the one that holds it up. */
function hasWorkOf(stall: Stall, process: string, requests: readonly RequestLogEntry[]): boolean {
  if (process === stall.process) return true;
  return (
    process !== UNKNOWN_PROCESS &&
    requests.some(({ groups }) => groups.some((each) => each === stall.group))
  );
}

/** Returns, by running process, each client's last request of each API that can concern a stall, the most recent first. */
function lastRequestsOf(events: Iterable<RunEvent>, stall: Stall): Map<string, RequestLogEntry[]> {
  const processes = new Map<string, Map<string, RequestLogEntry>>();
  const sinceMs = new Map<string, number>();
  for (const event of events) {
    if (event.timeMs > stall.endMs) break;
    if (event.kind === "process-start" || event.kind === "process-exit") {
      processes.delete(event.process);
      sinceMs.set(event.process, event.timeMs);
    }
    if (event.kind !== "request" || !concerns(event.request, stall)) continue;
    const { request, process } = event;
    const last = getOrCreate(processes, process, () => new Map<string, RequestLogEntry>());
    const key = `${request.api} ${request.clientId}`;
    // The logs of the nodes are read one after another, so a request may be older than the last one, or than its process.
    if (request.timestampMs >= (last.get(key)?.timestampMs ?? sinceMs.get(process) ?? 0))
      last.set(key, request);
  }
  return new Map(
    Array.from(processes, ([process, last]) => [
      process,
      [...last.values()].sort((a, b) => b.timestampMs - a.timestampMs),
    ]),
  );
}

function concerns(
  { clientId, groups }: RequestLogEntry,
  { pending, group, lastRequest }: Stall,
): boolean {
  if (pending === "write") return clientId === lastRequest?.clientId;
  return group === null || groups.length === 0 || groups.includes(group);
}

/** Whether a client has had the time to follow up on a request. One that works is always between two. */
function isSettled({ timestampMs }: RequestLogEntry, { endMs }: CodedFinding): boolean {
  return endMs - timestampMs >= FOLLOW_UP_MS;
}
