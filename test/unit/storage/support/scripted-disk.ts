import {
  type Disk,
  DiskError,
  type DiskFile,
  type OpenOptions,
} from "../../../../src/base/disk.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";

export type Operation =
  | "open"
  | "rename"
  | "remove"
  | "mkdir"
  | "list"
  | "syncDir"
  | "read"
  | "writev"
  | "datasync"
  | "truncate";

export interface Call {
  readonly operation: Operation;
  readonly path: string;
}

type Rule = { readonly matches: (call: Call) => boolean } & (
  | { readonly kind: "fail"; readonly code: string }
  | { readonly kind: "throw"; readonly error: Error }
  | { readonly kind: "hold"; readonly until: Promise<void> }
);

/** An in-memory disk that records every call, and fails or delays the calls that a test selects. */
export class ScriptedDisk implements Disk {
  readonly memory: MemoryDisk;
  readonly calls: Call[] = [];
  readonly openFiles = new Set<DiskFile>();
  /** Called for every write. */
  onWrite: (path: string, buffers: readonly Uint8Array[], position: number) => void = () =>
    undefined;
  #rules: Rule[] = [];
  #callsLeft = Infinity;

  constructor(memory: MemoryDisk = new MemoryDisk()) {
    this.memory = memory;
  }

  count(operation: Operation, pathEnd = ""): number {
    return this.calls.filter((call) => call.operation === operation && call.path.endsWith(pathEnd))
      .length;
  }

  fail(operation: Operation, pathEnd: string, code: string): void {
    this.#rules.push({ kind: "fail", code, matches: matching(operation, pathEnd) });
  }

  /** Fails the call that follows the first `callCount` calls. */
  failAfter(callCount: number, code: string): void {
    this.#rules.push({ kind: "fail", code, matches: () => this.calls.length === callCount + 1 });
  }

  /** Makes matching calls throw `error` instead of a DiskError. */
  throwFrom(operation: Operation, pathEnd: string, error: Error): void {
    this.#rules.push({ kind: "throw", error, matches: matching(operation, pathEnd) });
  }

  /** Removes all rules, so that later calls succeed without delay. */
  allow(): void {
    this.#rules = [];
  }

  /** Blocks matching calls until the returned function is called. */
  hold(operation: Operation, pathEnd: string): () => void {
    const { promise: until, resolve: release }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const rule: Rule = { kind: "hold", until, matches: matching(operation, pathEnd) };
    this.#rules.push(rule);
    return () => {
      this.#rules = this.#rules.filter((other) => other !== rule);
      release();
    };
  }

  /** Simulates a kill after `callCount` more calls: later calls have no effect and never return. */
  killAfter(callCount: number): void {
    this.#callsLeft = callCount;
  }

  /** Returns a copy of a file's content. */
  content(path: string): Buffer {
    const content = this.memory.files().get(path);
    if (content === undefined) throw new Error(`no such file: ${path}`);
    return Buffer.from(content);
  }

  exists(path: string): boolean {
    return this.memory.files().has(path);
  }

  /** Creates or replaces a file without recording a call. */
  put(path: string, content: Buffer): void {
    this.memory.openNow(path, { create: true, truncate: true }).writeNow([content], 0);
  }

  names(directory: string): string[] {
    return [...this.memory.files().keys()]
      .filter((path) => path.startsWith(`${directory}/`))
      .map((path) => path.slice(directory.length + 1));
  }

  /** Returns an independent disk with a copy of the files. */
  clone(): ScriptedDisk {
    const memory = new MemoryDisk();
    for (const [path, content] of this.memory.files()) {
      void memory.mkdir(path.slice(0, path.lastIndexOf("/")));
      memory.openNow(path, { create: true }).writeNow([content], 0);
    }
    return new ScriptedDisk(memory);
  }

  async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await this.#do("open", path, () => this.memory.open(path, options));
    this.openFiles.add(file);
    return {
      path,
      read: (target, position) => this.#do("read", path, () => file.read(target, position)),
      writev: (buffers, position) => {
        this.onWrite(path, buffers, position);
        return this.#do("writev", path, () => file.writev(buffers, position));
      },
      datasync: () => this.#do("datasync", path, () => file.datasync()),
      truncate: (length) => this.#do("truncate", path, () => file.truncate(length)),
      size: () => file.size(),
      close: () => {
        this.openFiles.delete(file);
        return file.close();
      },
    };
  }

  rename(from: string, to: string): Promise<void> {
    return this.#do("rename", from, () => this.memory.rename(from, to));
  }

  remove(path: string): Promise<void> {
    return this.#do("remove", path, () => this.memory.remove(path));
  }

  mkdir(path: string): Promise<void> {
    return this.#do("mkdir", path, () => this.memory.mkdir(path));
  }

  list(path: string): Promise<readonly string[]> {
    return this.#do("list", path, () => this.memory.list(path));
  }

  syncDir(path: string): Promise<void> {
    return this.#do("syncDir", path, () => this.memory.syncDir(path));
  }

  statfs(): ReturnType<Disk["statfs"]> {
    return this.memory.statfs();
  }

  lock(directory: string): ReturnType<Disk["lock"]> {
    return this.memory.lock(directory);
  }

  async #do<T>(operation: Operation, path: string, run: () => Promise<T>): Promise<T> {
    if (this.#callsLeft <= 0) await new Promise(() => undefined);
    this.#callsLeft -= 1;
    const call = { operation, path };
    this.calls.push(call);
    for (const rule of this.#rules) {
      if (!rule.matches(call)) continue;
      if (rule.kind === "fail") throw new DiskError(rule.code, path, operation);
      if (rule.kind === "throw") throw rule.error;
      await rule.until;
    }
    return await run();
  }
}

function matching(operation: Operation, pathEnd: string): Rule["matches"] {
  return (call) => call.operation === operation && call.path.endsWith(pathEnd);
}
