import { expect, test } from "vitest";
import { Deliveries } from "../../../../../src/audit/checks/inputs/deliveries.ts";
import { EarlyCommits } from "../../../../../src/audit/checks/trial/early-commits.ts";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

/** A pipeline with the inputs 0 to 2 at the offsets 10 to 12 of orders-0. */
class Pipeline extends ScriptedRun {
  constructor() {
    super();
    for (const input of [0, 1, 2]) {
      this.append({ kind: "input", id: String(input), partition: 0, offset: 10 + input });
      this.pending.set(input, 0);
    }
  }

  get view(): EarlyCommits {
    const deliveries = new Deliveries();
    const traffic = new ObservedTraffic();
    const view = new EarlyCommits(deliveries, traffic);
    for (const event of this.events)
      for (const each of [deliveries, traffic, view]) each.read(event);
    return view;
  }

  commit(offset: number, { group = "billing", topic = "orders" } = {}): void {
    this.send("OffsetCommit", { group, topic });
    const lag = { pending: 0, committed: offset, offsets: [{ topic, partition: 0, offset }] };
    this.append({ kind: "group-lag", group, startMs: this.nowMs, ...lag });
  }

  /** Reads the sink once a second. It has these inputs. */
  readSink(times: number, inputs: readonly number[], error: string | null = null): void {
    for (let count = 0; count < times; count += 1) {
      this.tick();
      this.deliver((_, input) => inputs.includes(input), { error });
    }
  }
}

test("a commit is early once a read that began after it lacks an output that it has passed", () => {
  const run = new Pipeline();
  run.commit(13);
  run.readSink(1, [0, 2]);
  expect(run.view.earlyCommit).toBeNull();
  run.readSink(1, []);
  expect(run.view).toMatchObject({
    earlyCommit: { topic: "orders", partition: 0, offset: 11, clientPort: 40_000 },
    hasCommittedEarly: false,
  });
  run.readSink(1, [1]);
  expect(run.view).toMatchObject({ earlyCommit: null, hasCommittedEarly: true });
});

test("a commit is not early if only the view of the sink was behind", () => {
  const run = new Pipeline();
  run.commit(13);
  run.readSink(1, []);
  run.readSink(2, [0, 1, 2]);
  expect(run.view).toMatchObject({ earlyCommit: null, hasCommittedEarly: false });
});

test("a commit is cleared only when all output that it has passed has arrived", () => {
  const run = new Pipeline();
  const commitMs = run.nowMs;
  run.commit(13);
  run.readSink(1, [0, 2]);
  expect(run.view.clearedMs).toBeLessThan(commitMs);
  run.readSink(1, [1]);
  expect(run.view.clearedMs).toBe(commitMs);
});

test.for<[string, (run: Pipeline) => void]>([
  ["is that of the first pending input", (run) => run.commit(11)],
  [
    "is ahead of another group's",
    (run) => {
      run.commit(11, { group: "other" });
      run.commit(13);
    },
  ],
  [
    "precedes the current step",
    (run) => {
      run.commit(13);
      run.tick();
      run.append({ kind: "step-begin", names: [] });
    },
  ],
  [
    "is the first stage's",
    (run) => {
      run.send("Produce", { topic: "priced" });
      run.commit(1, { group: "other", topic: "priced" });
      run.commit(13);
    },
  ],
])("an offset that %s is no aim", ([, commit]) => {
  const run = new Pipeline();
  commit(run);
  run.readSink(3, [0]);
  expect(run.view.earlyCommit).toBeNull();
});

test("a sink that cannot be read shows no early commit", () => {
  const run = new Pipeline();
  run.commit(13);
  run.readSink(3, [], "Connection refused");
  expect(run.view.earlyCommit).toBeNull();
});

test("a fault that delays one commit does not change their interval", () => {
  const run = new Pipeline();
  for (const seconds of [0, 5, 40, 5]) {
    run.tick(seconds);
    run.commit(10);
  }
  expect(run.view.commitIntervalMs).toBe(5_000);
});

test.for([
  { name: "comes late shows the interval", waitSeconds: 5, isLearningInterval: false },
  { name: "comes at once shows no interval", waitSeconds: 1, isLearningInterval: true },
])("a first commit that $name", ({ waitSeconds, isLearningInterval }) => {
  const run = new Pipeline();
  run.send("Heartbeat", { group: "billing" });
  run.send("Fetch", { topic: "orders" });
  expect(run.view).toMatchObject({ commitIntervalMs: 0, isLearningInterval: true });
  run.readSink(waitSeconds, []);
  run.commit(10);
  expect(run.view).toMatchObject({ isLearningInterval });
  run.readSink(1, []);
  run.commit(10);
  expect(run.view).toMatchObject({ commitIntervalMs: 1_000, isLearningInterval: false });
});

test("a group that never commits is awaited only for as long as a first commit may take", () => {
  const run = new Pipeline();
  run.send("Heartbeat", { group: "billing" });
  run.send("Fetch", { topic: "orders" });
  run.readSink(30, []);
  expect(run.view).toMatchObject({ isLearningInterval: true });
  run.readSink(10, []);
  expect(run.view).toMatchObject({ isLearningInterval: false });
});
