// An AuditSource in files, for an audit without a cluster. All kinds of file are made of the
// ledger's frames, which have checksums. Their first frame names the run and the file.
//
//   events        the events of all nodes by time, with the produced batches as payloads
//   log-N         the batches of the Nth final log
//   observations  what the run has observed, if there was a run
//   manifest      the rest of the source, the audit's options, and the sizes of the other files. Written last.
import { closeSync, openSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "../../base/disk.ts";
import { ClusterError, messageOf } from "../../client/errors.ts";
import { type Frame, FrameEncoder } from "../../intercept/ledger/frames.ts";
import type { Observations } from "./observations.ts";
import type { AuditOptions, EvidenceDestination } from "../checks/types.ts";
import { readFrames } from "./frame-reader.ts";
import { eventOf } from "./reader.ts";
import type { AuditSource, FinalBatch, FinalLog } from "./source.ts";
import type { RunEvent } from "./run-events.ts";

/** The arguments of `auditCluster`. */
export interface SavedEvidence {
  readonly source: AuditSource;
  readonly options: AuditOptions;
  readonly observations?: Observations | undefined;
}

type Manifest =
  | { readonly kind: "omitted"; readonly reason: string }
  | {
      readonly kind: "saved";
      /** Versions that could test only Holdfast's own brokers saved no `target`. */
      readonly source: Omit<AuditSource, "events" | "runEvents" | "finalLogs" | "target"> &
        Partial<Pick<AuditSource, "target">>;
      readonly logs: readonly Omit<FinalLog, "batches">[];
      readonly options: AuditOptions;
      /** The sizes in bytes, by file name. A file that ends early would look like lost records. */
      readonly sizes: Readonly<Record<string, number>>;
    };

type Entry = readonly [value: object, payload?: readonly Buffer[]];

/**
 * Saves all of the evidence or none of it, because a part would give wrong findings. Returns null, or a
 * sentence that says why it was not saved. Never throws: the audit's report is worth more than its evidence.
 */
export function saveEvidence(
  { source, options, observations }: SavedEvidence,
  destination: EvidenceDestination,
): string | null {
  const writer = new EvidenceWriter(destination);
  try {
    writer.write("events", entriesOfEvents(source));
    writer.write("run-events", entriesOfRunEvents(source));
    for (const [index, log] of source.finalLogs.entries()) {
      writer.write(`log-${index}`, entriesOfLog(log));
    }
    if (observations !== undefined) writer.write("observations", [[observations]]);
    // The source knows what is missing only after a pass over its events. JSON leaves out the methods.
    const { finalLogs: logs, ...rest } = source;
    const manifest: Manifest = { kind: "saved", source: rest, logs, options, sizes: writer.sizes };
    writer.write("manifest", [[manifest]]);
    return null;
  } catch (error) {
    const manifest: Manifest = { kind: "omitted", reason: messageOf(error) };
    try {
      writer.removeAll();
      new EvidenceWriter({ ...destination, maxBytes: Infinity }).write("manifest", [[manifest]]);
    } catch {
      // Without a manifest, `openEvidence` rejects whatever is left.
    }
    return `The evidence was not saved, so \`holdfast audit --from\` cannot repeat this audit: ${manifest.reason}.`;
  }
}

/** Verifies all files, and opens them. Throws INVALID_ARGUMENT, and names the file at fault. */
export function openEvidence(directory: string, runId: string): SavedEvidence {
  const [frame] = [...framesOf({ directory, runId }, "manifest")];
  if (frame === undefined) throw unusable(join(directory, "manifest"), "is truncated");
  // Only `saveEvidence` writes these files, and the checksums have been verified.
  const manifest = frame.value as Manifest;
  if (manifest.kind === "omitted") {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `The run did not save its evidence in ${directory}: ${manifest.reason}. Its report is complete; for the evidence, run it again.`,
    );
  }
  const { source, logs, options, sizes } = manifest;
  const read = (name: string) => framesOf({ directory, runId }, name, sizes[name]);
  for (const name of Object.keys(sizes)) {
    for (const frames = read(name); frames.next().done !== true;);
  }
  function* events(): ReturnType<AuditSource["events"]> {
    for (const each of read("events")) yield eventOf(each);
  }
  function* runEvents(): Generator<RunEvent> {
    // The value is what `entriesOfRunEvents` has yielded.
    for (const { value } of read("run-events")) yield value as RunEvent;
  }
  const finalLogs = logs.map((log, index) => ({
    ...log,
    *batches(): Generator<FinalBatch> {
      for (const { value, payload: batch } of read(`log-${index}`)) {
        // The value is what `entriesOfLog` has yielded.
        yield { batch, ...(value as Omit<FinalBatch, "batch">) };
      }
    },
  }));
  const [observed] = "observations" in sizes ? [...read("observations")] : [];
  // The value is what `saveEvidence` has written.
  const observations = observed?.value as Observations | undefined;
  const target = source.target ?? ({ kind: "holdfast", name: "Holdfast" } as const);
  return { source: { ...source, target, finalLogs, events, runEvents }, options, observations };
}

/** Writes files of frames up to a total size. */
class EvidenceWriter {
  /** The sizes of the files that have been begun, in bytes. */
  readonly sizes: Record<string, number> = {};
  readonly #destination: EvidenceDestination;
  readonly #encoder = new FrameEncoder();
  #totalBytes = 0;

  constructor(destination: EvidenceDestination) {
    this.#destination = destination;
  }

  write(name: string, entries: Iterable<Entry>): void {
    const { directory, runId } = this.#destination;
    const descriptor = openSync(join(directory, name), "wx", PRIVATE_FILE_MODE);
    const startBytes = this.#totalBytes;
    try {
      this.#append(descriptor, [{ runId, name }]);
      for (const entry of entries) this.#append(descriptor, entry);
    } finally {
      this.sizes[name] = this.#totalBytes - startBytes;
      closeSync(descriptor);
    }
  }

  removeAll(): void {
    for (const name of Object.keys(this.sizes)) rmSync(join(this.#destination.directory, name));
  }

  #append(descriptor: number, [value, payload = []]: Entry): void {
    const { maxBytes } = this.#destination;
    const frame = this.#encoder.encode(value, payload);
    this.#totalBytes += frame.length;
    if (this.#totalBytes > maxBytes) {
      throw new Error(
        `it is larger than the limit of ${maxBytes} bytes, which --max-evidence (maxEvidenceBytes) raises`,
      );
    }
    writeFileSync(descriptor, frame);
  }
}

/** Stores an event as the ledger does, so that `eventOf` decodes it. */
function* entriesOfEvents(source: AuditSource): Generator<Entry> {
  for (const event of source.events()) {
    if (event.kind !== "produce") {
      yield [event];
      continue;
    }
    const partitions = event.partitions.map(({ batch, ...rest }) => ({
      sizeBytes: batch.length,
      ...rest,
    }));
    yield [{ ...event, partitions }, event.partitions.map(({ batch }) => batch)];
  }
}

function* entriesOfRunEvents(source: AuditSource): Generator<Entry> {
  for (const event of source.runEvents()) yield [event];
}

function* entriesOfLog(log: FinalLog): Generator<Entry> {
  for (const { batch, ...rest } of log.batches()) yield [rest, [batch]];
}

/** Yields the frames after the first. Throws at the first one that is missing or corrupt. */
function* framesOf(
  { directory, runId }: Pick<EvidenceDestination, "directory" | "runId">,
  name: string,
  savedBytes?: number,
): Generator<Frame> {
  const path = join(directory, name);
  const sizeBytes = sizeOf(path);
  const file = { path, sizeBytes, minBytes: savedBytes ?? sizeBytes, mayBeTorn: false };
  const problems: string[] = [];
  let isFirst = true;
  for (const frame of readFrames(file, (problem) => problems.push(problem))) {
    if (!isFirst) yield frame;
    else if (JSON.stringify(frame.value) !== JSON.stringify({ runId, name })) {
      throw unusable(path, "belongs to another run");
    }
    isFirst = false;
  }
  if (sizeBytes > file.minBytes)
    problems.push(`is longer than the ${file.minBytes} bytes that were saved`);
  if (problems[0] !== undefined) throw unusable(path, problems[0]);
}

function sizeOf(path: string): number {
  try {
    return statSync(path).size;
  } catch (error) {
    throw unusable(path, `cannot be read (${messageOf(error)})`);
  }
}

function unusable(path: string, problem: string): ClusterError {
  return new ClusterError(
    "INVALID_ARGUMENT",
    `The evidence file ${path} ${problem}. Restore the run's directory from a complete copy, or get new evidence with \`holdfast replay\`.`,
  );
}
