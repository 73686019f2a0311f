// The bugs of client libraries that a finding can match. A match changes its cause and its advice, never the verdict.
import { groupBy } from "../../base/group-by.ts";
import type { RequestLogEntry } from "../../intercept/supervised/request-log.ts";
import type { ClientChange, Library } from "../checks/cause.ts";
import type { Evidence } from "../checks/evidence/evidence.ts";
import type { CodedFinding } from "../checks/findings/findings.ts";

/** A bug with a public report. None of these is known to be fixed. */
export interface KnownBug {
  readonly library: Library;
  /** The first version that has it, as major and minor. A client whose version is not known may have it too. */
  readonly since?: readonly [number, number];
  /** The affected versions, in words. */
  readonly versions: string;
  readonly url: string;
  /** The fault and the symptom, as a sentence. */
  readonly symptom: string;
  readonly workaround: readonly ClientChange[];
  /** `requests` has a client's last request of each API, the most recent first. */
  matches(finding: CodedFinding, requests: readonly RequestLogEntry[]): boolean;
}

const COORDINATOR_ERRORS = new Set(["NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"]);
const TRANSACTION_APIS = new Set([
  "InitProducerId",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
]);
const NODE_FAULTS = new Set(["kill", "power-off", "stop"]);

const KNOWN_BUGS: readonly KnownBug[] = [
  {
    library: "librdkafka",
    versions: "seen in 2.16",
    url: "https://github.com/confluentinc/librdkafka/issues/5586",
    symptom:
      "If an OffsetFetch request fails because the coordinator has moved, the consumer does not retry it, and never fetches those partitions.",
    workaround: ["exit-at-coordinator-error"],
    matches: ({ cause }, requests) =>
      cause.code === "stall" &&
      requests.some(
        ({ api, errors }) =>
          api === "OffsetFetch" && (errors ?? []).some((each) => COORDINATOR_ERRORS.has(each)),
      ),
  },
  {
    library: "librdkafka",
    since: [2, 10],
    versions: "2.10 and later",
    url: "https://github.com/confluentinc/librdkafka/issues/5511",
    symptom:
      "After brokers were down, send_offsets_to_transaction() can wait forever for a group coordinator that the client has discarded.",
    workaround: ["no-rebootstrap"],
    matches({ cause, fault }, requests) {
      const last = requests.find(({ api }) => TRANSACTION_APIS.has(api));
      const hangs = last?.api === "AddOffsetsToTxn" && last.errors?.length === 0;
      return cause.code === "stall" && NODE_FAULTS.has(fault?.kind ?? "") && hangs;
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
      cause.code === "retry-omitted" && cause.error === "NOT_LEADER_OR_FOLLOWER",
  },
];

/** Returns the known bug that the facts of a finding match, if any. */
export function knownBugOf(evidence: Evidence, finding: CodedFinding): KnownBug | undefined {
  const { clients } = evidence;
  for (const { clientId, requests } of suspectsOf(evidence, finding)) {
    const [major = Infinity, minor = 0] = clients.versionOf(clientId) ?? [];
    const bug = KNOWN_BUGS.find(
      (each) =>
        each.library === clients.libraryOf(clientId) &&
        (each.since === undefined || (major - each.since[0] || minor - each.since[1]) >= 0) &&
        each.matches(finding, requests),
    );
    if (bug !== undefined) return bug;
  }
  return undefined;
}

export function describeKnownBug({ library, versions, url, symptom }: KnownBug): string {
  return `The requests match a known bug of ${library} (${versions}), which may be the cause: ${url}. ${symptom}`;
}

/** Returns the client of a finding or, for a stall, each client of the running processes with its last requests. */
function suspectsOf({ source }: Evidence, { cause, clientId, endMs }: CodedFinding) {
  if (cause.code !== "stall") return clientId === null ? [] : [{ clientId, requests: [] }];
  const processes = new Map<string, Map<string, RequestLogEntry>>();
  for (const event of source.runEvents()) {
    if (event.timeMs > endMs) break;
    if (event.kind === "process-start") processes.delete(event.process);
    if (event.kind !== "request") continue;
    const { request, process } = event;
    const last = processes.get(process) ?? new Map<string, RequestLogEntry>();
    const key = `${request.api} ${request.clientId}`;
    // The logs of the nodes are read one after another, so a request may be older than the last one.
    if (request.timestampMs >= (last.get(key)?.timestampMs ?? 0))
      processes.set(process, last.set(key, request));
  }
  return [...processes.values()].flatMap((last) => {
    const recent = [...last.values()].sort((a, b) => b.timestampMs - a.timestampMs);
    return Array.from(
      groupBy(recent, (each) => each.clientId ?? ""),
      ([id, requests]) => ({ clientId: id, requests }),
    );
  });
}
