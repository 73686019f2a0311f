import { ClusterError } from "../../../../client/errors.ts";
import { within } from "../../../../client/wait.ts";
import { machineTimeMs } from "../../../../intercept/ledger/files.ts";
import type { LedgerOptions } from "../../../../intercept/ledger/host.ts";
import type { BrokerMessage } from "../../../../server/process/parent.ts";
import type { ClusterSpec } from "../../../control/api/types.ts";
import { ClusterWriter } from "../../../../timeline/cluster-writer.ts";
import {
  type EvidenceDestination,
  type ProcessId,
  timelineDirectoryOf,
  TimelineFiles,
} from "../../../../timeline/files.ts";
import type { TimelineRange } from "../../../../timeline/reader.ts";
import { limitTimeline } from "../../../../timeline/saved.ts";
import type { Backend } from "../../nodes/backend.ts";
import type { SupervisedNode } from "../../nodes/node.ts";

const DEFAULT_MAX_BYTES = 4 * 1024 ** 3;
/** How long a node may take to report the sizes of its files. After that it is treated like a paused one. */
const SIZES_TIMEOUT_MS = 2_000;
/** The broker configs of which an audit must know who has set them. Others may hold secrets, and are not recorded. */
const ASSUMED_KEYS = ["min.insync.replicas", "log.flush.interval.messages"];

/** The location and the lifetime of a cluster's timeline. */
export interface TimelineHost {
  readonly dataDir: string;
  /** Set if a run saves the timeline. */
  readonly evidence?: EvidenceDestination | undefined;
  /** Aborts with a CLOSED error when the cluster starts to close. */
  readonly signal: AbortSignal;
}

/** Records the processes of a cluster's brokers on its timeline, and gives each its ledger. */
export class ClusterTimeline {
  readonly writer: ClusterWriter;
  readonly #files: TimelineFiles;
  /** The size limit of each node's events, or null if the ledger is off. Nothing is written then. */
  readonly #maxBytes: number | null;
  readonly #running = new Map<SupervisedNode, ProcessId>();
  /** The id of each node's latest process. Its last messages may arrive after it has lost power. */
  readonly #latest = new Map<SupervisedNode, number>();

  /** Removes the timeline of an earlier cluster in the same directory. */
  constructor(
    { dataDir, evidence, signal }: TimelineHost,
    { info: target, profile }: Pick<Backend, "info" | "profile">,
    options: ClusterSpec["ledger"] = true,
  ) {
    const { maxBytes = DEFAULT_MAX_BYTES } = typeof options === "object" ? options : {};
    this.#maxBytes = options === false ? null : maxBytes;
    const directory = timelineDirectoryOf(dataDir, evidence);
    this.#files = new TimelineFiles(directory, Date.now() - machineTimeMs());
    this.writer = new ClusterWriter(this.#files, () => this.nowMs());
    if (options === false) this.#files.removeAll();
    else this.writer.open({ target, profile });
    // Ending the nodes is no fault. The supervisor gets here even if its run has been killed.
    signal.addEventListener("abort", () => {
      this.writer.close();
      if (evidence !== undefined) limitTimeline(this.#files, evidence);
    });
  }

  /** The time on the clock of the timeline. */
  nowMs(): number {
    return machineTimeMs() + this.#files.clockOffsetMs;
  }

  /** Records a node's new process. Returns its ledger, or null if it writes none. */
  add(node: SupervisedNode): LedgerOptions | null {
    const configs = Object.entries(node.userConfig)
      .filter(([key]) => ASSUMED_KEYS.includes(key))
      .map(([key, value]) => `${key}=${Number(value)}`);
    this.writer.append({ kind: "user-configs", configs });
    if (this.#maxBytes === null || !node.isBroker) return null;
    const ledger = this.writer.addProcess(node.id, this.#maxBytes);
    this.#running.set(node, { nodeId: node.id, processId: ledger.processId });
    this.#latest.set(node, ledger.processId);
    return ledger;
  }

  onMessage(node: SupervisedNode, message: BrokerMessage): void {
    const processId = this.#latest.get(node);
    if (processId === undefined || message.kind !== "ledger-failure") return;
    this.writer.append({ kind: "broker-failure", processId, reason: message.reason });
  }

  /** Records the final sizes of the files if the node's process has exited. */
  onChange(node: SupervisedNode): void {
    const process = this.#running.get(node);
    if (process === undefined || node.hasProcess) return;
    this.#running.delete(node);
    this.writer.append({ kind: "broker-exit", processId: process.processId });
    this.writer.measure(process, { mayBeTorn: node.state !== "stopped" });
  }

  /** Returns the timeline up to now. Rejects with INVALID_STATE if it is off, or could not be written. */
  async range(): Promise<TimelineRange> {
    if (this.#maxBytes === null) {
      throw new ClusterError(
        "INVALID_STATE",
        "Cannot audit a cluster that was started with ledger: false. Remove that option.",
      );
    }
    const { directory } = this.#files;
    const endMs = this.nowMs();
    await Promise.all(Array.from(this.#running, ([node, process]) => this.#measure(node, process)));
    if (this.writer.failure === null) return { directory, endMs };
    throw new ClusterError(
      "INVALID_STATE",
      `Cannot audit the cluster: its timeline in ${directory} could not be written (${this.writer.failure}). Remove that cause, and start it again.`,
    );
  }

  async #measure(node: SupervisedNode, process: ProcessId): Promise<void> {
    const { processId } = process;
    // The result follows every write with an earlier time, and every report of a failure.
    const sizes = await within(SIZES_TIMEOUT_MS, node.call("ledgerSizes", null));
    if (sizes) this.writer.append({ kind: "broker-size", processId, ...sizes, mayBeTorn: false });
    else this.writer.measure(process, { mayBeTorn: true });
  }
}
