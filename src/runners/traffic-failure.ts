// The message of `toHaveNoDataLoss` for a traffic: how many ids, where they were last seen, and the audit's cause and fix.
import type { TrafficEvidence } from "../kit/control/client/traffic.ts";
import type { FindingKind } from "../audit/checks/results/types.ts";
import { distinctOf } from "../kit/control/client/id-tally.ts";
import { formatLines, type Line, paragraph } from "../audit/report/summary/layout.ts";
import { agree, formatCount } from "../audit/report/text/grammar.ts";
import type { Finding } from "../audit/report/model/types.ts";
import { groupFindings, totalOf } from "../audit/report/summary/verdict.ts";

/** Some ids that have had the same fate. */
interface Case {
  readonly ids: readonly string[];
  readonly fate: string;
  readonly findings: readonly Finding[];
  /** The advice that is shown if the audit has no finding. */
  readonly hint?: string | undefined;
}

const SHOWN_IDS = 3;
const SHOWN_CAUSES = 2;

export async function describeFailure(
  evidence: TrafficEvidence,
  duplicated: readonly string[],
): Promise<string> {
  const { topic, acknowledged, lost, consumers } = evidence;
  const inTopic = await consumers?.readTopic();
  const copiesOf = (id: string) => inTopic?.copiesOf(id) ?? [];
  const isRepeated = (id: string): boolean =>
    inTopic === undefined || copiesOf(id).length > distinctOf(copiesOf(id)).length;
  const cases: Case[] = [
    absent(
      evidence,
      lost.filter((id) => copiesOf(id).length === 0),
    ),
    unprocessed(
      evidence,
      lost.filter((id) => copiesOf(id).length > 0),
    ),
    {
      ids: duplicated.filter(isRepeated),
      fate: `stored more than once in topic ${topic}`,
      findings: findingsOf(evidence, topic, ["duplicated"]),
      hint:
        "A write that had taken effect was repeated. Idempotence covers only the client's own retries, and not a second send " +
        "by your code, as after a timeout of its own. Leave the retries to the client, or let consumers skip duplicates by their id.",
    },
    {
      ids: duplicated.filter((id) => !isRepeated(id)),
      fate: `written to ${consumers?.sinkName} more than once, although topic ${topic} has no equal copy`,
      findings: findingsOf(evidence, consumers?.sinkTopic, ["duplicated"]),
      hint:
        "A consumer gets records again after a rebalance or a failed commit, and may repeat a write that had succeeded. Make the " +
        "write idempotent or, between topics, use a transaction. If each send has several outputs, pass recordsPerSend.",
    },
  ];
  const counts = [
    lost.length > 0 ? `${formatCount(lost.length)} lost` : [],
    duplicated.length > 0 ? `${formatCount(duplicated.length)} duplicated` : [],
  ];
  const headline = `${counts.flat().join(" and ")} of ${formatCount(acknowledged.length)} acknowledged ids`;
  return formatLines([{ text: headline }, ...cases.flatMap(linesOf)]);
}

/** The ledger has no ids, so the number of records that the brokers have acknowledged and lost tells where these ended. */
function absent(evidence: TrafficEvidence, ids: readonly string[]): Case {
  const { topic, audit } = evidence;
  const losses = findingsOf(evidence, topic, ["lost"]);
  const count = totalOf(losses);
  if (count >= ids.length)
    return { ids, fate: `stored in topic ${topic}, and then lost`, findings: losses };
  const findings = [...losses, ...findingsOf(evidence, topic, ["abandoned"])];
  const isBlind =
    audit?.warnings.some(({ code }) => ["topic-deleted", "records-removed"].includes(code)) ?? true;
  if (count > 0 || isBlind) return { ids, fate: `not in topic ${topic}`, findings };
  const clientBug = audit?.warnings.find(({ code }) => code === "kafkajs-skips-partition");
  const hint = clientBug
    ? `${clientBug.message} ${clientBug.fix?.text ?? ""}`
    : "The send has resolved without a committed record. Check that it waits for the delivery, or for the commit of its transaction, and reports each error.";
  return { ids, fate: `never stored in topic ${topic}`, findings, hint };
}

function unprocessed(evidence: TrafficEvidence, ids: readonly string[]): Case {
  const { topic, consumers } = evidence;
  const { sinkName, sinkTopic, groups = [], hasParts } = consumers ?? {};
  const skips = findingsOf(evidence, topic, ["skipped"]);
  const losses = findingsOf(evidence, sinkTopic, ["lost"]);
  if (totalOf(losses) >= ids.length) {
    const fate = `consumed, and their outputs were stored in ${sinkName}, and then lost`;
    return { ids, fate, findings: losses };
  }
  const findings = [...skips, ...losses, ...findingsOf(evidence, sinkTopic, ["abandoned"])];
  if (groups.length === 0) {
    const hint =
      "No consumer group has had a member on the topic. Check that the consumer runs, and that the user of observeCluster() may describe its group.";
    return { ids, fate: `in topic ${topic}, but not in ${sinkName}`, findings, hint };
  }
  if (hasParts === true) {
    const hint =
      "Compare their records in the topic with their rows, to see whether the producer or the consumer has dropped one. " +
      "Unless you pass recordsPerSend to keepSending(), it is the number of rows that the first ids have.";
    return {
      ids,
      fate: `stored in topic ${topic}, but with fewer rows in ${sinkName} than recordsPerSend`,
      findings,
      hint,
    };
  }
  const verb = skips.length > 0 ? "committed" : "consumed";
  return {
    ids,
    fate: `${verb} by group ${groups.join(", ")} without an output in ${sinkName}`,
    findings,
    hint: "Commit an offset only after its output is durable. Look for an error that the consumer catches, or a write that it does not wait for.",
  };
}

function findingsOf(
  { audit }: TrafficEvidence,
  topic: string | null | undefined,
  kinds: readonly FindingKind[],
): Finding[] {
  return (audit?.findings ?? []).filter(
    (each) => each.topic !== null && each.topic === topic && kinds.includes(each.kind),
  );
}

function linesOf({ ids, fate, findings, hint }: Case): Line[] {
  if (ids.length === 0) return [];
  const causes = groupFindings(findings).slice(0, SHOWN_CAUSES);
  return [
    { text: "" },
    paragraph(
      "",
      `${formatCount(ids.length)} ${agree(ids.length, "was", "were")} ${fate}${ids.length > SHOWN_IDS ? ", such as" : ""}:`,
    ),
    ...ids.slice(0, SHOWN_IDS).map((id) => ({ text: `  ${id}` })),
    ...causes.flatMap(({ findings: [{ message, cause, fix }] }) => [
      paragraph("  Found: ", message),
      paragraph("  Cause: ", cause),
      paragraph("  Fix: ", fix.text),
    ]),
    ...(causes.length === 0 && hint !== undefined ? [paragraph("  Hint: ", hint)] : []),
  ];
}
