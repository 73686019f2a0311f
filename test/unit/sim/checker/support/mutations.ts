import type {
  DataOperation,
  Operation,
  Poll,
  PollOperation,
  Send,
  TransactionOperation,
} from "../../../../../src/sim/checker/operation.ts";
import type { ErrorType } from "../../../../../src/sim/checker/report.ts";
import { randomOf } from "./model.ts";
import type { ModelRun } from "./model.ts";
import { polls, sends } from "./history-builder.ts";

/**
 * The case that the checker must report for a planted anomaly: it has these `fields`, and `witness`
 * is among its operations.
 */
export interface Planted {
  readonly type: ErrorType;
  readonly fields: Readonly<Record<string, unknown>>;
  readonly witness: DataOperation;
}

interface PollLocation {
  readonly index: number;
  readonly operation: PollOperation;
  readonly step: Poll;
}

/** The keys without retention or compaction, from which no record may be missing. */
const RETAINED_KEYS = ["k", "l"];

/** Plants one anomaly of a chosen type in a copy of a correct history. */
export class AnomalyInjector {
  readonly operations: Operation[];
  readonly #run: ModelRun;
  readonly #random: (below: number) => number;
  #nowMs: number;

  constructor(run: ModelRun, seed: number) {
    this.#run = run;
    this.#random = randomOf(seed);
    this.operations = [...run.operations];
    this.#nowMs = run.endMs;
  }

  readonly plant: Record<ErrorType, () => Planted> = {
    "inconsistent-offsets": () => {
      const location = this.#pick(this.#pollsOf("final", 1));
      const at = this.#random(location.step.records.length);
      const { offset } = location.step.records[at]!;
      this.#add({
        kind: "send",
        process: "x",
        outcome: "info",
        steps: sends(location.step.key, "x"),
      });
      // A new consumer polls a different value at that offset, which causes no ordering anomaly.
      const witness = this.#reads("y", location.step.key, `x@${offset}`);
      return { type: "inconsistent-offsets", fields: { key: location.step.key, offset }, witness };
    },
    duplicate: () => {
      const { step } = this.#pick(this.#pollsOf("final", 1));
      const { value } = this.#pick(step.records);
      const witness = this.#reads("y", step.key, `${value}@${this.#end(step.key)}`);
      return { type: "duplicate", fields: { key: step.key, value }, witness };
    },
    "lost-write": () => this.#loseWrite(),
    unseen: () => {
      const witness = this.#sent("x", "k", `x@${this.#end("k")}`);
      return { type: "unseen", fields: { key: "k", value: "x" }, witness };
    },
    "no-phantom-records": () => {
      const witness = this.#reads("y", "k", `x@${this.#end("k")}`);
      return { type: "no-phantom-records", fields: { key: "k", value: "x" }, witness };
    },
    "records-unaltered": () => {
      const record = { value: "x", offset: this.#end("k") };
      const send: Send = { kind: "send", key: "k", ...record, digest: "sent" };
      this.#add({ kind: "send", process: "x", outcome: "ok", steps: [send] });
      const poll: Poll = { kind: "poll", key: "k", records: [{ ...record, digest: "altered" }] };
      const witness = this.#add({ kind: "poll", process: "y", outcome: "ok", steps: [poll] });
      return { type: "records-unaltered", fields: { key: "k", value: "x" }, witness };
    },
    "unique-producer-ids": () => {
      const producer = { producerId: this.#random(1000), producerEpoch: 0 };
      const send = (process: string): DataOperation => {
        const steps = sends("k", process);
        return this.#add({ kind: "send", process, outcome: "info", steps, producer });
      };
      send("x");
      return { type: "unique-producer-ids", fields: producer, witness: send("y") };
    },
    G1a: () => {
      const failed = this.operations.filter(
        (operation): operation is TransactionOperation =>
          operation.kind === "txn" && operation.outcome === "fail" && sendsOf(operation).length > 0,
      );
      const witness = this.#pick(failed);
      const { key, value, offset = 0 } = this.#pick(sendsOf(witness));
      this.#reads("y", key, `${value}@${offset}`);
      return { type: "G1a", fields: { key, value, isTolerated: false }, witness };
    },
    "precommitted-read": () => {
      const committed = this.operations.flatMap((operation, index) =>
        operation.kind === "txn" && operation.outcome === "ok" && sendsOf(operation).length > 0
          ? [{ operation, index }]
          : [],
      );
      const { operation, index } = this.#pick(committed);
      const { key, value, offset = 0 } = this.#pick(sendsOf(operation));
      const steps = [...operation.steps, ...polls(key, `${value}@${offset}`)];
      const witness = { ...operation, steps };
      this.operations[index] = witness;
      return { type: "precommitted-read", fields: { key, value }, witness };
    },
    "int-poll-skip": () => {
      const location = this.#pick(this.#pollsOf("final", 3));
      const { key, records } = location.step;
      const at = 1 + this.#random(records.length - 2);
      const witness = this.#replace(location, records.toSpliced(at, 1));
      // Another consumer polls the skipped record, or it would also count as lost.
      this.#reads("y", key, `${records[at]!.value}@${records[at]!.offset}`);
      const from = records[at - 1]!.offset;
      const to = records[at + 1]!.offset;
      return { type: "int-poll-skip", fields: { key, from, to }, witness };
    },
    "poll-skip": () => {
      const [before, after] = this.#neighbours(2);
      const { key, records } = after.step;
      const witness = this.#replace(after, records.slice(1));
      this.#reads("y", key, `${records[0]!.value}@${records[0]!.offset}`);
      const fields = { key, from: before.step.records.at(-1)!.offset, to: records[1]!.offset };
      return { type: "poll-skip", fields, witness };
    },
    "int-nonmonotonic-poll": () => {
      const location = this.#pick(this.#pollsOf("final", 2));
      const { key, records } = location.step;
      const at = this.#random(records.length - 1);
      const one = records[at]!;
      const two = records[at + 1]!;
      const witness = this.#replace(location, records.toSpliced(at, 2, two, one));
      const fields = { key, from: two.offset, to: one.offset };
      return { type: "int-nonmonotonic-poll", fields, witness };
    },
    "nonmonotonic-poll": () => {
      const [before, after] = this.#neighbours(1);
      const last = before.step.records.at(-1)!;
      const witness = this.#replace(after, [last, ...after.step.records]);
      const fields = { key: after.step.key, from: last.offset, to: last.offset };
      return { type: "nonmonotonic-poll", fields, witness };
    },
    "int-nonmonotonic-send": () => {
      const end = this.#end("k");
      const witness = this.#txn("x", sends("k", `x@${end + 1} y@${end}`));
      this.#reads("y", "k", `y@${end} x@${end + 1}`);
      const fields = { key: "k", from: end + 1, to: end };
      return { type: "int-nonmonotonic-send", fields, witness };
    },
    "nonmonotonic-send": () => {
      const end = this.#end("k");
      this.#sent("x", "k", `x@${end + 1}`);
      const witness = this.#sent("x", "k", `y@${end}`);
      this.#reads("y", "k", `y@${end} x@${end + 1}`);
      const fields = { key: "k", from: end + 1, to: end };
      return { type: "nonmonotonic-send", fields, witness };
    },
    "int-send-skip": () => {
      const end = this.#end("k");
      const witness = this.#txn("x", sends("k", `x@${end} z@${end + 2}`));
      this.#sent("y", "k", `y@${end + 1}`);
      this.#reads("y", "k", `x@${end} y@${end + 1} z@${end + 2}`);
      const fields = { key: "k", from: end, to: end + 2, skipped: ["y"] };
      return { type: "int-send-skip", fields, witness };
    },
    G0: () => {
      const witness = this.#concurrentTxn("x", [...sends("m", "a@0"), ...sends("n", "b@1")]);
      this.#concurrentTxn("y", [...sends("m", "c@1"), ...sends("n", "d@0")]);
      this.#readTwo("a@0 c@1", "d@0 b@1");
      return { type: "G0", fields: { isTolerated: true }, witness };
    },
    "G0-process": () => this.#writeCycle("x", "x", "G0-process"),
    "G0-realtime": () => this.#writeCycle("x", "y", "G0-realtime"),
    G1c: () => {
      const witness = this.#concurrentTxn("x", [...sends("m", "a@0"), ...polls("n", "b@0")]);
      this.#concurrentTxn("y", [...sends("n", "b@0"), ...polls("m", "a@0")]);
      return { type: "G1c", fields: { isTolerated: false }, witness };
    },
    "G1c-process": () => this.#readCycle("x", "x", "G1c-process"),
    "G1c-realtime": () => this.#readCycle("x", "y", "G1c-realtime"),
  };

  /**
   * Plants a write cycle: two consecutive sends, and a concurrent transaction that writes before
   * the first and after the second.
   */
  #writeCycle(first: string, second: string, type: ErrorType): Planted {
    const startedMs = this.#nowMs;
    const witness = this.#sent(first, "m", "a@1");
    this.#sent(second, "n", "b@0");
    const steps = [...sends("m", "c@0"), ...sends("n", "d@1")];
    this.#add({ kind: "txn", process: "z", outcome: "ok", steps }, startedMs);
    this.#readTwo("c@0 a@1", "b@0 d@1");
    return { type, fields: { isTolerated: true }, witness };
  }

  #readCycle(first: string, second: string, type: ErrorType): Planted {
    const startedMs = this.#nowMs;
    const witness = this.#reads(first, "m", "a@0");
    this.#sent(second, "n", "b@0");
    const steps = [...polls("n", "b@0"), ...sends("m", "a@0")];
    this.#add({ kind: "txn", process: "z", outcome: "ok", steps }, startedMs);
    return { type, fields: { isTolerated: false }, witness };
  }

  /** Plants a lost write: removes an acknowledged record from all polls, which continue past it. */
  #loseWrite(): Planted {
    const written = this.operations.flatMap((operation) =>
      operation.kind !== "crash" && "steps" in operation && operation.outcome === "ok"
        ? sendsOf(operation).map((send) => ({ operation, send }))
        : [],
    );
    const lastOf = (key: string): number =>
      this.#pollsOf("final", 1, key).at(-1)!.step.records.at(-1)!.offset;
    const { operation: witness, send } = this.#pick(
      written.filter(
        ({ send: { key, offset } }) =>
          RETAINED_KEYS.includes(key) && offset !== undefined && offset < lastOf(key),
      ),
    );
    for (const [index, operation] of this.operations.entries()) {
      if (!("steps" in operation) || operation.kind === "send") continue;
      const steps = operation.steps.map((step) =>
        step.kind === "poll" && step.key === send.key
          ? { ...step, records: step.records.filter(({ value }) => value !== send.value) }
          : step,
      );
      // The cast is safe: the mapping above preserves the kind of each step.
      if (operation !== witness) this.operations[index] = { ...operation, steps } as Operation;
    }
    return { type: "lost-write", fields: { key: send.key, value: send.value }, witness };
  }

  /**
   * Picks two consecutive polls of one key by the final reader. The second has at least
   * `minRecords` records.
   */
  #neighbours(minRecords: number): [PollLocation, PollLocation] {
    const pairs = RETAINED_KEYS.flatMap((key) => {
      const locations = this.#pollsOf("final", 1, key);
      return locations.flatMap((after, index): [PollLocation, PollLocation][] => {
        const before = locations[index - 1];
        return before !== undefined && after.step.records.length >= minRecords
          ? [[before, after]]
          : [];
      });
    });
    return this.#pick(pairs);
  }

  #pollsOf(process: string, minRecords: number, key?: string): PollLocation[] {
    return this.operations.flatMap((operation, index) => {
      if (operation.kind !== "poll" || operation.process !== process) return [];
      return operation.steps.flatMap((step) => {
        const isWanted = key === undefined ? RETAINED_KEYS.includes(step.key) : step.key === key;
        return isWanted && step.records.length >= minRecords ? [{ index, operation, step }] : [];
      });
    });
  }

  #replace({ index, operation }: PollLocation, records: Poll["records"]): PollOperation {
    const changed = { ...operation, steps: [{ ...operation.steps[0]!, records }] };
    this.operations[index] = changed;
    return changed;
  }

  #end(key: string): number {
    return this.#run.logs.get(key)!.nextOffset;
  }

  #reads(process: string, key: string, text: string): DataOperation {
    return this.#add({ kind: "poll", process, outcome: "ok", steps: polls(key, text) });
  }

  #readTwo(m: string, n: string): void {
    this.#reads("r", "m", m);
    this.#reads("r", "n", n);
  }

  #sent(process: string, key: string, text: string): DataOperation {
    return this.#add({ kind: "send", process, outcome: "ok", steps: sends(key, text) });
  }

  #txn(process: string, steps: (Send | Poll)[]): DataOperation {
    return this.#add({ kind: "txn", process, outcome: "ok", steps });
  }

  #concurrentTxn(process: string, steps: (Send | Poll)[]): DataOperation {
    return this.#add({ kind: "txn", process, outcome: "ok", steps }, this.#run.endMs);
  }

  /** Adds an operation that ends now. It starts at `startedMs`, by default just before its end. */
  #add(
    operation:
      | Omit<PollOperation, "startedMs" | "endedMs">
      | Omit<TransactionOperation, "startedMs" | "endedMs">
      | Omit<Extract<DataOperation, { kind: "send" }>, "startedMs" | "endedMs">,
    startedMs = this.#nowMs + 1,
  ): DataOperation {
    this.#nowMs += 2;
    const whole = { ...operation, startedMs, endedMs: this.#nowMs };
    this.operations.push(whole);
    return whole;
  }

  #pick<T>(from: readonly T[]): T {
    if (from.length === 0)
      throw new Error("The history has no operation in which to plant this anomaly");
    return from[this.#random(from.length)]!;
  }
}

function sendsOf(operation: DataOperation): Send[] {
  return operation.steps.flatMap((step) => (step.kind === "send" ? [step] : []));
}
