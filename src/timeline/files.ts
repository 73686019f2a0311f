// The files of a timeline. README.md says who writes each. All are made of frames, and the first is a `FileHeader`.
import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { PRIVATE_FILE_MODE } from "../base/disk.ts";
import { ClusterError } from "../client/errors.ts";
import { type Frame, FrameEncoder } from "../intercept/ledger/frames.ts";
import { type FrameFile, readFrames } from "./frame-reader.ts";

/** The version of the files and of their events. Raise it when an earlier build would misread either. */
export const TIMELINE_VERSION = 1;
export const SUPERVISOR_FILE = "supervisor";
export const RUN_FILE = "run";
export const END_FILE = "end";
/** The name of the file `end` until it is complete. */
export const PARTIAL_END_FILE = "end.new";
const FILE_NAME = /^(supervisor|run|end|log-\d+|node-\d+\.\d+\.(events|metadata))$/;

/** The directory in which a run keeps its timeline. */
export interface EvidenceDestination {
  /** An existing directory without another timeline. */
  readonly directory: string;
  /** The max total size of the files. A larger timeline is removed when the run ends. */
  readonly maxBytes: number;
}

/** One process of a node. Process ids count the starts of all nodes of a cluster. */
export interface ProcessId {
  readonly nodeId: number;
  readonly processId: number;
}

/** The known bounds on the size of a file. */
export type FileExtent = Omit<FrameFile, "path">;

interface FileHeader {
  readonly version: number;
  /** It is a different fraction for every cluster, so it also tells the files of two timelines apart. */
  readonly clockOffsetMs: number;
  readonly name: string;
}

/** Returns the directory of a cluster's timeline. With a limit of 0, no record touches the run's directory. */
export function timelineDirectoryOf(dataDir: string, evidence?: EvidenceDestination): string {
  return evidence?.maxBytes ? evidence.directory : join(dataDir, "audit-timeline");
}

/** Returns the name of one of a broker process's two files, such as `node-2.5.events`. */
export function ledgerFileName(process: ProcessId, kind: "events" | "metadata"): string {
  return `node-${process.nodeId}.${process.processId}.${kind}`;
}

/** The directory of one timeline. */
export class TimelineFiles {
  readonly directory: string;
  /** Added to `machineTimeMs()`, it gives the time of the timeline, in ms since the epoch. */
  readonly clockOffsetMs: number;

  constructor(directory: string, clockOffsetMs: number) {
    this.directory = directory;
    this.clockOffsetMs = clockOffsetMs;
  }

  /** Opens the timeline to which the file `name` belongs. Throws INVALID_ARGUMENT if that is damaged or of another version. */
  static open(directory: string, name = SUPERVISOR_FILE): TimelineFiles {
    const path = join(directory, name);
    const fail = (problem: string): never => {
      throw damaged(path, problem);
    };
    const [first] = readFrames({ path, ...wholeFile(path) }, fail);
    // Every version has this header, and the checksum has been verified.
    const { version, clockOffsetMs } = (first?.value ?? fail("is truncated")) as FileHeader;
    if (version === TIMELINE_VERSION) return new TimelineFiles(directory, clockOffsetMs);
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `The timeline file ${path} has format version ${version}, but this Holdfast reads only version ${TIMELINE_VERSION}. Use the release that wrote it, or run again.`,
    );
  }

  pathOf(name: string): string {
    return join(this.directory, name);
  }

  /** Returns the size of each file now, by name. */
  sizes(): Record<string, number> {
    const names = existsSync(this.directory) ? readdirSync(this.directory) : [];
    const own = names.filter((name) => FILE_NAME.test(name));
    return Object.fromEntries(own.map((name) => [name, sizeOf(this.pathOf(name))]));
  }

  /** Writes the header of the file `name` to a new file, and returns its path. */
  create(name: string, path = this.pathOf(name)): string {
    const frame = new FrameEncoder().encode(this.#headerOf(name), []);
    writeFileSync(path, frame, { mode: PRIVATE_FILE_MODE });
    return path;
  }

  /** Removes the files of a timeline, and no others. */
  removeAll(): void {
    for (const name of [...Object.keys(this.sizes()), PARTIAL_END_FILE])
      rmSync(this.pathOf(name), { force: true });
  }

  /**
   * Yields the frames after the header. If frames are missing, it calls `onDamage` with the end of a sentence about
   * the file. By default, it then throws INVALID_ARGUMENT.
   */
  *read(
    name: string,
    extent: FileExtent = wholeFile(this.pathOf(name)),
    onDamage = (problem: string): void => {
      throw damaged(this.pathOf(name), problem);
    },
  ): Generator<Frame> {
    const path = this.pathOf(name);
    if (extent.minBytes > 0 && !existsSync(path)) {
      onDamage("is missing");
      return;
    }
    let isFirst = true;
    for (const frame of readFrames({ path, ...extent }, onDamage)) {
      if (!isFirst) yield frame;
      else if (!isDeepStrictEqual(frame.value, this.#headerOf(name))) {
        onDamage("belongs to another timeline");
        return;
      }
      isFirst = false;
    }
  }

  #headerOf(name: string): FileHeader {
    return { version: TIMELINE_VERSION, clockOffsetMs: this.clockOffsetMs, name };
  }
}

/** A file that is missing counts as empty. */
export function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

/** Returns the error for a file that cannot be used. `problem` is the end of a sentence. */
export function damaged(path: string, problem: string): ClusterError {
  return new ClusterError(
    "INVALID_ARGUMENT",
    `The timeline file ${path} ${problem}. Restore the run's directory from a complete copy, or record a new timeline with \`holdfast replay\`.`,
  );
}

function wholeFile(path: string): FileExtent {
  if (!existsSync(path)) throw damaged(path, "is missing");
  const sizeBytes = sizeOf(path);
  return { sizeBytes, minBytes: sizeBytes, mayBeTorn: false };
}
