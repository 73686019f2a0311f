// Completes a timeline with its final logs, and opens it again without a cluster.
import { closeSync, existsSync, openSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ClusterError, messageOf } from "../client/errors.ts";
import { FrameEncoder } from "../intercept/ledger/frames.ts";
import {
  damaged,
  END_FILE,
  type EvidenceDestination,
  PARTIAL_END_FILE,
  sizeOf,
  SUPERVISOR_FILE,
  TimelineFiles,
} from "./files.ts";
import type { LogCopies } from "./final-logs.ts";
import { sourceOf } from "./open.ts";
import { TimelineReader } from "./reader.ts";
import type { AuditSource, FinalBatch, FinalLog } from "./source.ts";

/** A saved timeline, and the request of the audit that has ended it. */
export interface SavedTimeline<Request> {
  readonly source: AuditSource;
  /** Undefined if the timeline is cut short. */
  readonly request: Request | undefined;
}

/** The contents of the file `end`. */
type End<Request> =
  | { readonly kind: "omitted"; readonly reason: string }
  | {
      readonly kind: "saved";
      readonly endMs: number;
      /** The bytes of each file that the audit has read. A file that ends early would look like lost records. */
      readonly sizes: Readonly<Record<string, number>>;
      readonly copies: Omit<LogCopies, "logs"> & { readonly logs: Omit<FinalLog, "batches">[] };
      readonly request: Request;
    };

/**
 * Adds the final logs and the file `end` to a timeline. It keeps all of the timeline or none of it, because a part
 * would give wrong findings. Returns null, or why it is not kept, as the end of a sentence. Never throws: the audit's
 * report is worth more than its evidence.
 */
export function endTimeline(
  timeline: TimelineReader,
  { copies, request }: { readonly copies: LogCopies; readonly request: object },
  { directory, maxBytes }: EvidenceDestination,
): string | null {
  const files = new TimelineFiles(directory, timeline.files.clockOffsetMs);
  const sizes = { ...timeline.sizes };
  let totalBytes = totalOf(sizes);
  const count = (byteCount: number): void => {
    totalBytes += byteCount;
    if (totalBytes > maxBytes) throw new Error(tooLarge(maxBytes));
  };
  try {
    count(0);
    for (const [index, log] of copies.logs.entries()) {
      const path = files.create(`log-${index}`);
      append(path, entriesOfLog(log), count);
      sizes[`log-${index}`] = sizeOf(path);
    }
    // JSON leaves out the batches.
    const saved = { ...copies, logs: [...copies.logs] };
    writeEnd(files, { kind: "saved", endMs: timeline.endMs, sizes, copies: saved, request }, count);
    return null;
  } catch (error) {
    omit(files, messageOf(error));
    return messageOf(error);
  }
}

/** Applies the size limit to a timeline that no audit has ended, as after a kill of the run. Never throws. */
export function limitTimeline(live: TimelineFiles, evidence: EvidenceDestination): void {
  const files = new TimelineFiles(evidence.directory, live.clockOffsetMs);
  try {
    if (!existsSync(files.pathOf(END_FILE)) && totalOf(live.sizes()) > evidence.maxBytes)
      omit(files, tooLarge(evidence.maxBytes));
  } catch {
    // The directory has become unreadable, which `openTimeline` reports.
  }
}

/**
 * Verifies all files, and opens them. A timeline whose run was killed is opened up to its last event. Throws
 * INVALID_ARGUMENT, and names the file at fault. `Request` is the type of the request that `endTimeline` got.
 */
export function openTimeline<Request>(directory: string): SavedTimeline<Request> {
  if (!existsSync(join(directory, END_FILE)))
    return { source: openCutShort(directory), request: undefined };
  const files = TimelineFiles.open(directory, END_FILE);
  const [frame] = [...files.read(END_FILE)];
  if (frame === undefined) throw damaged(files.pathOf(END_FILE), "is truncated");
  // Only `writeEnd` writes this file, and the checksum has been verified.
  const end = frame.value as End<Request>;
  if (end.kind === "omitted") {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `The run did not save its evidence in ${directory}: ${end.reason}. For the evidence, run it again.`,
    );
  }
  const { endMs, sizes, copies, request } = end;
  if (TimelineFiles.open(directory).clockOffsetMs !== files.clockOffsetMs)
    throw damaged(
      files.pathOf(END_FILE),
      `belongs to another timeline than ${files.pathOf(SUPERVISOR_FILE)}`,
    );
  const timeline = new TimelineReader({ directory, endMs, sizes });
  timeline.verify();
  const logs = copies.logs.map((log, index) => ({
    ...log,
    *batches(): Generator<FinalBatch> {
      for (const { value, payload: batch } of timeline.frames(`log-${index}`)) {
        // The value is what `entriesOfLog` has yielded.
        yield { batch, ...(value as Omit<FinalBatch, "batch">) };
      }
    },
  }));
  return { source: sourceOf(timeline, { ...copies, logs }), request };
}

function openCutShort(directory: string): AuditSource {
  if (!existsSync(join(directory, SUPERVISOR_FILE))) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${directory} has no timeline: its file ${SUPERVISOR_FILE} is missing. Pass the directory of a \`holdfast run\` (its --report), or run it again.`,
    );
  }
  const whole = new TimelineReader({ directory, endMs: Infinity });
  if (whole.cluster.hasEnded) throw damaged(join(directory, END_FILE), "is missing");
  const endMs = whole.verify();
  return sourceOf(new TimelineReader({ directory, endMs, sizes: whole.sizes }), null);
}

type Entry = readonly [value: object, payload?: readonly Buffer[]];

function* entriesOfLog(log: FinalLog): Generator<Entry> {
  for (const { batch, ...rest } of log.batches()) yield [rest, [batch]];
}

/** `count` gets the size of each frame before it is written. */
function append(path: string, entries: Iterable<Entry>, count?: (bytes: number) => void): void {
  const encoder = new FrameEncoder();
  const descriptor = openSync(path, "a");
  try {
    for (const [value, payload = []] of entries) {
      const frame = encoder.encode(value, payload);
      count?.(frame.length);
      writeFileSync(descriptor, frame);
    }
  } finally {
    closeSync(descriptor);
  }
}

/** The file gets its name when it is complete, so that a kill cannot leave a part of it. */
function writeEnd(files: TimelineFiles, end: End<object>, count?: (bytes: number) => void): void {
  const path = files.create(END_FILE, files.pathOf(PARTIAL_END_FILE));
  append(path, [[end]], count);
  renameSync(path, files.pathOf(END_FILE));
}

function omit(files: TimelineFiles, reason: string): void {
  try {
    files.removeAll();
    writeEnd(files, { kind: "omitted", reason });
  } catch {
    // `openTimeline` rejects whatever is left.
  }
}

function totalOf(sizes: Readonly<Record<string, number>>): number {
  return Object.values(sizes).reduce((sum, each) => sum + each, 0);
}

function tooLarge(maxBytes: number): string {
  return `it is larger than the limit of ${maxBytes} bytes, which --max-evidence (maxEvidenceBytes) raises`;
}
