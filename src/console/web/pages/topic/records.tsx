import { useMemo } from "preact/hooks";
import { countOf } from "../../../../audit/report/text/grammar.ts";
import { DAMAGED_LINK, type RecordPage, type RecordQuery } from "../../../api/records.ts";
import { ReadError } from "../../components/loaded.tsx";
import { Notice } from "../../components/notice.tsx";
import { parametersOf, pushParameters, useLink } from "../../data/address.ts";
import { restOf } from "../../data/record-pages.ts";
import { type Reading, type Records, useRecords } from "../../data/use-records.ts";
import { optionalNumberOf } from "../../text/form.ts";
import { readingOf, RecordQueryForm } from "./record-query.tsx";
import { RecordTable } from "./record-table.tsx";

/** Browses, searches and tails a topic. */
export function RecordsTab({ topic }: { topic: string }) {
  const link = useLink();
  const { parameters, reading } = useMemo(() => {
    const form = new FormData();
    for (const [name, value] of parametersOf(link)) form.set(name, value);
    // A tail always starts at the newest records.
    if (form.has("tail")) for (const name of ["start", "offset", "time"]) form.delete(name);
    return { parameters: form, reading: readingOf(topic, form) };
  }, [topic, link]);
  const records = useRecords(reading);
  const { page, isScanning, error } = records;
  const isTailing = reading.mode === "tail";
  const offset = optionalNumberOf(parameters, "offset");

  const turnButton = (label: string, cursor: string | null) => {
    const isEnabled = cursor !== null && !isScanning && !isTailing;
    return (
      <button aria-disabled={!isEnabled} onClick={() => isEnabled && pushParameters({ cursor })}>
        {label}
      </button>
    );
  };
  return (
    <div class="card stack">
      <RecordQueryForm parameters={parameters} />
      {error !== null && <ReadError message={isDamaged(reading.query) ? DAMAGED_LINK : error} />}
      {page?.losses.concat(page.warnings).map((warning, index) => (
        <Notice key={index} tone="warning">
          {warning}
        </Notice>
      ))}
      <Unsearched {...records} {...reading} />
      <div class="row">
        <span class="muted small grow">{summaryOf(records, isTailing, offset)}</span>
        {turnButton("Newer", page?.hasNewer === true ? page.newer : null)}
        {turnButton("Older", page?.older ?? null)}
      </div>
      {page !== null && (
        <RecordTable
          topic={topic}
          // The record at the offset is the oldest, and must be in view.
          records={offset === undefined ? page.records.toReversed() : page.records}
          markedOffset={offset}
          empty={isTailing || isScanning ? "Waiting for records…" : emptyTextOf(page)}
        />
      )}
    </div>
  );
}

/** Whether a link has something else in the place of a number or a time. The form's fields accept no such text. */
function isDamaged({ partition, from }: RecordQuery): boolean {
  const values = [partition, ...Object.values<unknown>(from)];
  return values.some((each) => typeof each === "number" && !Number.isFinite(each));
}

/** Says that a search has stopped before the end of the topic, or that a tail has not gone back to its start. */
function Unsearched({ page, isScanning, query, mode }: Records & Reading) {
  const cursor = page === null || isScanning ? null : restOf(page, mode);
  if (cursor === null || !Object.values(query.filter ?? {}).some(Boolean)) return null;
  if (mode === "tail") {
    return (
      <Notice tone="warning">
        The tail has not searched the whole log, and older records may match too. Turn Tail off to
        search them.
      </Notice>
    );
  }
  return (
    <Notice tone="warning">
      The search has stopped here, and {mode} records may match too.{" "}
      <button onClick={() => pushParameters({ cursor })}>Search on</button>
    </Notice>
  );
}

/** A warning ends a search early, so the topic may still have a match. */
function emptyTextOf({ warnings }: RecordPage): string {
  return warnings.length === 0
    ? "No records found."
    : "No records found so far. Not all records have been searched.";
}

function summaryOf(
  { page, isScanning, error }: Records,
  isTailing: boolean,
  offset?: number,
): string {
  if (page === null) return isScanning ? "Loading…" : "";
  const scanned = `${countOf(page.scannedCount, "record")} scanned`;
  if (isScanning) return `Searching: ${scanned}`;
  const order = offset === undefined ? "newest" : "oldest";
  const summary = `${countOf(page.records.length, "record")}, ${order} first · ${scanned}`;
  if (error !== null) return `Last known · ${summary}`;
  if (!isTailing) return summary;
  return `${page.hasNewer ? "Tailing, behind the log end" : "Tailing"} · ${summary}`;
}
