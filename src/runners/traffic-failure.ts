// The message of `toHaveNoDataLoss` for a traffic: the count, and then what the audit has found, the worst harm first.
import type { TrafficEvidence } from "../kit/control/client/traffic.ts";
import { linesOfCause } from "../kit/control/client/likely-loss.ts";
import type { LastSeen } from "../audit/checks/results/non-delivery.ts";
import { formatLines, type Line, paragraph } from "../audit/report/summary/layout.ts";
import { agree, formatCount } from "../audit/report/text/grammar.ts";
import type { Finding } from "../audit/report/model/types.ts";
import { errorsIn, groupFindings, totalOf } from "../audit/report/summary/verdict.ts";

const SHOWN_IDS = 3;

const PLACES: Readonly<Record<LastSeen, (finding: Finding) => string>> = {
  accepted: () => "in the application, before any Produce request",
  write: ({ topic }) => `in a Produce request${topic === null ? "" : ` to topic ${topic}`}`,
  transaction: ({ topic }) => `in a transaction${topic === null ? "" : ` on topic ${topic}`}`,
  topic: ({ topic }) => (topic === null ? "in their topic" : `in topic ${topic}`),
  fetched: ({ group }) => `in a Fetch response${group === null ? "" : ` to group ${group}`}`,
  stored: () => "in a store",
};

/** The warnings that say why the audit cannot follow some ids. */
const BLIND_SPOTS = new Set(["topic-deleted", "records-removed", "expired-on-arrival"]);

/** `duplicated` are the duplicates that fail the test. */
export function describeFailure(evidence: TrafficEvidence, duplicated: readonly string[]): string {
  const { sinkName, lost, partial, audit, isCutShort } = evidence;
  const findings = audit?.findings ?? [];
  const missing = findings.filter(({ kind }) => kind === "missing");
  // If the wait was cut short, an id can still arrive unless the cluster has lost it or its group has skipped it.
  const likely = missing.filter(
    ({ sameRecordsAs = "" }) => isCutShort && !["lost", "skipped"].includes(sameRecordsAs),
  );
  const certain = missing.filter((each) => !likely.includes(each));
  const repeats = findings.filter(({ kind, sampleIds }) => kind === "duplicated" && sampleIds);
  const unexplainedCount = lost.length - totalOf(missing);
  const parts = partial.size > 0 ? ", or only with fewer records than recordsPerSend" : "";
  const isBlind = unexplainedCount > 0 || missing.some(({ topic }) => topic === null);
  return formatLines([
    { text: headlineOf(evidence, totalOf(likely), duplicated.length) },
    ...linesOfFindings(certain, (each) => `last seen ${placeOf(each)}`),
    ...linesOfIds(unexplainedCount, `not in ${sinkName}${parts}`, missing.length === 0 ? lost : []),
    ...linesOfOtherErrors(audit === null ? [] : errorsIn(audit), missing),
    ...linesOfFindings(likely, (each) => `likely lost, and last seen ${placeOf(each)}`),
    ...(repeats.length > 0 && duplicated.length > 0
      ? linesOfFindings(repeats, () => `written to ${sinkName} more than once`)
      : linesOfIds(duplicated.length, `written to ${sinkName} more than once`, duplicated)),
    ...notesOf(evidence, isBlind).flatMap((note) => [{ text: "" }, paragraph("", note)]),
  ]);
}

/** Returns what limits the findings. `isBlind` is whether the audit could not follow some lost id to a log. */
function notesOf(
  { waiting = [], stall, audit, isCutShort }: TrafficEvidence,
  isBlind: boolean,
): string[] {
  const rest = waiting.length === 0 ? "" : ` for ${formatCount(waiting.length)} more ids`;
  return [
    audit?.warnings.flatMap(({ code, message }) =>
      isBlind && BLIND_SPOTS.has(code) ? message : [],
    ) ?? [],
    stall ?? [],
    isCutShort ? `The audit had failed, so the matcher has not waited any longer${rest}.` : [],
  ].flat();
}

function headlineOf(
  { acknowledged, lost, waiting = [] }: TrafficEvidence,
  likelyCount: number,
  duplicatedCount: number,
): string {
  const counts = Object.entries({
    lost: lost.length - likelyCount,
    "likely lost": likelyCount,
    duplicated: duplicatedCount,
    outstanding: waiting.length,
  }).flatMap(([word, count]) => (count > 0 ? `${formatCount(count)} ${word}` : []));
  return `${counts.join(" and ")} of ${formatCount(acknowledged.length)} acknowledged ids`;
}

/** A record that the cluster has lost may never have been in its topic, as after a reused sequence number. */
function placeOf(finding: Finding): string {
  const { sameRecordsAs, lastSeen = "accepted" } = finding;
  return PLACES[sameRecordsAs === "lost" ? "write" : lastSeen](finding);
}

/** Returns a paragraph for each fate and cause. */
function linesOfFindings(findings: readonly Finding[], fateOf: (each: Finding) => string): Line[] {
  const ordered = groupFindings(findings).flatMap((group) => group.findings);
  return [...Map.groupBy(ordered, (each) => fateOf(each) + each.cause).values()].flatMap((same) => [
    ...linesOfIds(
      totalOf(same),
      fateOf(same[0]),
      same.flatMap(({ sampleIds = [] }) => sampleIds),
    ),
    ...linesOfCause(same[0]),
  ]);
}

/** Returns the errors that the brokers' own evidence shows, unless a `missing` finding counts the same records. */
function linesOfOtherErrors(errors: readonly Finding[], missing: readonly Finding[]): Line[] {
  const others = errors.filter(
    ({ kind, topic, sampleIds }) =>
      sampleIds === undefined &&
      !missing.some((each) => each.sameRecordsAs === kind && each.topic === topic),
  );
  return groupFindings(others).flatMap(({ title, findings: [first] }) => [
    { text: "" },
    paragraph("", `The audit has also found ${title}.`),
    ...(missing.some(({ cause }) => cause === first.cause) ? [] : linesOfCause(first)),
  ]);
}

function linesOfIds(count: number, fate: string, ids: readonly string[]): Line[] {
  if (count <= 0) return [];
  const shown = ids.slice(0, SHOWN_IDS);
  const end = shown.length === 0 ? "." : `${count > shown.length ? ", such as" : ""}:`;
  return [
    { text: "" },
    paragraph("", `${formatCount(count)} ${agree(count, "was", "were")} ${fate}${end}`),
    ...shown.map((id) => ({ text: `  ${id}` })),
  ];
}
