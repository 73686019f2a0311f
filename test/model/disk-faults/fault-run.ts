import { must } from "../../../src/base/assert.ts";
import { DiskError, isOutOfSpace } from "../../../src/base/disk.ts";
import type { FaultRule, NewFaultRule } from "../../../src/storage/disk/fault-rules.ts";
import type { DiskCall, FaultedCall, FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { DIRECTORIES, Machine } from "./machine.ts";
import { type Stage, Workload } from "./workload.ts";

/**
 * The disk call into which a fault is injected: a call site, a kind of file, and a point in the
 * workload.
 */
export interface Target {
  readonly site: string;
  readonly operation: FaultRule["operations"][number];
  /** A FaultRule path pattern. It also determines which log directory is affected. */
  readonly path: string;
  /** The workload stage in which the call is made. */
  readonly stage: Stage;
  /**
   * The machine's boot count at that stage. `after` is the number of matching calls since that boot
   * to let pass.
   */
  readonly boot: number;
  readonly after: number;
}

export const FAULTS = [
  "EIO once",
  "EIO always",
  "ENOSPC",
  "short write",
  "ENOSPC at writeback",
] as const;
export type FaultName = (typeof FAULTS)[number];

/**
 * Rules for the device below the page cache: the disk filled up between a write and its writeback.
 */
const DEVICE_FULL: readonly NewFaultRule[] = [
  {
    operations: ["writev"],
    times: Infinity,
    fault: { kind: "shortWrite", bytes: 10, code: "ENOSPC" },
  },
  { operations: ["create", "mkdir"], times: Infinity, fault: { kind: "error", code: "ENOSPC" } },
];

export interface RunResult {
  readonly outcome: string;
  readonly violations: readonly string[];
}

/** Number of script steps to run after the fault. */
const STEPS_AFTER = 12;
const SPACE_FREED_AFTER_MS = 3_000;
/** Time after space is freed within which all partitions must be served again. */
const RECOVERS_WITHIN_MS = 5_000;
/** Time allowed for trying every partition once. */
const SERVES_WITHIN_MS = 1_000;

/**
 * One run of the workload with one injected fault, and the checks of how the storage layer reacts.
 */
export class FaultRun {
  readonly #target: Target;
  readonly #fault: FaultName;
  readonly #machine: Machine;
  readonly #workload: Workload;
  readonly #violations: string[] = [];
  /** Failed fsyncs, as "process number, path". */
  readonly #failedSyncs = new Set<string>();
  #firedCount = 0;
  #stepsAfter = 0;
  /** Time at which space was freed. Null before that, or if the fault is not a full disk. */
  #spaceFreedMs: number | null = null;
  #outcome = "tolerated";

  constructor(target: Target, fault: FaultName) {
    this.#target = target;
    this.#fault = fault;
    this.#machine = new Machine();
    this.#workload = new Workload(this.#machine, () => this.#afterStep());
  }

  async run(): Promise<RunResult> {
    const onRejection = (reason: unknown): void => {
      this.#violations.push(`the process crashed: ${String(reason)}`);
    };
    process.on("unhandledRejection", onRejection);
    try {
      this.#armFault(this.#machine.disk);
      this.#machine.onBoot = (disk) => this.#armFault(disk);
      await this.#workload.run();
      await this.#checkAfterPowerLoss();
    } catch (error) {
      this.#violations.push(
        error instanceof Error ? (error.stack ?? error.message) : String(error),
      );
    } finally {
      process.off("unhandledRejection", onRejection);
    }
    if (this.#firedCount === 0) this.#violations.push("the fault was never injected");
    return { outcome: this.#outcome, violations: this.#violations };
  }

  #armFault(disk: FaultyDisk): void {
    const isTime = this.#machine.bootCount === this.#target.boot && this.#firedCount === 0;
    disk.setRules(isTime ? [this.#rule()] : []);
    disk.setFaultListener((_rule, call) => this.#onFault(call));
  }

  #rule(): FaultRule {
    const { site, operation, path, after } = this.#target;
    const isOnce = this.#fault === "EIO once" || this.#fault === "ENOSPC at writeback";
    return {
      name: this.#fault,
      at: "call",
      operations: [operation],
      path,
      callSite: site,
      after,
      times: isOnce ? 1 : Infinity,
      fault: faultOf(this.#fault),
    };
  }

  #onCall(call: DiskCall): void {
    const key = `${this.#machine.processCount} ${call.path}`;
    const isSync = call.operation === "datasync" || call.operation === "syncDir";
    if (isSync && this.#failedSyncs.has(key)) {
      this.#violations.push(`a failed fsync was retried: ${call.path} by ${call.callSite}`);
    }
  }

  #onFault({ operation, path }: FaultedCall): void {
    this.#firedCount += 1;
    if (this.#fault === "ENOSPC at writeback") {
      this.#machine.faultyDevice.setRules(DEVICE_FULL);
    } else if (operation === "datasync" || operation === "syncDir") {
      this.#failedSyncs.add(`${this.#machine.processCount} ${path}`);
      if (this.#failedSyncs.size === 1) this.#machine.record((call) => this.#onCall(call));
    }
    if (this.#firedCount > 1 || !this.#isRecoverable()) return;
    const { clock } = this.#machine;
    clock.after(SPACE_FREED_AFTER_MS, () => {
      this.#machine.disk.setRules([]);
      this.#machine.faultyDevice.setRules([]);
      this.#spaceFreedMs = clock.nowMs();
    });
  }

  /**
   * Whether the directory must recover on its own once space is freed. A failed fsync is final,
   * whatever its error (rule `fsync-failure-is-final`).
   */
  #isRecoverable(): boolean {
    if (this.#fault === "ENOSPC at writeback") return true;
    const { fault } = this.#rule();
    const code = fault.kind === "error" || fault.kind === "shortWrite" ? fault.code : "";
    return isOutOfSpace(new DiskError(code, "", this.#target.operation));
  }

  async #afterStep(): Promise<void> {
    if (this.#firedCount === 0) return;
    this.#stepsAfter += 1;
    if (this.#stepsAfter === 1) await this.#afterFault();
    if (this.#stepsAfter === STEPS_AFTER / 2) await this.#checkOtherDirectory();
    if (this.#stepsAfter === STEPS_AFTER) this.#workload.isOver = true;
  }

  async #afterFault(): Promise<void> {
    if (this.#isRecoverable()) {
      await this.#checkRecovery();
      return;
    }
    const { running } = this.#workload;
    if (running === null) {
      if (this.#workload.failedStartCount === 0) return;
      // The metadata log's directory failed at startup. Restart, as a process supervisor would.
      this.#outcome = "start failed";
      this.#machine.disk.setRules([]);
      await this.#workload.start();
      return;
    }
    const offline = running.manager.directories.filter(({ isOnline }) => !isOnline);
    // The whole directory must go offline, not only the affected log (rule
    // `fsync-failure-is-final`).
    const broken = DIRECTORIES.find((each) => isIn(this.#target.path, each));
    if (broken !== undefined && !offline.some(({ path }) => path === broken)) {
      this.#violations.push(`${broken} is online after ${this.#fault}`);
    }
    const paths = offline.map(({ path }) => path).join(", ");
    // As in Kafka, a directory that failed while being opened stays unusable until the next start.
    const isUnusable = offline.some(({ directoryId }) => directoryId === null);
    if (offline.length > 0) this.#outcome = isUnusable ? `${paths} not opened` : `${paths} offline`;
  }

  /**
   * Waits until space is freed, then checks that the same process serves all partitions in time.
   */
  async #checkRecovery(): Promise<void> {
    const machine = this.#machine;
    if (this.#spaceFreedMs === null) await machine.pass(SPACE_FREED_AFTER_MS);
    const spaceFreedMs = must(this.#spaceFreedMs, "space must have been freed");
    if (this.#workload.failedStartCount > 0) {
      this.#violations.push("a full disk made the start fail");
      return;
    }
    // If the fault hit a shutdown, no process is running.
    if (this.#workload.running === null) return;
    await machine.pass(Math.max(0, spaceFreedMs + RECOVERS_WITHIN_MS - machine.clock.nowMs()));
    const offline = this.#workload.running.manager.directories.filter(({ isOnline }) => !isOnline);
    for (const { path } of offline)
      this.#violations.push(`${path} is still offline after space was freed`);
    const problem = await this.#workload.serves();
    if (problem !== null)
      this.#violations.push(`not recovered within ${RECOVERS_WITHIN_MS} ms: ${problem}`);
    const tookMs = machine.clock.nowMs() - spaceFreedMs;
    if (tookMs > RECOVERS_WITHIN_MS + SERVES_WITHIN_MS) {
      this.#violations.push(`recovered only ${tookMs} ms after space was freed`);
    }
    this.#outcome = "recovered";
  }

  /** Checks that a failed directory does not affect the other one. */
  async #checkOtherDirectory(): Promise<void> {
    const { path } = this.#target;
    const other = DIRECTORIES.find((each) => !isIn(path, each));
    const { running } = this.#workload;
    if (other === undefined || running === null) return;
    const state = running.manager.directories.find((each) => each.path === other);
    if (state?.isOnline !== true) this.#violations.push(`${other} is offline as well`);
    const problem = await this.#workload.serves(other);
    if (problem !== null) this.#violations.push(`the other directory is not served: ${problem}`);
  }

  /**
   * Simulates a power loss, restarts on a healthy disk, and checks that all acknowledged data
   * survived.
   */
  async #checkAfterPowerLoss(): Promise<void> {
    const workload = this.#workload;
    for (const bug of workload.bugs) {
      this.#violations.push(bug instanceof Error ? (bug.stack ?? bug.message) : String(bug));
    }
    await workload.powerOff();
    this.#machine.disk.setRules([]);
    await workload.start();
    for (const partition of workload.partitions) await workload.open(partition);
    const missing = await workload.missing();
    if (missing.length > 0) this.#violations.push(`acknowledged but lost: ${missing.join(", ")}`);
    const problem = await workload.serves();
    if (problem !== null) this.#violations.push(`not served after a restart: ${problem}`);
  }
}

function faultOf(name: FaultName): FaultRule["fault"] {
  switch (name) {
    case "EIO once":
    case "EIO always":
      return { kind: "error", code: "EIO" };
    case "ENOSPC":
      return { kind: "error", code: "ENOSPC" };
    case "short write":
      return { kind: "shortWrite", bytes: 10, code: "ENOSPC" };
    case "ENOSPC at writeback":
      // A no-op that only triggers #onFault, which then injects the errors below the page cache.
      return { kind: "delay", ms: 0 };
  }
}

function isIn(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}
