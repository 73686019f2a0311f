// The reported bugs of client libraries and frameworks, each with the evidence that a timeline must have for it.
// A bug matches only if neither a mistake of the application nor a config explains that evidence as well.
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import { TIMES } from "../../checks/common/times.ts";
import { hasFailed } from "../../checks/processes/calls.ts";
import { type Fix, type Framework, type Library, stallsOf } from "../../checks/results/cause.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import type { CodedFinding } from "../../checks/findings/findings.ts";
import { skippablePartitionsOf } from "../../checks/brokers/skipped-partition.ts";
import type { ClientUse } from "../../checks/results/types.ts";
import type { RequestEvent } from "../../../timeline/run-events.ts";

/** A bug that has been reproduced, and whose cause was found in the source. */
export interface ClientBug {
  readonly library: Library;
  /** Set if the bug is in the framework that drives the library. */
  readonly framework?: Framework;
  /** The first version that has it, as major and minor. A client whose version is not known may have it too. */
  readonly since?: readonly [number, number];
  /** The first version that no longer has it. */
  readonly fixedIn?: readonly [number, number];
  /** The affected versions, in words. */
  readonly versions: string;
  /** The URL of the bug's public report, or else its row in our table of bugs. */
  readonly source: string;
  /** The fault and the symptom, as a sentence. */
  readonly symptom: string;
  /** Replaces the fix of the finding. Empty if no workaround has been tested, and absent if that fix works despite the bug. */
  readonly workaround?: Fix["changes"];
  /** Set if a step stalls every client with this role, so that only `explore` plays it. A pass of `run` mentions that. */
  readonly exposedBy?: { readonly step: string; readonly role: ClientUse["role"] };
  /** For a stall, `requests` has a client's last request of each API, the most recent first. */
  matches(finding: CodedFinding, requests: readonly RequestLogEntry[], evidence: Evidence): boolean;
}

const COORDINATOR_ERRORS = new Set(["NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"]);
const TRANSACTION_APIS = new Set([
  "InitProducerId",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
]);
const STUDY = "see Holdfast's repository, at docs/studies/client-bugs.md";
const FOLLOW_UP_MS = 2_000;
const NODE_FAULTS = new Set(["kill", "power-off", "stop"]);
const EVICTIONS = new Set(["expire-member", "application-freeze"]);

export const CLIENT_BUGS: readonly ClientBug[] = [
  {
    library: "librdkafka",
    versions: "seen in 2.16",
    source: "https://github.com/confluentinc/librdkafka/issues/5586",
    symptom:
      "If an OffsetFetch request fails because the coordinator has moved, the consumer does not retry it, and never fetches those partitions.",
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
    source: "https://github.com/confluentinc/librdkafka/issues/5511",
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
    source: "https://github.com/aio-libs/aiokafka/issues/983",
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
    library: "aiokafka",
    versions: "seen in 0.14",
    source: `${STUDY}#faststream-list-offsets-at-old-leader`,
    symptom:
      "If a leader moves before the consumer has looked up its first offset, it asks the former leader until its next periodic refresh of the metadata.",
    workaround: [],
    matches(finding, requests) {
      const [lookup, metadata] = ["ListOffsets", "Metadata"].map((name) =>
        requests.find(({ api }) => api === name),
      );
      const isRepeated =
        lookup?.errors?.includes("NOT_LEADER_OR_FOLLOWER") === true && !isSettled(lookup, finding);
      return isRepeated && metadata !== undefined && isSettled(metadata, finding);
    },
  },
  {
    library: "aiokafka",
    versions: "seen in 0.14",
    source: `${STUDY}#faststream-heartbeat-error-repeats`,
    symptom:
      "After one Heartbeat has failed with GROUP_AUTHORIZATION_FAILED, the consumer sends no other, and raises that error at every poll.",
    matches(finding, requests) {
      const last = requests.find(({ api }) => api === "Heartbeat");
      return (
        last?.errors?.includes("GROUP_AUTHORIZATION_FAILED") === true && isSettled(last, finding)
      );
    },
  },
  {
    library: "aiokafka",
    since: [0, 13],
    versions: "0.13 and later",
    source: `${STUDY}#faust-offset-fetch-error`,
    symptom:
      "If an OffsetFetch request fails because the coordinator has moved, the consumer takes that to mean that the group has no committed offsets.",
    workaround: [],
    matches: ({ cause }, _, evidence) =>
      (cause.code === "reset-to-end"
        ? cause.hadCommitted
        : "between" in cause && cause.isCommitted === true) &&
      hasResetAfterCoordinatorError(evidence),
  },
  {
    library: "kafka-go",
    versions: "seen in 0.4.51",
    source: "https://github.com/segmentio/kafka-go/issues/1332",
    symptom: "The Reader delivers aborted records at any IsolationLevel.",
    workaround: [],
    matches: ({ cause }) => cause.code === "aborted-not-dropped",
  },
  {
    library: "kafkajs",
    versions: "seen in 2.2.4",
    source: `${STUDY}#nestjs-overlapping-aborted-transactions`,
    symptom:
      "If two transactions overlap in a partition, and the later one is aborted first, the consumer delivers the records of the earlier one.",
    workaround: [],
    matches: (finding, _, evidence) =>
      finding.cause.code === "aborted-not-dropped" && hasOverlappingTransaction(evidence, finding),
  },
  {
    library: "kafkajs",
    versions: "seen in 2.2.4",
    source: "https://github.com/tulios/kafkajs/issues/1798",
    symptom:
      "If a leader moves during a send() to several partitions, the retry can leave out the partition that has failed, and the send() resolves.",
    workaround: ["one-partition-per-send", "check-results"],
    matches: ({ cause, clientId, topic, partition, startMs, endMs }, _, evidence) =>
      "retries" in cause &&
      cause.releasedBy !== "commit" &&
      (cause.retries === "omitted" || cause.retries === "none") &&
      // A leader that is killed sends no response.
      (cause.error === "NOT_LEADER_OR_FOLLOWER" || cause.event === "no-response") &&
      skippablePartitionsOf(evidence, clientId).some(
        (log) => log.topic === topic && log.partition === partition,
      ) &&
      // The application learns nothing of this bug, so an error of its own points at a send() that has rejected.
      !evidence.hasLoggedError(startMs, endMs + TIMES.complaintMs),
  },
  {
    library: "aiokafka",
    framework: "faust",
    versions: "seen in 0.15.3",
    source: "https://github.com/faust-streaming/faust/issues/177",
    symptom:
      "With exactly_once, only the offsets are in the transaction, so a crash loses or duplicates output.",
    workaround: [],
    matches: ({ cause, clientId }, _, evidence) =>
      (cause.code === "exited-after-commit" ||
        ("between" in cause && cause.between === "exit" && cause.api === "Produce")) &&
      evidence.producers.ofClient(clientId).some(({ isTransactional }) => !isTransactional) &&
      hasRequest(evidence, (each) => each.clientId === clientId && each.api === "TxnOffsetCommit"),
  },
  {
    library: "aiokafka",
    framework: "faust",
    versions: "seen in 0.15.3",
    source: "https://github.com/faust-streaming/faust/issues/502",
    symptom: "A rebalance discards the acknowledgements since the last commit.",
    workaround: [],
    // A member that was evicted cannot commit with any client.
    matches: ({ cause, fault }) =>
      "between" in cause &&
      cause.between === "rebalance" &&
      cause.isCommitted === false &&
      !EVICTIONS.has(fault?.kind ?? ""),
  },
  {
    library: "aiokafka",
    framework: "faust",
    versions: "seen in 0.15.3",
    source: `${STUDY}#faust-commit-past-failed-send`,
    symptom:
      "After the broker has rejected one batch, each later one for that partition is out of sequence. The worker only logs that, and commits the input.",
    workaround: [],
    matches: ({ cause, clientId }, _, evidence) =>
      "ending" in cause &&
      (cause.retries === "not-retriable" || cause.error === "OUT_OF_ORDER_SEQUENCE_NUMBER") &&
      hasRequest(
        evidence,
        (each) =>
          each.clientId === clientId &&
          each.errors?.includes("OUT_OF_ORDER_SEQUENCE_NUMBER") === true,
      ),
  },
  {
    library: "librdkafka",
    framework: "quix",
    versions: "seen in 3.28.1",
    source: `${STUDY}#quix-lost-partitions-committed`,
    symptom:
      "An instance that has lost its partitions still commits their output after it has rejoined.",
    workaround: [],
    // No transaction covers an output outside Kafka.
    matches: ({ kind, fault, clientId, topic }, _, { producers }) =>
      kind === "duplicated" &&
      topic !== null &&
      fault?.kind === "expire-member" &&
      producers.ofClient(clientId).some(({ isTransactional }) => isTransactional),
  },
  {
    library: "java",
    framework: "spring",
    versions: "seen in Spring Kafka 4.2.1",
    source: `${STUDY}#spring-kafka-commit-timeout`,
    symptom: "The listener container takes a commit that times out for a rollback.",
    matches: ({ cause }) => cause.code === "repeated-after-error" && cause.api === "EndTxn",
  },
  {
    library: "franz-go",
    framework: "otel-collector",
    versions: "seen in 0.165",
    source: `${STUDY}#otel-collector-paused-after-rebalance`,
    symptom:
      "A partition that the receiver has paused after a permanent error stays paused after a rebalance, until a restart.",
    matches({ cause }, requests, { activity }) {
      const syncMs = requests.find(({ api }) => api === "SyncGroup")?.timestampMs ?? 0;
      return stallsOf(cause)
        .flatMap(({ inputs = [] }) => inputs)
        .flatMap((input) => activity.callsOf(input).slice(-1))
        .some((call) => hasFailed(call) && call.timeMs < syncMs);
    },
  },
  {
    library: "franz-go",
    framework: "otel-collector",
    versions: "seen in 0.165",
    source: `${STUDY}#otel-collector-next-batch-dropped`,
    symptom:
      "When the broker rejects a batch as too large, the exporter also drops the valid batches behind it.",
    workaround: [],
    matches: ({ cause }) =>
      cause.code === "dropped-after-error" && cause.error === "MESSAGE_TOO_LARGE",
  },
];

/** Whether a client has had the time to follow up on a request. One that works is always between two. */
function isSettled({ timestampMs }: RequestLogEntry, { endMs }: CodedFinding): boolean {
  return endMs - timestampMs >= FOLLOW_UP_MS;
}

/** Whether another producer's transaction has ended within that of a finding's first record. */
function hasOverlappingTransaction(
  { logs }: Evidence,
  { topic, partition, offsets }: CodedFinding,
): boolean {
  const log = logs.all.find((each) => each.topic === topic && each.partition === partition);
  return log?.hasOtherMarkerWithin(offsets[0]?.first ?? Infinity) === true;
}

function hasRequest(
  { source }: Evidence,
  isWanted: (request: RequestLogEntry) => boolean,
): boolean {
  for (const event of source.runEvents())
    if (event.kind === "request" && isWanted(event.request)) return true;
  return false;
}

/** Whether a process has followed a failed OffsetFetch request with ListOffsets, instead of a retry. */
function hasResetAfterCoordinatorError({ source }: Evidence): boolean {
  const lookups: RequestEvent[] = [];
  for (const event of source.runEvents()) {
    if (event.kind !== "request" || event.request.errors === null) continue;
    if (["OffsetFetch", "ListOffsets"].includes(event.request.api)) lookups.push(event);
  }
  lookups.sort((a, b) => a.request.timestampMs - b.request.timestampMs);
  return [...Map.groupBy(lookups, ({ process }) => process).values()].some((own) =>
    own.some(
      ({ request: { errors } }, index) =>
        errors?.some((each) => COORDINATOR_ERRORS.has(each)) === true &&
        own[index + 1]?.request.api === "ListOffsets",
    ),
  );
}
