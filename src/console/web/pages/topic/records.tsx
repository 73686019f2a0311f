import { useState } from "preact/hooks";
import { countOf } from "../../../../harness/report/text.ts";
import type { RecordPage } from "../../../api/records.ts";
import { ErrorNotice, Notice } from "../../components/notice.tsx";
import { type Reading, type Records, useRecords } from "../../data/use-records.ts";
import { RecordQueryForm } from "./record-query.tsx";
import { RecordTable } from "./record-table.tsx";

/** Browses, searches and tails a topic. */
export function RecordsTab({ topic }: { topic: string }) {
  const [reading, setReading] = useState<Reading>({
    query: { topic, from: "newest" },
    mode: "older",
  });
  const records = useRecords(reading);
  const { page, isScanning, error } = records;
  const isTailing = reading.mode === "tail";

  const turnButton = (label: string, mode: Reading["mode"], cursor: string | null) => {
    const isEnabled = cursor !== null && !isScanning && !isTailing;
    const turn = () =>
      isEnabled && setReading({ query: { ...reading.query, from: { cursor } }, mode });
    return (
      <button aria-disabled={!isEnabled} onClick={turn}>
        {label}
      </button>
    );
  };
  return (
    <div class="card stack">
      <RecordQueryForm topic={topic} isTailing={isTailing} onSubmit={setReading} />
      <ErrorNotice message={error} />
      {page?.warnings.map((warning) => (
        <Notice key={warning} tone="warning">
          {warning}
        </Notice>
      ))}
      <div class="row">
        <span class="muted small grow">{summaryOf(records, isTailing)}</span>
        {turnButton("Newer", "newer", page?.hasNewer === true ? page.newer : null)}
        {turnButton("Older", "older", page?.older ?? null)}
      </div>
      {page !== null && (
        <RecordTable
          topic={topic}
          records={page.records.toReversed()}
          empty={isTailing || isScanning ? "Waiting for records…" : emptyTextOf(page)}
        />
      )}
    </div>
  );
}

/** A warning ends a search early, so the topic may still have a match. */
function emptyTextOf({ warnings }: RecordPage): string {
  return warnings.length === 0
    ? "No records found."
    : "No records found so far. Not all records have been searched.";
}

function summaryOf({ page, isScanning }: Records, isTailing: boolean): string {
  if (page === null) return isScanning ? "Loading…" : "";
  const scanned = `${countOf(page.scannedCount, "record")} scanned`;
  if (isScanning) return `Searching: ${scanned}`;
  const summary = `${countOf(page.records.length, "record")}, newest first · ${scanned}`;
  if (!isTailing) return summary;
  return `${page.hasNewer ? "Tailing, behind the log end" : "Tailing"} · ${summary}`;
}
