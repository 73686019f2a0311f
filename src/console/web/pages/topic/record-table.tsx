// Keys, values and headers come from producers. They are rendered as text nodes only, and `printable`
// makes the characters visible that could reorder the text around them.
import { useState } from "preact/hooks";
import { countOf } from "../../../../audit/report/text/grammar.ts";
import { partitionName } from "../../../../audit/report/text/values.ts";
import { printable } from "../../../../audit/report/text/printable.ts";
import { headerTextOf, lineOf } from "../../../api/record-text.ts";
import type { Payload, TopicRecord } from "../../../api/records.ts";
import { ActionButton } from "../../components/action-button.tsx";
import { Badge, type Tone } from "../../components/badge.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Facts } from "../../components/facts.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { call } from "../../data/client.ts";
import { MAX_TAIL_RECORDS } from "../../data/record-pages.ts";
import { formatNumber, formatTimestamp } from "../../text/format.ts";

/** More characters than a cell can show. Laying out whole values would slow a tail down. */
const PREVIEW_LENGTH = 200;

const TRANSACTIONS: Readonly<
  Record<NonNullable<TopicRecord["transaction"]>, readonly [string, Tone]>
> = {
  committed: ["Committed", "good"],
  aborted: ["Aborted", "error"],
  pending: ["Pending", "warning"],
  "commit-marker": ["Commit marker", "neutral"],
  "abort-marker": ["Abort marker", "neutral"],
};

interface RecordTableProps {
  readonly topic: string;
  readonly records: readonly TopicRecord[];
  /** The offset that the user has searched for. */
  readonly markedOffset: number | undefined;
  readonly empty: string;
}

export function RecordTable({ topic, records, markedOffset, empty }: RecordTableProps) {
  // The table holds the open record, so that its dialog stays when a tail drops the row.
  const [open, setOpen] = useState<TopicRecord | null>(null);
  const current = open && records.find((record) => isSame(record, open));
  if (current && current.transaction !== open.transaction) setOpen(current);
  const columns: Column<TopicRecord>[] = [
    { title: "Partition", layout: "number", cell: ({ partition }) => partition },
    {
      title: "Offset",
      layout: "number",
      cell: (record) => (
        <button class="plain link" aria-haspopup="dialog" onClick={() => setOpen(record)}>
          {record.offset === markedOffset ? (
            <mark>{formatNumber(record.offset)}</mark>
          ) : (
            formatNumber(record.offset)
          )}
        </button>
      ),
    },
    {
      title: "Timestamp",
      isSecondary: true,
      cell: ({ timestampMs }) => <span class="muted">{formatTimestamp(timestampMs)}</span>,
    },
    { title: "Key", layout: "clipped", cell: ({ key }) => <Preview payload={key} /> },
    { title: "Value", layout: "fill", cell: (record) => <Value {...record} /> },
    {
      title: "Headers",
      isSecondary: true,
      layout: "clipped",
      cell: (record) => <code>{previewOf(record.headers.map(headerTextOf).join(", "))}</code>,
    },
  ];
  return (
    <>
      <Table
        label="Records"
        rows={records}
        columns={columns}
        keyOf={({ partition, offset }) => `${partition}/${offset}`}
        pageSize={MAX_TAIL_RECORDS}
        empty={empty}
      />
      {open !== null && <RecordDialog topic={topic} record={open} onClose={() => setOpen(null)} />}
    </>
  );
}

/** After a truncation, another record may have the same offset. */
function isSame(a: TopicRecord, b: TopicRecord): boolean {
  return a.partition === b.partition && a.offset === b.offset && a.timestampMs === b.timestampMs;
}

function Value({ value, transaction }: TopicRecord) {
  if (transaction === null) return <Preview payload={value} />;
  const [label, tone] = TRANSACTIONS[transaction];
  return (
    <>
      <Badge tone={tone}>{label}</Badge>{" "}
      {!transaction.endsWith("marker") && <Preview payload={value} />}
    </>
  );
}

function Preview({ payload }: { payload: Payload | null }) {
  if (payload === null) return <i class="muted">null</i>;
  return (
    <>
      {payload.encoding === "hex" && <i class="muted">hex </i>}
      <code>{lineOf(previewOf(payload.data))}</code>
    </>
  );
}

function previewOf(text: string): string {
  return text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text;
}

function RecordDialog({
  topic,
  record: listed,
  onClose,
}: {
  topic: string;
  record: TopicRecord;
  onClose: () => void;
}) {
  const [whole, setWhole] = useState<TopicRecord | null>(null);
  const record = { ...(whole ?? listed), transaction: listed.transaction };
  const { partition, offset, timestampMs, compression, producerId, transaction, key, value } =
    record;
  const headers = record.headers.map(headerTextOf);
  const readWhole = async (): Promise<void> => {
    const query = { topic, partition, from: { offset }, limit: 1, isWhole: true };
    const page = await call("records", query);
    const found = page.records.find((each) => isSame(each, listed));
    if (found === undefined)
      throw new Error(page.warnings[0] ?? "The log no longer has this record.");
    setWhole(found);
  };
  return (
    <Dialog
      title={`${partitionName({ topic, ...record })}, offset ${offset}`}
      isWide
      onClose={onClose}
    >
      {record.isTruncated && (
        <div class="notice warning">
          This record is long, and only a part is shown.{" "}
          <ActionButton label="Show all" run={readWhole} />
        </div>
      )}
      <Facts
        facts={{
          Timestamp: `${formatTimestamp(timestampMs)} (${timestampMs})`,
          Compression: compression,
          "Producer id": producerId,
          Transaction: transaction && TRANSACTIONS[transaction][0],
          Key: <Content payload={key} />,
          Value: <Content payload={value} />,
          Headers: headers.length === 0 ? null : <pre tabIndex={0}>{headers.join("\n")}</pre>,
        }}
      />
    </Dialog>
  );
}

function Content({ payload }: { payload: Payload | null }) {
  if (payload === null) return <i class="muted">null</i>;
  const { data, encoding, sizeBytes, isTruncated } = payload;
  return (
    <>
      <pre tabIndex={0}>{data.replace(/[^\t\r\n]+/g, printable)}</pre>
      <span class="muted small">
        {countOf(sizeBytes, "byte")}
        {encoding === "hex" && ", shown as hex"}
        {isTruncated && ", truncated"}
      </span>
    </>
  );
}
