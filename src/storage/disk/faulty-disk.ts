import { type DiskOperation, OPERATIONS_BY_FAULT } from "../../base/disk-operations.ts";
import { type Clock, delay } from "../../base/clock.ts";
import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskLock,
  type DiskSpace,
  type OpenOptions,
} from "../../base/disk.ts";
import {
  type Fault,
  type FaultRule,
  faultRule,
  type NewFaultRule,
  pathMatcher,
} from "./fault-rules.ts";

/** A description of one call to a FaultyDisk. */
export interface DiskCall {
  readonly operation: DiskOperation;
  /** The path operated on. For a rename it is the source, and `target` is the destination. */
  readonly path: string;
  readonly target: string | null;
  readonly callSite: string;
}

/**
 * A call that gets a fault. It has no call site, because the first stack trace loads the broker's
 * source map, which can block a busy node until it is fenced.
 */
export type FaultedCall = Omit<DiskCall, "callSite">;

export interface FaultyDiskDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/** An installed rule and the number of calls that have matched it. */
interface ActiveRule {
  readonly rule: FaultRule;
  readonly matchesPath: (path: string) => boolean;
  matchedCount: number;
}

/** The byte range of a read or write. */
interface Range {
  readonly position: number;
  readonly length: number;
}

/**
 * A Disk decorator that injects errors, delays, short writes and bit flips, selected by operation,
 * path, call site and count. Rules can change at any time and also apply to open files. With no
 * rules and no recorder, calls pass straight through.
 *
 * It normally sits above the emulated page cache (VolatileDisk). Call sites are then the broker's,
 * and a full disk fails the write rather than the fsync, as with a real kernel. Device errors are
 * injected by a second FaultyDisk below the cache, and reach the broker at its next fsync, like a
 * failed kernel writeback.
 */
export class FaultyDisk implements Disk {
  readonly #inner: Disk;
  readonly #clock: Clock;
  #rules: readonly ActiveRule[] = [];
  #recorder: ((call: DiskCall) => void) | null = null;
  #onFault: (rule: FaultRule, call: FaultedCall) => void = () => undefined;
  #delayedCount = 0;

  constructor({ disk, clock }: FaultyDiskDependencies, rules: readonly NewFaultRule[] = []) {
    this.#inner = disk;
    this.#clock = clock;
    this.setRules(rules);
  }

  /**
   * Whether any call is currently being delayed. A delay that has started continues after its rule
   * is removed.
   */
  get isDelaying(): boolean {
    return this.#delayedCount > 0;
  }

  /** Replaces all rules and resets their match counts. */
  setRules(rules: readonly NewFaultRule[]): void {
    this.#rules = rules.map(activate);
  }

  /** Adds a rule. The other rules keep their match counts. */
  addRule(rule: NewFaultRule): void {
    this.#rules = [...this.#rules, activate(rule)];
  }

  /** Removes the rules with this name. The other rules keep their match counts. */
  removeRule(name: string): void {
    this.#rules = this.#rules.filter(({ rule }) => rule.name !== name);
  }

  /** Sets a callback that sees every call before it is made, or removes it if null. */
  setRecorder(recorder: ((call: DiskCall) => void) | null): void {
    this.#recorder = recorder;
  }

  /** Sets a callback that is notified of every injected fault before the caller sees it. */
  setFaultListener(onFault: (rule: FaultRule, call: FaultedCall) => void): void {
    this.#onFault = onFault;
  }

  async open(path: string, options: OpenOptions = {}): Promise<DiskFile> {
    const operation = options.create === true ? "create" : "open";
    const file = await this.#call(operation, path, () => this.#inner.open(path, options));
    return this.#file(file);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#call("rename", from, () => this.#inner.rename(from, to), to);
  }

  remove(path: string): Promise<void> {
    return this.#call("remove", path, () => this.#inner.remove(path));
  }

  mkdir(path: string): Promise<void> {
    return this.#call("mkdir", path, () => this.#inner.mkdir(path));
  }

  list(path: string): Promise<readonly string[]> {
    return this.#call("list", path, () => this.#inner.list(path));
  }

  syncDir(path: string): Promise<void> {
    return this.#call("syncDir", path, () => this.#inner.syncDir(path));
  }

  async statfs(path: string): Promise<DiskSpace> {
    const space = await this.#call("statfs", path, () => this.#inner.statfs(path));
    return this.#isFull(path) ? { ...space, usableBytes: 0 } : space;
  }

  lock(directory: string): Promise<DiskLock> {
    return this.#call("lock", directory, () => this.#inner.lock(directory));
  }

  /** Whether calls pass straight through. */
  get #isTransparent(): boolean {
    return this.#rules.length === 0 && this.#recorder === null;
  }

  #file(inner: DiskFile): DiskFile {
    const { path } = inner;
    return {
      path,
      read: (target, position) => this.#read(inner, target, position),
      writev: (buffers, position) => this.#write(inner, buffers, position),
      tryWritev: (buffers, position) =>
        this.#isTransparent && inner.tryWritev?.(buffers, position) === true,
      datasync: () => this.#call("datasync", path, () => inner.datasync()),
      hasUnsyncedTruncation: () => inner.hasUnsyncedTruncation?.(),
      writeLostPages: (position, endPosition) => inner.writeLostPages?.(position, endPosition),
      truncate: (length) => this.#call("truncate", path, () => inner.truncate(length)),
      size: () => this.#call("size", path, () => inner.size()),
      close: () => this.#call("close", path, () => inner.close()),
    };
  }

  #read(inner: DiskFile, target: Uint8Array, position: number): Promise<number> {
    const faults = this.#faults("read", inner.path, null, { position, length: target.length });
    if (faults.length === 0) return inner.read(target, position);
    return this.#applying(faults, "read", inner.path, async () => {
      const readBytes = await inner.read(target, position);
      const bytes = target.subarray(0, readBytes);
      for (const fault of faults) if (fault.kind === "flipBit") flip(bytes, position, fault);
      return readBytes;
    });
  }

  #write(inner: DiskFile, buffers: readonly Uint8Array[], position: number): Promise<void> {
    const length = buffers.reduce((sum, buffer) => sum + buffer.length, 0);
    const faults = this.#faults("writev", inner.path, null, { position, length });
    if (faults.length === 0) return inner.writev(buffers, position);
    return this.#applying(faults, "writev", inner.path, async () => {
      // Work on a copy, so that a bit flip does not modify the caller's buffers.
      const bytes = Buffer.concat(buffers);
      for (const fault of faults) if (fault.kind === "flipBit") flip(bytes, position, fault);
      const shortWrite = faults.find((fault) => fault.kind === "shortWrite");
      await inner.writev([bytes.subarray(0, shortWrite?.bytes ?? length)], position);
      if (shortWrite !== undefined) throw new DiskError(shortWrite.code, inner.path, "writev");
    });
  }

  /** Runs a call other than a read or write. Only delays and errors apply to it. */
  #call<T>(
    operation: DiskOperation,
    path: string,
    call: () => Promise<T>,
    target: string | null = null,
  ): Promise<T> {
    const faults = this.#faults(operation, path, target, null);
    return faults.length === 0 ? call() : this.#applying(faults, operation, path, call);
  }

  async #applying<T>(
    faults: readonly Fault[],
    operation: DiskOperation,
    path: string,
    call: () => Promise<T>,
  ): Promise<T> {
    const errorFault = faults.find((fault) => fault.kind === "error");
    let delayMs = 0;
    for (const fault of faults) if (fault.kind === "delay") delayMs += fault.ms;
    // Start a delayed fsync now, so that it does not cover writes made during the delay.
    const isSync = operation === "datasync" || operation === "syncDir";
    const early = isSync && errorFault === undefined ? settled(call()) : null;
    if (delayMs > 0) {
      this.#delayedCount += 1;
      await delay(this.#clock, delayMs);
      this.#delayedCount -= 1;
    }
    if (errorFault !== undefined) throw new DiskError(errorFault.code, path, operation);
    return await (early === null ? call() : early());
  }

  /**
   * Whether a permanent ENOSPC rule is active for the path. `statfs` then reports no usable space.
   */
  #isFull(path: string): boolean {
    return this.#rules.some(({ rule, matchesPath, matchedCount }) => {
      const { fault } = rule;
      const isOutOfSpace =
        (fault.kind === "error" || fault.kind === "shortWrite") && fault.code === "ENOSPC";
      const isActive = rule.times === Infinity && matchedCount >= rule.after;
      return isOutOfSpace && isActive && matchesPath(path);
    });
  }

  /**
   * Returns the faults to inject into this call. It updates the match counts, so call it once per
   * call.
   */
  #faults(
    operation: DiskOperation,
    path: string,
    target: string | null,
    range: Range | null,
  ): readonly Fault[] {
    if (this.#isTransparent) return NO_FAULTS;
    let site: string | null = null;
    const call = (): DiskCall => {
      site ??= callSite();
      return { operation, path, target, callSite: site };
    };
    this.#recorder?.(call());
    const faults: Fault[] = [];
    for (const active of this.#rules) {
      const { rule } = active;
      if (!matches(active, operation, path, target, range)) continue;
      if (rule.callSite !== null && rule.callSite !== call().callSite) continue;
      active.matchedCount += 1;
      if (active.matchedCount <= rule.after) continue;
      if (active.matchedCount > rule.after + rule.times) continue;
      faults.push(rule.fault);
      this.#onFault(rule, { operation, path, target });
    }
    return faults;
  }
}

const NO_FAULTS: readonly Fault[] = [];

function activate(given: NewFaultRule): ActiveRule {
  const rule = faultRule(given);
  return { rule, matchesPath: pathMatcher(rule.path), matchedCount: 0 };
}

function matches(
  { rule, matchesPath }: ActiveRule,
  operation: DiskOperation,
  path: string,
  target: string | null,
  range: Range | null,
): boolean {
  const { operations, fault } = rule;
  if (operations.length > 0 && !operations.includes(operation)) return false;
  if (!matchesPath(path) && (target === null || !matchesPath(target))) return false;
  if (!OPERATIONS_BY_FAULT[fault.kind].includes(operation)) return false;
  if (fault.kind !== "flipBit") return true;
  if (range === null || range.length === 0) return false;
  const { position } = fault;
  if (position === null) return true;
  return position >= range.position && position < range.position + range.length;
}

/** Flips one bit, unless the read hit the end of the file before that position. */
function flip(
  bytes: Uint8Array,
  position: number,
  fault: Extract<Fault, { kind: "flipBit" }>,
): void {
  const index = fault.position === null ? bytes.length >> 1 : fault.position - position;
  const byte = bytes[index];
  if (byte !== undefined) bytes[index] = byte ^ (1 << fault.bit);
}

/**
 * Holds a promise's outcome for later, without triggering an unhandled rejection in the meantime.
 */
function settled<T>(promise: Promise<T>): () => Promise<T> {
  promise.catch(() => undefined);
  return () => promise;
}

/**
 * Matches a frame such as `at async Segment.#writeSnapshot
 * (file:///…/src/storage/segment.ts:301:5)`, in `src` or `dist`.
 */
const FRAME =
  /^\s+at (?:async )?(?:new )?(?:(.+?) )?\(?[^()]*\/(?:src|dist)\/\w[^()]*?\/([\w-]+)\.[jt]s(?:\?[^:]*)?:\d+:\d+\)?$/;

/**
 * Identifies the code that called the disk, as "<file> <function>", for example "segment.ts
 * datasync". It omits line numbers so that it is the same in `src` and `dist`. An unnamed function
 * is "(anonymous)", and a caller outside this program is "unknown". The error needs its message:
 * the broker applies no source map to an error without one.
 */
export function callSite(stack: string | undefined = new Error("Disk call").stack): string {
  for (const line of (stack ?? "").split("\n")) {
    const match = FRAME.exec(line);
    const file = match?.[2];
    // These two files only pass the call on.
    if (file === undefined || file === "faulty-disk" || file === "monitored-disk") continue;
    return `${file}.ts ${functionName(match?.[1])}`;
  }
  return "unknown";
}

/**
 * Strips the class and alias from a frame's function name: "Segment.#writeSnapshot [as x]" becomes
 * "#writeSnapshot".
 */
function functionName(qualified: string | undefined): string {
  const name =
    qualified
      ?.replace(/ \[as .*\]$/, "")
      .split(".")
      .at(-1) ?? "";
  return name === "" || name === "<anonymous>" ? "(anonymous)" : name;
}
