// The early warning about a consumer with auto.offset.reset=latest, which the step that adds a partition will fail.
import { findStartAtEnd } from "../../../audit/checks/trial/starts-at-end.ts";
import { describeFix } from "../../../audit/report/advice/advice.ts";
import { quote } from "../../../audit/report/text/values.ts";
import { timelineDirectoryOf } from "../../../timeline/files.ts";
import { TimelineReader } from "../../../timeline/reader.ts";
import type { TrialCluster } from "./trial-cluster.ts";

/** The scenario that makes such a consumer skip records. */
export const ADDED_PARTITION_STEP = "added-input-partition";

/**
 * Returns the lines of the warning for the feed's topic, or none. An indented line is YAML. It reads the brokers' ledgers
 * synchronously, so call it only while they are short, as after the baseline.
 */
export function startAtEndWarningOf(
  { owned, directory }: TrialCluster,
  topic: string | null | undefined,
): string[] {
  if (typeof topic !== "string") return [];
  const reader = new TimelineReader({
    directory: timelineDirectoryOf(owned.cluster.dataDir, directory?.evidence),
    endMs: Infinity,
  });
  const start = findStartAtEnd(reader.events(), topic);
  if (start === null) return [];
  const lead = `Consumer ${quote(start.clientId)} starts at the end of topic ${topic}, so it will skip`;
  // A share group reads an added partition from its beginning (KAFKA-20742).
  if (start.fix.changes.includes("group-earliest"))
    return [
      `${lead} the records from before its group's first fetch, also if the topic is created again.`,
      describeFix(start.fix).text,
    ];
  return [
    `${lead} the first records of a new partition.`,
    describeFix(start.fix).text,
    "If the topic never gets more partitions, leave out the step that tests this, in holdfast.yaml:",
    `  skip: [${ADDED_PARTITION_STEP}]`,
  ];
}
