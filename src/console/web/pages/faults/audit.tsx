import { useEffect, useState } from "preact/hooks";
import type { AuditReport, Finding } from "../../../../audit/report/model/types.ts";
import { formatList } from "../../../../audit/report/text/grammar.ts";
import { formatOffsets } from "../../../../audit/report/text/values.ts";
import { printable } from "../../../../audit/report/text/printable.ts";
import {
  type FindingGroup,
  conclusionOf,
  groupFindings,
  recordCountsOf,
} from "../../../../audit/report/summary/verdict.ts";
import { Badge } from "../../components/badge.tsx";
import { Card } from "../../components/card.tsx";
import { Input } from "../../components/field.tsx";
import { ErrorNotice, Notice } from "../../components/notice.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Tile, Tiles } from "../../components/tiles.tsx";
import { control } from "../../data/client.ts";
import { useAction } from "../../data/use-action.ts";
import { useQuery } from "../../data/use-poll.ts";
import { optionalNumberOf, textOf } from "../../text/form.ts";
import { formatDuration, formatNumber, formatTime, UNKNOWN } from "../../text/format.ts";

const TIMEOUT_MS = 120_000;
/** A pass is green only for this long, because records that are produced later are not in it. */
const CURRENT_MS = 60_000;
const TONES = { passed: "good", failed: "error", inconclusive: "warning" } as const;

/** The options of the audit that its remedies name. */
const FIELDS = [
  { label: "Topics", name: "topics", placeholder: "All" },
  { label: "Allow", name: "allow", placeholder: "No risk" },
  { label: "Failed writes (at most)", name: "atMost", type: "number", placeholder: "None" },
] as const;

const FINDING_COLUMNS: readonly Column<Finding>[] = [
  // The time of a loss is that of its fault, which may come long after the write.
  { title: "Time", cell: ({ fault, endMs }) => formatTime(Math.max(fault?.startMs ?? 0, endMs)) },
  { title: "Finding", layout: "prose", cell: ({ message }) => printable(message) },
  { title: "Offsets", layout: "clipped", cell: ({ offsets }) => formatOffsets(offsets) || UNKNOWN },
  {
    title: "Keys",
    layout: "clipped",
    isSecondary: true,
    cell: ({ sampleKeys }) => <code>{printable(formatList(sampleKeys))}</code>,
  },
  {
    title: "Fault",
    layout: "prose",
    isSecondary: true,
    cell: ({ fault }) =>
      fault === null ? UNKNOWN : `${fault.description} at ${formatTime(fault.startMs)}`,
  },
];

/** The last audit, which may be in progress. It outlasts the page. */
let latest: { readonly form: FormData; readonly report: Promise<AuditReport> } | undefined;

export function AuditCard() {
  const action = useAction();
  const [report, setReport] = useState<AuditReport | null>(null);
  const show = async (): Promise<void> => setReport((await latest?.report) ?? null);
  // oxlint-disable-next-line react/exhaustive-deps -- It runs only when the page is opened.
  useEffect(() => action.run(show), []);
  return (
    <Card title="Audit">
      <form
        class="inline-form"
        onSubmit={(event) => {
          event.preventDefault();
          if (action.isRunning) return;
          audit(new FormData(event.currentTarget));
          setReport(null);
          action.run(show);
        }}
      >
        {FIELDS.map((field) => (
          <Input key={field.name} {...field} initial={lastTextOf(field.name)} />
        ))}
        <button class="primary" aria-disabled={action.isRunning}>
          {action.isRunning ? "Auditing…" : "Run the audit"}
        </button>
      </form>
      <ErrorNotice message={action.error} />
      <div class="stack" aria-live="polite">
        {report === null ? (
          <p class="muted">
            The audit compares what the brokers acknowledged and delivered with what their logs hold
            now. It waits until every partition has a leader, so restore the cluster first.
          </p>
        ) : (
          <Report report={report} />
        )}
      </div>
    </Card>
  );
}

function audit(form: FormData): void {
  // A remedy puts each entry of `allow` in quotes.
  const [topics, allow] = ["topics", "allow"].map(
    (name) => textOf(form, name).match(/[^\s,"]+/g) ?? undefined,
  );
  const atMost = optionalNumberOf(form, "atMost");
  const failedWrites = atMost === undefined ? undefined : { atMost };
  const report = control("audit", { topics, allow, failedWrites, timeoutMs: TIMEOUT_MS });
  latest = { form, report };
}

function lastTextOf(name: (typeof FIELDS)[number]["name"]): string {
  return latest === undefined ? "" : textOf(latest.form, name).trim();
}

function Report({ report }: { report: AuditReport }) {
  const { data: timeline, error } = useQuery("timeline", {});
  const { endMs } = report.timeline;
  const ageMs = (timeline?.nowMs ?? endMs) - endMs;
  const hasLaterFault = timeline?.faults.some((fault) => (fault.endMs ?? Infinity) > endMs);
  const isCurrent = error === null && hasLaterFault === false && ageMs < CURRENT_MS;
  const { verdict, headline, notes } = conclusionOf(report);
  const tone = verdict === "passed" && !isCurrent ? "neutral" : TONES[verdict];
  const byRemedy = [...Map.groupBy(report.doubts, ({ remedy }) => remedy)];
  const doubts = byRemedy.flatMap(([remedy, same]) => [...same.map((each) => each.reason), remedy]);
  const { totals, findings, warnings } = report;
  return (
    <>
      <Notice tone={tone} title={`${verdict.toUpperCase()}: ${headline}`}>
        <p>
          Audit of {lastTextOf("topics") || "all topics"} at {formatTime(endMs)}
          {timeline && `, ${formatDuration(ageMs)} ago`}.
          {hasLaterFault === true && " A fault has been in force since then, so run it again."}
        </p>
        {findings.length > 0 && (
          <p>
            An audit covers the cluster's whole life, so a finding and its fix stay in the result
            after you have made that fix. To test it, use a new topic, and audit only that.
          </p>
        )}
        {[...doubts, ...notes].map((text) => (
          <p key={text}>{printable(text)}</p>
        ))}
      </Notice>
      <Tiles>
        {Object.entries(recordCountsOf(totals)).map(([name, count]) => (
          <Tile key={name} label={`Records ${name}`}>
            {count === null ? "Unknown" : formatNumber(count)}
          </Tile>
        ))}
      </Tiles>
      {groupFindings(findings).map((group, index) => (
        <Findings key={index} group={group} />
      ))}
      <List
        title="Warnings"
        items={warnings.map(({ message, fix }) =>
          fix === undefined ? message : `${message} ${fix.text}`,
        )}
      />
    </>
  );
}

function Findings({ group: { kind, severity, title, fix, findings } }: { group: FindingGroup }) {
  const causes = new Set(findings.map(({ cause }) => cause));
  const [{ trace }] = findings;
  return (
    <div class="stack findings">
      <h3 class="row">
        <Badge tone={severity === "error" ? "error" : "warning"}>{kind}</Badge> {title}
      </h3>
      <Table
        label={title}
        rows={findings}
        columns={FINDING_COLUMNS}
        keyOf={(finding) => findings.indexOf(finding)}
        pageSize={10}
        empty=""
      />
      {[...causes].map((cause) => (
        <p key={cause}>{printable(cause)}</p>
      ))}
      <List
        title={`Trace of ${printable(trace.record)}`}
        items={[
          ...trace.steps.map(({ timeMs, text }) => `${formatTime(timeMs)} ${text}`),
          trace.outcome,
        ]}
      />
      <p class="fix good">
        <span class="toned">Fix:</span> {fix.text}
      </p>
    </div>
  );
}

function List({ title, items }: { title: string; items: readonly string[] }) {
  if (items.length === 0) return null;
  return (
    <details>
      <summary>{`${title} (${items.length})`}</summary>
      <ul>
        {items.map((item, index) => (
          <li key={index}>{printable(item)}</li>
        ))}
      </ul>
    </details>
  );
}
