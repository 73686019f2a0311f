import type {
  KeyRetention,
  Operation,
  Poll,
  Send,
  TransactionOperation,
} from "../../../../../src/sim/checker/operation.ts";

/** A record in the model's log. Its state is `open` until its transaction ends. */
interface ModelRecord {
  readonly offset: number;
  readonly value: string;
  readonly recordKey: string;
  state: "open" | "committed" | "aborted" | "removed";
}

class ModelLog {
  readonly key: string;
  readonly records: ModelRecord[] = [];
  nextOffset = 0;
  startOffset = 0;

  constructor(key: string) {
    this.key = key;
  }

  append(value: string, recordKey: string, state: ModelRecord["state"]): ModelRecord {
    const record = { offset: this.nextOffset, value, recordKey, state };
    this.records.push(record);
    this.nextOffset += 1;
    return record;
  }

  get lastStableOffset(): number {
    return this.records.find(({ state }) => state === "open")?.offset ?? this.nextOffset;
  }
}

interface Client {
  readonly name: string;
  readonly readsUncommitted: boolean;
  /**
   * The remaining steps of the client's current operation. The last step completes the operation.
   */
  work: (() => void)[];
  isSubscribed: boolean;
  positions: Map<string, number>;
  /** The positions to which the client rewinds when a transaction fails. */
  settled: Map<string, number>;
  rebalanced: Set<string>;
  /** Indeterminate sends that the client may retry. `record` is null if the send was not stored. */
  unknown: { readonly key: string; readonly value: string; readonly record: ModelRecord | null }[];
  sentCount: number;
}

/** The result of a model run: a history without errors, and the logs that it produced. */
export interface ModelRun {
  readonly operations: Operation[];
  readonly retention: ReadonlyMap<string, KeyRetention>;
  readonly logs: ReadonlyMap<string, ModelLog>;
  /** A time after the end of every operation. */
  readonly endMs: number;
}

/** The model's partitions. Retention applies to the first and compaction to the second. */
const KEYS = ["deleted", "compacted", "k", "l"];
const RECORD_KEYS = ["x", "y", "z"];

/**
 * Generates a history from a seed by running a correct in-memory broker with several kinds of
 * clients.
 */
export function runModel(seed: number, steps: number): ModelRun {
  return new Model(seed).run(steps);
}

/** Returns a seeded generator (mulberry32) of integers from 0 to `below` - 1. */
export function randomOf(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % below;
  };
}

class Model {
  readonly #random: (below: number) => number;
  readonly #logs = new Map(KEYS.map((key) => [key, new ModelLog(key)]));
  readonly #operations: Operation[] = [];
  readonly #clients: Client[];
  /** The consumer group's state by key: the member that owns it, and its committed offset. */
  readonly #owners = new Map<string, Client>();
  readonly #committed = new Map<string, number>();
  /** Requests of crashed clients that have yet to reach the broker. */
  readonly #late: (() => void)[] = [];
  #nowMs = 0;

  constructor(seed: number) {
    this.#random = randomOf(seed);
    this.#clients = ["a", "b", "c", "d", "u"].map((name) => ({
      name,
      readsUncommitted: name === "u",
      work: [],
      isSubscribed: false,
      positions: new Map(),
      settled: new Map(),
      rebalanced: new Set(),
      unknown: [],
      sentCount: 0,
    }));
  }

  run(steps: number): ModelRun {
    for (let step = 0; step < steps; step += 1) {
      this.#nowMs += 1;
      const client = this.#pick(this.#clients);
      const next = client.work.shift();
      if (next !== undefined) next();
      else this.#begin(client);
      if (this.#random(20) === 0) this.#late.shift()?.();
      if (this.#random(25) === 0) this.#rebalance();
      if (this.#random(60) === 0) this.#clean();
    }
    for (const client of this.#clients) {
      for (const next of client.work.splice(0)) {
        this.#nowMs += 1;
        next();
      }
    }
    for (const next of this.#late.splice(0)) next();
    this.#readAll();
    const retention = new Map<string, KeyRetention>([
      ["deleted", { logStartOffset: this.#log("deleted").startOffset }],
      ["compacted", { isCompacted: true }],
    ]);
    return { operations: this.#operations, retention, logs: this.#logs, endMs: this.#nowMs + 1 };
  }

  #begin(client: Client): void {
    const dice = this.#random(100);
    const choices: readonly (readonly [below: number, begin: () => void])[] =
      client.readsUncommitted
        ? [
            [10, () => this.#assign(client)],
            [100, () => this.#poll(client)],
          ]
        : [
            [30, () => this.#send(client)],
            [60, () => this.#poll(client)],
            [88, () => this.#transaction(client)],
            [92, () => this.#assign(client)],
            [95, () => this.#subscribe(client)],
            [98, () => this.#retry(client)],
            [100, () => this.#crash(client)],
          ];
    choices.find(([below]) => dice < below)?.[1]();
  }

  #send(client: Client): void {
    const startedMs = this.#nowMs;
    const result = this.#pick(["ok", "ok", "ok", "ok", "acklost", "lost", "refused", "late"]);
    const drafts = Array.from({ length: 1 + this.#random(3) }, () => this.#draft(client));
    const steps: Send[] = [];
    const write = (draft: Send): ModelRecord =>
      this.#log(draft.key).append(draft.value, draft.recordKey ?? "", "committed");
    for (const draft of drafts) {
      client.work.push(() => {
        const isWritten = result === "ok" || result === "acklost";
        const record = isWritten ? write(draft) : null;
        if (result === "late") this.#late.push(() => void write(draft));
        // Some acks carry no offset.
        const hasOffset = result === "ok" && this.#random(5) > 0;
        steps.push(hasOffset && record !== null ? { ...draft, offset: record.offset } : draft);
        if (result === "acklost" || result === "lost") client.unknown.push({ ...draft, record });
      });
    }
    client.work.push(() => {
      const outcome = result === "ok" ? "ok" : result === "refused" ? "fail" : "info";
      this.#add({ kind: "send", process: client.name, outcome, steps, ...this.#since(startedMs) });
      if (result === "late") client.work.unshift(() => this.#crash(client));
    });
  }

  /** Retries an indeterminate send. The broker deduplicates it if the first attempt was stored. */
  #retry(client: Client): void {
    const unknown = client.unknown.shift();
    if (unknown === undefined) return;
    const startedMs = this.#nowMs;
    client.work.push(() => {
      const { key, value } = unknown;
      const record = unknown.record ?? this.#log(key).append(value, "", "committed");
      const steps: Send[] = [{ kind: "send", key, value, offset: record.offset }];
      const frame = { process: client.name, ...this.#since(startedMs) };
      this.#add({ kind: "send", outcome: "ok", steps, ...frame });
    });
  }

  #transaction(client: Client): void {
    const startedMs = this.#nowMs;
    const steps: (Send | Poll)[] = [];
    const open: ModelRecord[] = [];
    for (let index = 1 + this.#random(4); index > 0; index -= 1) {
      client.work.push(() => {
        if (this.#random(3) === 0) return void steps.push(...this.#pollOnce(client));
        const draft = this.#draft(client);
        const record = this.#log(draft.key).append(draft.value, draft.recordKey ?? "", "open");
        open.push(record);
        steps.push({ ...draft, offset: record.offset });
      });
    }
    client.work.push(() => {
      const result = this.#pick(["ok", "ok", "ok", "fail", "info", "info"] as const);
      const isCommitted = result === "ok" || (result === "info" && this.#random(2) === 0);
      for (const record of open) record.state = isCommitted ? "committed" : "aborted";
      // The transaction marker takes an offset.
      for (const key of new Set(steps.map((step) => step.key))) this.#log(key).nextOffset += 1;
      const operation: TransactionOperation = {
        kind: "txn",
        process: client.name,
        outcome: result,
        steps,
        ...this.#since(startedMs),
        ...takeRebalanced(client),
      };
      this.#add(operation);
      if (result === "ok") this.#settle(client);
      else if (this.#random(2) === 0) rewind(client, steps);
    });
  }

  #poll(client: Client): void {
    const startedMs = this.#nowMs;
    const steps: Poll[] = [];
    const isolation = client.readsUncommitted ? "read_uncommitted" : "read_committed";
    client.work.push(() => steps.push(...this.#pollOnce(client)));
    if (this.#random(3) === 0) client.work.push(() => steps.push(...this.#pollOnce(client)));
    client.work.push(() => {
      const frame = { ...this.#since(startedMs), ...takeRebalanced(client) };
      const process = client.name;
      this.#add({ kind: "poll", process, outcome: "ok", steps, isolation, ...frame });
      this.#settle(client);
    });
  }

  #pollOnce(client: Client): Poll[] {
    if (client.positions.size === 0) return [];
    const key = this.#pick([...client.positions.keys()]);
    const log = this.#log(key);
    const end = client.readsUncommitted ? log.nextOffset : log.lastStableOffset;
    const from = Math.max(client.positions.get(key)!, log.startOffset);
    const max = 1 + this.#random(8);
    const isShown = ({ state }: ModelRecord): boolean =>
      state === "committed" || (client.readsUncommitted && state !== "removed");
    const records = log.records
      .filter((record) => record.offset >= from && record.offset < end && isShown(record))
      .slice(0, max);
    const last = records.at(-1);
    client.positions.set(key, last === undefined ? from : last.offset + 1);
    return [
      { kind: "poll", key, records: records.map(({ offset, value }) => ({ offset, value })) },
    ];
  }

  #settle(client: Client): void {
    client.settled = new Map(client.positions);
    if (!client.isSubscribed || this.#random(2) === 0) return;
    for (const [key, position] of client.positions) this.#committed.set(key, position);
  }

  #assign(client: Client): void {
    const keys = KEYS.filter(() => this.#random(2) === 0);
    const seeks = client.isSubscribed || this.#random(4) === 0;
    this.#leave(client);
    const before = seeks ? new Map<string, number>() : client.positions;
    // A newly assigned key starts at a random position.
    const positionOf = (key: string): number =>
      before.get(key) ?? this.#random(this.#log(key).nextOffset + 1);
    client.positions = new Map(keys.map((key) => [key, positionOf(key)]));
    client.settled = new Map(client.positions);
    const frame = { process: client.name, outcome: "ok" as const, ...this.#since(this.#nowMs) };
    this.#add({ kind: "assign", keys, seeks, ...frame });
  }

  #subscribe(client: Client): void {
    if (client.isSubscribed) return;
    client.isSubscribed = true;
    client.positions = new Map();
    client.settled = new Map();
    const frame = { process: client.name, outcome: "ok" as const, ...this.#since(this.#nowMs) };
    this.#add({ kind: "subscribe", keys: KEYS, seeks: true, ...frame });
  }

  #crash(client: Client): void {
    this.#leave(client);
    client.positions = new Map();
    client.settled = new Map();
    client.unknown = [];
    client.rebalanced.clear();
    const frame = { process: client.name, outcome: "info" as const, ...this.#since(this.#nowMs) };
    this.#add({ kind: "crash", ...frame });
  }

  #leave(client: Client): void {
    client.isSubscribed = false;
    for (const [key, owner] of this.#owners) if (owner === client) this.#owners.delete(key);
  }

  /** Moves one key to a random group member, which starts at the committed offset. */
  #rebalance(): void {
    const members = this.#clients.filter(({ isSubscribed }) => isSubscribed);
    if (members.length === 0) return;
    const key = this.#pick(KEYS);
    const owner = this.#owners.get(key);
    owner?.positions.delete(key);
    owner?.settled.delete(key);
    owner?.rebalanced.add(key);
    const next = this.#pick(members);
    const position = this.#committed.get(key) ?? 0;
    this.#owners.set(key, next);
    next.positions.set(key, position);
    next.settled.set(key, position);
    next.rebalanced.add(key);
  }

  /** Applies retention to one key and compaction to another. */
  #clean(): void {
    const deleted = this.#log("deleted");
    const low = deleted.startOffset;
    const high = deleted.lastStableOffset;
    deleted.startOffset = low + this.#random(high - low + 1);
    const compacted = this.#log("compacted");
    const end = compacted.lastStableOffset;
    const newest = new Map<string, number>();
    for (const { recordKey, offset, state } of compacted.records) {
      if (state === "committed" && offset < end) newest.set(recordKey, offset);
    }
    for (const record of compacted.records) {
      const isOld = record.offset < (newest.get(record.recordKey) ?? 0);
      if (record.state === "committed" && record.recordKey !== "" && isOld)
        record.state = "removed";
    }
  }

  /** Reads every key to its end in many small polls, like Jepsen's final polls. */
  #readAll(): void {
    const final = { ...this.#clients[0]!, name: "final", rebalanced: new Set<string>() };
    final.positions = new Map(KEYS.map((key) => [key, 0]));
    this.#nowMs += 1;
    const frame = { process: "final", outcome: "ok" as const };
    this.#add({ kind: "assign", keys: KEYS, ...frame, ...this.#since(this.#nowMs) });
    const isBehind = ([key, position]: [string, number]): boolean =>
      this.#log(key).records.some(
        ({ offset, state }) => offset >= position && state === "committed",
      );
    while ([...final.positions].some(isBehind)) {
      this.#nowMs += 1;
      const steps = this.#pollOnce(final);
      this.#add({ kind: "poll", ...frame, steps, ...this.#since(this.#nowMs) });
    }
  }

  #draft(client: Client): Send {
    client.sentCount += 1;
    const value = `${client.name}-${client.sentCount}`;
    return { kind: "send", key: this.#pick(KEYS), value, recordKey: this.#pick(RECORD_KEYS) };
  }

  /**
   * Returns the timing of an operation that ends now. The extra half tick keeps end times distinct
   * from start times.
   */
  #since(startedMs: number) {
    return { startedMs, endedMs: this.#nowMs + 0.5 };
  }

  #add(operation: Operation): void {
    this.#operations.push(operation);
  }

  #log(key: string): ModelLog {
    return this.#logs.get(key)!;
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random(from.length)]!;
  }
}

function takeRebalanced(client: Client): { readonly rebalancedKeys?: readonly string[] } {
  if (client.rebalanced.size === 0) return {};
  const rebalancedKeys = [...client.rebalanced];
  client.rebalanced.clear();
  return { rebalancedKeys };
}

/**
 * Rewinds the client after a failed transaction, to its positions after the last successful
 * operation.
 */
function rewind(client: Client, steps: readonly (Send | Poll)[]): void {
  for (const step of steps) {
    const position = step.kind === "poll" ? client.settled.get(step.key) : undefined;
    if (position !== undefined) client.positions.set(step.key, position);
  }
}
