import { mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "../../../base/disk.ts";
import { ledgerFileName } from "../../timeline/file-names.ts";
import type { LedgerManifest, LedgerProcess } from "../../timeline/reader.ts";
import { machineTimeMs } from "../../../intercept/ledger/files.ts";
import type { LedgerOptions, LedgerSizes } from "../../../intercept/ledger/host.ts";
import type { BrokerMessage } from "../../../server/process/parent.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { ClusterSpec } from "../../control/api/types.ts";
import type { SupervisedNode } from "./node.ts";
import { within } from "../../../client/wait.ts";

/** The folder of the ledger in a cluster's directory. */
const LEDGER_FOLDER = "audit-ledger";
const DEFAULT_MAX_BYTES = 4 * 1024 ** 3;
/** How long a node may take to report the sizes of its files. After that it is treated like a paused one. */
const SIZES_TIMEOUT_MS = 2_000;

type Process = { -readonly [Key in keyof LedgerProcess]: LedgerProcess[Key] } & { isOpen: boolean };

/** The supervisor's end of the ledger: it gives each broker process its files, and tracks their sizes. */
export class ClusterLedger {
  readonly startMs = Date.now();
  readonly #clockOffsetMs = this.startMs - machineTimeMs();
  readonly #directory: string;
  /** The size limit of each node's events, or null if the ledger is off. */
  readonly #maxBytes: number | null;
  readonly #processes: Process[] = [];
  readonly #running = new Map<SupervisedNode, Process>();

  /** Removes the ledger of an earlier cluster in the same directory. */
  constructor(dataDir: string, options: ClusterSpec["ledger"] = true) {
    this.#directory = join(dataDir, LEDGER_FOLDER);
    const { maxBytes = DEFAULT_MAX_BYTES } = typeof options === "object" ? options : {};
    this.#maxBytes = options === false ? null : maxBytes;
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** The time on the clock of the ledger. */
  nowMs(): number {
    return machineTimeMs() + this.#clockOffsetMs;
  }

  /** Returns the ledger for a node's new process, or null if it writes none. */
  add(node: SupervisedNode): LedgerOptions | null {
    if (this.#maxBytes === null || !node.isBroker) return null;
    const usedBytes = this.#processes
      .filter(({ nodeId }) => nodeId === node.id)
      .reduce((sum, { eventBytes }) => sum + eventBytes, 0);
    const id = { nodeId: node.id, processId: this.#processes.length + 1 };
    const empty = { eventBytes: 0, metadataBytes: 0, mayBeTorn: false };
    const process = { ...id, ...empty, exitMs: null, failure: null, isOpen: false };
    this.#processes.push(process);
    this.#running.set(node, process);
    this.#createFiles(process);
    return {
      processId: id.processId,
      clockOffsetMs: this.#clockOffsetMs,
      eventsPath: this.#pathOf(process, "events"),
      metadataPath: this.#pathOf(process, "metadata"),
      maxEventBytes: this.#maxBytes - usedBytes,
    };
  }

  onMessage(node: SupervisedNode, message: BrokerMessage): void {
    const process = this.#running.get(node);
    if (process === undefined) return;
    if (message.kind === "ledger-opened") process.isOpen = true;
    else if (message.kind === "ledger-failure") process.failure = message.reason;
    else if (message.kind === "listening" && !process.isOpen) {
      process.failure = "it ran an older build, which has no ledger";
    }
  }

  /** Notes the final sizes of the files if the node's process has exited. */
  onChange(node: SupervisedNode): void {
    const process = this.#running.get(node);
    if (process === undefined || node.hasProcess) return;
    this.#running.delete(node);
    process.exitMs = this.nowMs();
    this.#measure(process, { mayBeTorn: node.state !== "stopped" });
  }

  /** Describes the ledger as of now. Rejects with INVALID_STATE if it is off. */
  async manifest(): Promise<LedgerManifest> {
    if (this.#maxBytes === null) {
      throw new ClusterError(
        "INVALID_STATE",
        "Cannot audit a cluster that was started with ledger: false. Remove that option.",
      );
    }
    const endMs = this.nowMs();
    await Promise.all(
      Array.from(this.#running, async ([node, process]) => {
        // The result follows every write with an earlier time, and every report of a failure.
        const sizes =
          process.isOpen && (await within(SIZES_TIMEOUT_MS, node.call("ledgerSizes", null)));
        if (sizes) this.#update(process, sizes, { mayBeTorn: false });
        else this.#measure(process, { mayBeTorn: true });
      }),
    );
    const processes = this.#processes.map((process) => ({ ...process }));
    return { directory: this.#directory, endMs, processes };
  }

  /** Creates empty files, so that a missing one has been removed and is not just unused. */
  #createFiles(process: Process): void {
    failOnError(process, () => {
      mkdirSync(this.#directory, { recursive: true });
      writeFileSync(this.#pathOf(process, "events"), "", { mode: PRIVATE_FILE_MODE });
      writeFileSync(this.#pathOf(process, "metadata"), "", { mode: PRIVATE_FILE_MODE });
    });
  }

  #measure(process: Process, state: Pick<Process, "mayBeTorn">): void {
    failOnError(process, () => {
      const eventBytes = statSync(this.#pathOf(process, "events")).size;
      const metadataBytes = statSync(this.#pathOf(process, "metadata")).size;
      this.#update(process, { eventBytes, metadataBytes }, state);
    });
  }

  /** The sizes never go down: a file that has shrunk has been truncated. */
  #update(process: Process, sizes: LedgerSizes, { mayBeTorn }: Pick<Process, "mayBeTorn">): void {
    process.eventBytes = Math.max(process.eventBytes, sizes.eventBytes);
    process.metadataBytes = Math.max(process.metadataBytes, sizes.metadataBytes);
    process.mayBeTorn = mayBeTorn;
  }

  #pathOf(process: Process, kind: "events" | "metadata"): string {
    return join(this.#directory, ledgerFileName(process, kind));
  }
}

/** Accesses the files of a process. An error makes the audit incomplete, and affects nothing else. */
function failOnError(process: Process, access: () => void): void {
  try {
    access();
  } catch (error) {
    process.failure ??= error instanceof Error ? error.message : String(error);
  }
}
