// The waits that end by evidence, before their timeout. The clock is scripted.
import { describe, expect, test } from "vitest";
import type { DependencyCallEvent, RunFact } from "../../../../../src/timeline/run-events.ts";
import { type RunChanges, ScriptedRun } from "../support/scripted-run.ts";

const SINKS = [{ name: "sink", topic: "invoices", isAlternative: false }];
/** The input that the application commits and drops. An input's offset is its number. */
const DROPPED = 2;
const WHOLE_WAIT_MS = 91_000;

class Pipeline extends ScriptedRun {
  #offset = 0;

  constructor(changes: RunChanges = {}) {
    super({ sinks: SINKS, ...changes });
    this.append({ kind: "process-start", process: "application" });
    this.send("Fetch");
    this.send("Produce", { topic: "invoices" });
  }

  feed(variant?: "tombstone"): void {
    const offset = this.#offset++;
    this.pending.set(offset, 0);
    this.append({ kind: "input", id: String(offset), partition: 0, offset, variant });
  }

  commit(offset = this.#offset): void {
    const offsets = [{ topic: "orders", partition: 0, offset }];
    const lag = { pending: this.#offset - offset, committed: offset, offsets };
    this.append({ kind: "group-lag", group: "billing", startMs: this.nowMs, ...lag });
  }

  /** Processes one more input, and leaves out the dropped one. */
  work(): void {
    this.feed();
    this.deliver((_, input) => input !== DROPPED);
    this.commit();
  }
}

/** Plays up to the step in which the application drops an input. */
function dropping(changes: RunChanges = {}, { isWatched = true } = {}): Pipeline {
  const run = new Pipeline(changes);
  if (isWatched) run.append({ kind: "places", hidden: null });
  run.tick();
  run.work();
  run.work();
  run.append({ kind: "step-begin", names: ["write-rejection"] });
  run.work();
  return run;
}

function catchUp(run: Pipeline): [string, number] {
  return [run.wait("catch-up", () => run.work()).state, run.waitedMs];
}

function call(changes: Partial<DependencyCallEvent>): RunFact {
  const base = { endpoint: "db", protocol: "postgresql", clientPort: 1, startMs: 0 } as const;
  const result = { status: "00000", fault: null, effect: "applied" } as const;
  return {
    kind: "dependency-call",
    ...base,
    operation: "INSERT",
    inputs: [],
    ...result,
    ...changes,
  };
}

describe("an input that no place can hold", () => {
  test("is overdue ten seconds after it is committed and overtaken", () => {
    const run = dropping();
    expect(catchUp(run)).toEqual(["overdue", 12_000]);
    expect(run.liveness.hasFailed).toBe(true);
    expect(run.finish()).toMatchObject({ timedOutInputs: [DROPPED], stalls: [], doubts: [] });
  });

  test.for<[string, RunFact]>([
    ["a call with its id that was rejected", call({ inputs: [DROPPED], effect: "none" })],
    ["a call with another id", call({ inputs: [1] })],
    ["a migration", call({ operation: "CREATE" })],
  ])("is gone in spite of %s", ([, fact]) => {
    const run = dropping();
    run.append(fact);
    expect(catchUp(run)).toEqual(["overdue", 12_000]);
  });

  test("gets twice the longest delay of an overtaken input first", () => {
    const run = new Pipeline();
    run.append({ kind: "places", hidden: null });
    run.append({ kind: "step-begin", names: ["write-rejection"] });
    run.feed();
    run.feed();
    run.deliver((_, input) => input === 1);
    run.tick(15);
    run.work();
    expect(catchUp(run)).toEqual(["overdue", 41_000]);
  });
});

describe("the whole wait stays", () => {
  test.for<[string, (run: Pipeline) => void]>([
    ["a file", (run) => run.append({ kind: "places", hidden: "file" })],
    ["a server", (run) => run.append({ kind: "places", hidden: "server" })],
    ["a watch that began after the input", (run) => run.append({ kind: "places", hidden: null })],
    ["a call with its id", (run) => run.append(call({ inputs: [DROPPED] }))],
    [
      "a call without a response",
      (run) => run.append(call({ inputs: [DROPPED], effect: "unknown" })),
    ],
    ["a batch that ends in a commit", (run) => run.append(call({ operation: "COMMIT" }))],
    ["a call without a visible id", (run) => run.append(call({}))],
    ["a call in an unknown protocol", (run) => run.append(call({ protocol: "tcp", inputs: [1] }))],
    ["a write to a retry topic", (run) => run.send("Produce", { topic: "retries" })],
    ["a write to the input topic", (run) => run.send("Produce", { topic: "orders" })],
    ["a sink that the application reads", (run) => run.send("Fetch", { topic: "invoices" })],
    ["a transaction", (run) => run.send("EndTxn")],
    [
      "a process that has not fetched",
      (run) => run.append({ kind: "process-start", process: "b" }),
    ],
  ])("after %s", ([, act]) => {
    const run = dropping();
    act(run);
    expect(catchUp(run)).toEqual(["overdue", WHOLE_WAIT_MS]);
  });

  test("if the run does not watch the files and servers", () => {
    expect(catchUp(dropping({}, { isWatched: false }))).toEqual(["overdue", WHOLE_WAIT_MS]);
  });

  test("with a driver, which may be a server", () => {
    expect(catchUp(dropping({ source: { hasDriver: true } }))).toEqual(["overdue", WHOLE_WAIT_MS]);
  });

  test("if the user has set the timeout", () => {
    expect(catchUp(dropping({ recoveryTimeoutMs: 40_000 }))).toEqual(["overdue", 41_000]);
  });

  test("if a file is written during the ten seconds", () => {
    const run = dropping();
    run.wait("catch-up", (second) => {
      run.work();
      if (second === 9) run.append({ kind: "places", hidden: "file" });
    });
    expect(run.waitedMs).toBe(WHOLE_WAIT_MS);
  });

  test("if no later input has arrived, as in a batch", () => {
    const run = dropping();
    run.wait("catch-up", () => run.commit());
    expect(run.waitedMs).toBe(WHOLE_WAIT_MS);
  });

  test("if the group has not committed past the input", () => {
    const run = dropping();
    run.work();
    run.commit(DROPPED);
    expect(run.wait("catch-up", () => run.commit(DROPPED)).state).toBe("stalled");
    expect(run.waitedMs).toBe(WHOLE_WAIT_MS);
  });
});

test("an input that seemed to be gone, and still arrives, is neither missing nor stalled, but a doubt", () => {
  const run = dropping();
  catchUp(run);
  run.append({ kind: "step-begin", names: ["lost-ack"] });
  run.deliver();
  expect(run.liveness.deliveries.hasArrived(DROPPED)).toBe(true);
  expect(run.finish()).toMatchObject({ stalls: [], doubts: [{ code: "late-arrival", count: 1 }] });
});

describe("a consumer that exits at a tombstone", () => {
  interface Variation extends RunChanges {
    readonly isCompacted?: boolean;
    readonly restart?: (run: Pipeline) => void;
  }

  /** The consumer exits in each odd second, and runs `restart` in each even one. */
  function blocked({
    isCompacted = false,
    restart = (run) => run.send("Fetch"),
    ...changes
  }: Variation) {
    const run = new Pipeline(changes);
    const config = {
      replicationFactor: 1,
      minInsyncReplicas: 1,
      flushMessages: 1,
      isUncleanElectionEnabled: false,
      isCompacted,
    };
    run.append({ kind: "topic-config", topic: "orders", config });
    run.work();
    run.append({ kind: "step-begin", names: ["invalid-input"] });
    run.feed("tombstone");
    run.feed();
    run.tick();
    const status = run.wait("input", (second) => {
      if (second % 2 === 0) restart(run);
      else {
        run.append({ kind: "process-exit", process: "application", ownCode: 1 });
        run.append({ kind: "process-start", process: "application" });
      }
    });
    return { ...status, waitedMs: run.waitedMs };
  }

  test("is blocked after three restarts", () => {
    expect(blocked({})).toMatchObject({ block: { input: 1, sign: "exits" }, waitedMs: 8_000 });
  });

  test.for<[string, Variation]>([
    ["its restarts never fetch", { restart: (run) => run.send("Metadata") }],
    ["its requests get a fault", { restart: (run) => run.send("Fetch", { fault: "error" }) }],
    ["a guarantee makes the block an error", { failsOnBlock: true }],
    ["compaction makes the block an error", { isCompacted: true }],
    ["the user has set the timeout", { recoveryTimeoutMs: 90_000 }],
  ])("gets the whole wait if %s", ([, variation]) => {
    expect(blocked(variation)).toMatchObject({ state: "blocked", waitedMs: WHOLE_WAIT_MS });
  });
});
