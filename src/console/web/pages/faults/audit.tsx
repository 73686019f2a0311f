import { useState } from "preact/hooks";
import type { AuditReport, Finding } from "../../../../harness/report/types.ts";
import { formatList, formatOffsets, printable } from "../../../../harness/report/text.ts";
import {
  type FindingGroup,
  conclusionOf,
  groupFindings,
  recordCountsOf,
} from "../../../../harness/report/verdict.ts";
import { Badge } from "../../components/badge.tsx";
import { Card } from "../../components/card.tsx";
import { ErrorNotice, Notice } from "../../components/notice.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Tile, Tiles } from "../../components/tiles.tsx";
import { control } from "../../data/client.ts";
import { useAction } from "../../data/use-action.ts";
import { formatNumber, formatTime, UNKNOWN } from "../../text/format.ts";

const TIMEOUT_MS = 120_000;
const TONES = { passed: "good", failed: "error", inconclusive: "warning" } as const;

const FINDING_COLUMNS: readonly Column<Finding>[] = [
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

export function AuditCard() {
  const action = useAction();
  const [report, setReport] = useState<AuditReport | null>(null);
  const audit = async (): Promise<void> =>
    setReport(await control("audit", { timeoutMs: TIMEOUT_MS }));
  const aside = (
    <>
      {report !== null && (
        <span class="muted small">As of {formatTime(report.timeline.endMs)}</span>
      )}
      <button class="primary" aria-disabled={action.isRunning} onClick={() => action.run(audit)}>
        {action.isRunning ? "Auditing…" : "Run the audit"}
      </button>
    </>
  );
  return (
    <Card title="Audit" aside={aside}>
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

function Report({ report }: { report: AuditReport }) {
  const { verdict, headline, notes } = conclusionOf(report);
  const doubts = report.doubts.map(({ reason, remedy }) => `${reason} ${remedy}`);
  const { totals, findings, warnings } = report;
  return (
    <>
      <Notice tone={TONES[verdict]} title={`${verdict.toUpperCase()}: ${headline}`}>
        {[...doubts, ...notes].map((text) => (
          <p key={text}>{printable(text)}</p>
        ))}
      </Notice>
      <Tiles>
        {Object.entries(recordCountsOf(totals)).map(([name, count]) => (
          <Tile key={name} label={`Records ${name}`}>
            {formatNumber(count)}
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
