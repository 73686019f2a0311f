import { mkdirSync, statSync } from "node:fs";
import { PRIVATE_DIRECTORY_MODE } from "../base/disk.ts";
import { messageOf } from "../client/errors.ts";
import { FrameAppender } from "../intercept/ledger/files.ts";
import type { LedgerOptions } from "../intercept/ledger/host.ts";
import { type ClusterFact, ClusterState } from "./cluster-events.ts";
import { ledgerFileName, type ProcessId, SUPERVISOR_FILE, type TimelineFiles } from "./files.ts";

/** The supervisor's end of a timeline. It appends its events, and gives each broker process its files. Never throws. */
export class ClusterWriter {
  readonly state = new ClusterState();
  /** Why the supervisor's own file is incomplete, or null. */
  failure: string | null = null;
  readonly #files: TimelineFiles;
  readonly #nowMs: () => number;
  #file: FrameAppender | null = null;

  /** Until `open`, the events only change `state`. */
  constructor(files: TimelineFiles, nowMs: () => number) {
    this.#files = files;
    this.#nowMs = nowMs;
  }

  /** Begins the timeline, and removes an earlier one from its directory. */
  open(cluster: Omit<Extract<ClusterFact, { kind: "cluster-start" }>, "kind">): void {
    const onError = (error: unknown): void => void (this.failure ??= messageOf(error));
    try {
      mkdirSync(this.#files.directory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
      this.#files.removeAll();
      this.#file = new FrameAppender(this.#files.create(SUPERVISOR_FILE), Infinity, onError);
    } catch (error) {
      onError(error);
    }
    this.append({ kind: "cluster-start", ...cluster });
  }

  append(fact: ClusterFact): void {
    const event = { timeMs: this.#nowMs(), ...fact };
    this.state.read(event);
    this.#file?.append(event, []);
  }

  /** Creates the files of a node's new process. `maxBytes` limits the events of all its processes together. */
  addProcess(nodeId: number, maxBytes: number): LedgerOptions {
    const { processes } = this.state;
    const usedBytes = processes
      .filter((each) => each.nodeId === nodeId)
      .reduce((sum, { eventBytes }) => sum + eventBytes, 0);
    const process = { nodeId, processId: processes.length + 1 };
    const events = ledgerFileName(process, "events");
    const metadata = ledgerFileName(process, "metadata");
    this.append({ kind: "broker-start", ...process });
    this.#guarded(process, () => {
      for (const name of [events, metadata]) this.#files.create(name);
    });
    this.measure(process, { mayBeTorn: false });
    return {
      processId: process.processId,
      clockOffsetMs: this.#files.clockOffsetMs,
      eventsPath: this.#files.pathOf(events),
      metadataPath: this.#files.pathOf(metadata),
      maxEventBytes: maxBytes - usedBytes,
    };
  }

  /** Records the sizes that the files of a process have now. */
  measure(process: ProcessId, { mayBeTorn }: { readonly mayBeTorn: boolean }): void {
    const sizeOf = (kind: "events" | "metadata"): number =>
      statSync(this.#files.pathOf(ledgerFileName(process, kind))).size;
    this.#guarded(process, () => {
      const sizes = { eventBytes: sizeOf("events"), metadataBytes: sizeOf("metadata"), mayBeTorn };
      this.append({ kind: "broker-size", processId: process.processId, ...sizes });
    });
  }

  /** Later events only change `state`. */
  close(): void {
    this.#file?.close();
  }

  /** Accesses the files of a process. An error makes the audit incomplete, and affects nothing else. */
  #guarded({ processId }: ProcessId, access: () => void): void {
    try {
      access();
    } catch (error) {
      this.append({ kind: "broker-failure", processId, reason: messageOf(error) });
    }
  }
}
