// Explains why the writes to a topic or its consumers stall. A client that retries reports nothing, but the brokers have seen its requests.
import { namesOf, type WriteDiagnosis } from "../../../../client/topic-problems.ts";
import type { LoggedRequest } from "../../../control/api/types.ts";
import type { RecordedFault } from "../../../../timeline/source.ts";
import { names } from "./request-location.ts";
import type { Snapshot } from "./snapshot.ts";

export interface StallEvidence {
  readonly snapshot: Pick<Snapshot, "partitions" | "topicProblems">;
  /** Every fault so far. */
  readonly faults: readonly Pick<RecordedFault, "description" | "endMs">[];
  /** The Produce or Fetch requests for the topic, oldest first. */
  readonly requests: readonly LoggedRequest[];
}

/** The requests that a diagnosis is about: their API, and their period as a time since the Unix epoch and in words. */
interface Subject {
  readonly api: "Produce" | "Fetch";
  readonly sinceMs: number;
  readonly period: string;
}

/** Describes the consumers' requests for a topic in the last `durationMs`, which began at `sinceMs`. */
export function diagnoseFetches(
  topic: string,
  { sinceMs, durationMs }: { readonly sinceMs: number; readonly durationMs: number },
  evidence: StallEvidence,
): string[] {
  const period = `in the last ${Math.ceil(durationMs / 1000)} s`;
  return describeTopic(topic, { api: "Fetch", sinceMs, period }, evidence).sentences;
}

/** Describes a topic's writes since `sinceMs`, a time since the Unix epoch. */
export function diagnoseWrites(
  topic: string,
  sinceMs: number,
  evidence: StallEvidence,
): WriteDiagnosis {
  const { requests } = evidence;
  const subject = { api: "Produce", sinceMs, period: "during the wait" } as const;
  const { sentences, partitions, isAtLeader } = describeTopic(topic, subject, evidence);
  // A client that a current leader rejects or keeps waiting has no chance to write to the other partitions.
  const last = requests.at(-1);
  if (last !== undefined && isAtLeader(last) && last.errors?.length !== 0)
    return { sentences, oldLeaders: [] };
  const oldLeaders = partitions.flatMap((partition) => {
    const { node } = requests.findLast((request) => names(request.topics, partition)) ?? {};
    return node === undefined || node === partition.leader ? [] : node;
  });
  return { sentences, oldLeaders: [...new Set(oldLeaders)] };
}

function describeTopic(
  topic: string,
  subject: Subject,
  { snapshot, faults, requests }: StallEvidence,
) {
  const active = faults.filter(({ endMs }) => endMs === null).map((each) => each.description);
  const partitions = snapshot.partitions.filter(
    (each) => each.topic === topic && each.leader !== null,
  );
  const isAtLeader = (request: LoggedRequest): boolean =>
    partitions.some((each) => each.leader === request.node && names(request.topics, each));
  const leaders = Array.from(
    Map.groupBy(partitions, ({ leader }) => leader),
    ([leader, led]) =>
      `Node ${leader}, the leader of ${namesOf(led)}, ` +
      describeRequests(
        requests.filter((each) => each.node === leader && isAtLeader(each)),
        subject,
        subject.api === "Fetch" ? Math.max(...faults.map(({ endMs }) => endMs ?? 0)) : -Infinity,
      ),
  );
  const sentences = [
    ...(active.length === 0 ? [] : [`Active faults: ${active.join("; ")}.`]),
    ...new Set(snapshot.topicProblems(topic)),
    ...leaders,
  ];
  return { sentences, partitions, isAtLeader };
}

/** Describes the requests that one leader has received. The result continues a sentence whose subject is that leader. */
function describeRequests(
  requests: readonly LoggedRequest[],
  { api, sinceMs, period }: Subject,
  faultEndMs: number,
): string {
  const recent = requests.filter(({ timestampMs }) => timestampMs >= sinceMs);
  if (recent.length > 0) {
    const count = `${recent.length} ${api} ${recent.length === 1 ? "request" : "requests"}`;
    return `has had ${count} ${period}. ${describeResponse(recent)}`;
  }
  const last = requests.at(-1);
  // A Fetch request is nearly always pending, so a crash of its node leaves one without a response.
  const isUnanswered =
    last?.errors === null && (last.fault !== null || last.timestampMs > faultEndMs);
  const earlier = isUnanswered ? " It has not responded to an earlier one." : "";
  return `has had no ${api} request ${period}.${earlier}`;
}

/** Describes the latest response, because a client that retries nearly always has a further request in flight. */
function describeResponse(requests: readonly LoggedRequest[]): string {
  const errors = requests.findLast((request) => request.errors !== null)?.errors ?? null;
  if (errors === null) return "It has sent no response.";
  return `Its last response had ${errors.length === 0 ? "no error" : `the error ${errors.join(", ")}`}.`;
}
