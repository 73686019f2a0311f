// A saved run as a small file, so that the checks can be tested on what real applications did. See README.md.
import { statSync } from "node:fs";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import type { AuditOptions, Verdict } from "../../src/audit/checks/results/types.ts";
import type { AuditReport } from "../../src/audit/report/model/types.ts";
import type { LedgerEvent } from "../../src/intercept/ledger/events.ts";
import { TIMELINE_VERSION } from "../../src/timeline/files.ts";
import type { RunEvent } from "../../src/timeline/run-events.ts";
import type { SavedTimeline } from "../../src/timeline/saved.ts";
import type { AuditSource, FinalBatch, FinalLog } from "../../src/timeline/source.ts";
import { IS_FULL } from "../support/volume.ts";

export const FIXTURE_DIRECTORY = "test/timelines/fixtures";
/** A larger fixture takes about a second, so only the nightly tier checks it. */
const MAX_SAMPLED_BYTES = 250_000;

export type Timeline = SavedTimeline<AuditOptions>;

/** The result of the checks, without its words. A finding is "SEVERITY KIND CAUSE". */
export interface Outcome {
  readonly verdict: Verdict;
  readonly findings: readonly string[];
  readonly doubts: readonly string[];
}

interface Packed extends Pick<Timeline, "request"> {
  readonly version: number;
  /** A run has no traffics, and only a topic that a client has made unsafe needs the number of brokers. */
  readonly source: Omit<
    AuditSource,
    "events" | "runEvents" | "finalLogs" | "traffics" | "brokerCount"
  >;
  readonly events: readonly LedgerEvent[];
  readonly runEvents: readonly RunEvent[];
  readonly logs: readonly (Omit<FinalLog, "batches"> & { readonly batches: FinalBatch[] })[];
}

/** The directories of an absolute path, also behind `file:`. Those of a URL follow its host, and stay. */
const DIRECTORIES = /(?<![\w./~-])(?:\/{2})?(?:\/[\w.@+-]+)+\/(?=[\w.@+-])/g;

/** Whether a test that goes through many fixtures includes this one. */
export function isSampled(path: string): boolean {
  return IS_FULL || statSync(path).size <= MAX_SAMPLED_BYTES;
}

export function outcomeOf({ verdict, findings, doubts }: AuditReport): Outcome {
  const distinct = (codes: readonly string[]): string[] => [...new Set(codes)].sort();
  return {
    verdict,
    findings: distinct(findings.map((each) => `${each.severity} ${each.kind} ${each.causeCode}`)),
    doubts: distinct(doubts.flatMap(({ code }) => code ?? [])),
  };
}

/**
 * Compresses a timeline. It leaves out the directories of paths, and what costs space but decides nothing. `hidden`
 * has further texts to replace. Throws if a record contains one, because a batch cannot be changed.
 */
export function pack({ source, request }: Timeline, hidden: readonly string[]): Buffer {
  const packed: Packed = {
    version: TIMELINE_VERSION,
    request,
    events: [...source.events()],
    runEvents: [...source.runEvents()].map(coarsen),
    logs: source.finalLogs.map((log) => ({ ...log, batches: [...log.batches()] })),
    source: Object.assign({}, source, { finalLogs: undefined }),
  };
  const json = JSON.stringify(packed, function (this: Record<string, unknown>, key, value) {
    // As text, the two copies of a batch compress to one.
    if (Buffer.isBuffer(this[key])) return { bytes: this[key].toString("latin1") };
    if (key === "bytes") return value as string;
    if (typeof value === "number" && key.endsWith("Ms")) return Number(value.toFixed(2));
    if (typeof value !== "string") return value as unknown;
    const text = value.replace(DIRECTORIES, "");
    return hidden.reduce((rest, each) => rest.replaceAll(each, "hidden"), text);
  });
  const leak = hidden.find((each) => json.includes(each));
  if (leak !== undefined) throw new Error(`A record contains "${leak}". Run it with other values.`);
  // The highest quality would take ten minutes of CPU for the core of the corpus.
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
  return brotliCompressSync(json, { params });
}

export function unpack(fixture: Buffer): Timeline {
  const packed = JSON.parse(brotliDecompressSync(fixture).toString()) as Packed;
  restoreBatches(packed);
  const { version, request, source, events, runEvents, logs } = packed;
  if (version !== TIMELINE_VERSION)
    throw new Error(`The fixture has version ${version} of the timeline. Record it again.`);
  const finalLogs = logs.map((log) => ({ ...log, batches: () => log.batches }));
  return {
    request,
    source: {
      traffics: [],
      brokerCount: source.nodeIds.length,
      ...source,
      finalLogs,
      events: () => events,
      runEvents: () => runEvents,
    },
  };
}

/** Turns each `batch` back into a Buffer. A reviver of JSON.parse would take twice as long. */
function restoreBatches(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  const fields = value as Record<string, unknown>;
  for (const key of Object.keys(fields)) {
    if (key !== "batch") restoreBatches(fields[key]);
    else fields[key] = Buffer.from((fields[key] as { bytes: string }).bytes, "latin1");
  }
}

/** The checks of a run need no time finer than a millisecond, and no correlation id. */
function coarsen(event: RunEvent): RunEvent {
  const timeMs = Math.ceil(event.timeMs);
  if (event.kind === "group-lag") return { ...event, timeMs, startMs: Math.ceil(event.startMs) };
  if (event.kind !== "request") return { ...event, timeMs };
  const request = { ...event.request, timestampMs: Math.ceil(event.request.timestampMs) };
  return { ...event, timeMs, request: { ...request, correlationId: 0 } };
}
