import type { Evidence } from "../evidence/evidence.ts";
import type { ProducerActivity } from "../evidence/producers.ts";
import { topicsWithoutOwnRecords } from "./other-clients.ts";
import { list, quote } from "./text.ts";

const SAMPLED =
  "The exact history of leaders and ISR. The proxy samples them, so the timeline is late and may lack changes, and it shows no unclean election.";
const BLIND_SPOTS = {
  holdfast: [],
  kafka: [SAMPLED],
  external: [
    SAMPLED,
    "Records and offset commits that did not go through the proxy, including those from before the run.",
    "Which client has put an id into a sink, unless the sink is a topic that the application writes to. A deployed copy of the application can cover up a loss.",
  ],
};

/** Returns the reasons to trust the result of this audit less. */
export function findCaveats(
  evidence: Evidence,
  topicsWithEqualPayloads: ReadonlySet<string>,
  uncheckedGroups: ReadonlySet<string>,
): string[] {
  const { source, traffic, clientIds, logs, producers } = evidence;
  if (clientIds.size === 0) {
    return ["No client produced, fetched or committed anything, so there was nothing to audit."];
  }
  const caveats: string[] = [];
  if (source.faults.length === 0) {
    caveats.push(
      "No fault was injected, so this run does not show how the application copes with one.",
    );
  } else if (!source.faults.some((fault) => traffic.hasMet(fault))) {
    caveats.push("No fault met any traffic: the application was idle during each of them.");
  }
  if (topicsWithEqualPayloads.size > 0) {
    caveats.push(
      `The application sent records with equal key, value and headers to ${list([...topicsWithEqualPayloads].sort())}. ` +
        "The audit cannot tell them from retries, so it does not report them as duplicated, " +
        "reordered or abandoned. Add a unique id to each record to have them checked.",
    );
  }
  for (const group of [...uncheckedGroups].sort()) {
    caveats.push(
      `A fault may have destroyed the last offset commit of group ${quote(group)} for a partition, ` +
        "so the audit does not report skipped records there. Let the group commit " +
        "again before the audit.",
    );
  }
  const deletedIds = new Set<string | null>(
    source.topics.filter(({ deletedMs }) => deletedMs !== null).map(({ topicId }) => topicId),
  );
  const deleted = topicsOf(producers.all().filter(({ topicId }) => deletedIds.has(topicId)));
  if (deleted.length > 0) {
    caveats.push(
      `The audit cannot check the records that were sent to ${list(deleted)} before the topic was deleted. Audit before you delete a topic.`,
    );
  }
  const trimmed = topicsOf(
    producers
      .all()
      .filter(({ topicId, partitions }) =>
        [...partitions].some((partition) => logs.of({ topicId, partition })?.isWhole() === false),
      ),
  );
  if (trimmed.length > 0) {
    caveats.push(
      `The audit cannot check the records that retention, compaction or DeleteRecords has removed from ${list(trimmed)}.`,
    );
  }
  return [...caveats, ...findProxyCaveats(evidence)];
}

function findProxyCaveats(evidence: Evidence): string[] {
  const { source, producers } = evidence;
  const unknownIds = new Set<string | null>(
    source.topics.filter(({ configs }) => configs.length === 0).map(({ topicId }) => topicId),
  );
  const unknown = topicsOf(producers.all().filter(({ topicId }) => unknownIds.has(topicId)));
  const foreign = topicsWithoutOwnRecords(evidence);
  return [
    unknown.length > 0 &&
      `The proxy could not read the configs of ${list(unknown)}, so the risks leave them out. It needs the DescribeConfigs operation on a topic.`,
    foreign.length > 0 &&
      `The application read only other clients' records from ${list(foreign)}, and the audit does not check those.`,
  ].filter((caveat) => caveat !== false);
}

/** Returns what no audit can see. */
export function listBlindSpots({ source }: Evidence, isEndToEnd: boolean): string[] {
  const atBrokers = [
    "Records that never reached a broker, such as those in a producer's buffer when the application exits.",
    "What the application did with a record after fetching it. Name its output with --expect to have that checked.",
  ];
  return [
    ...(isEndToEnd
      ? [
          "Whether the content that arrived with an id is correct, and records without an accepted id.",
        ]
      : atBrokers),
    ...BLIND_SPOTS[source.target.kind],
    ...(source.target.kind === "holdfast" && source.profile === "durable"
      ? [
          "What only Apache Kafka would lose: the durable profile is safer and fails over faster. Use the kafka profile to see that.",
        ]
      : []),
  ];
}

function topicsOf(producers: readonly ProducerActivity[]): string[] {
  return [...new Set(producers.map(({ topic }) => topic))].sort();
}
