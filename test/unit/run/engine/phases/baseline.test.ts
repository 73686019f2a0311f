import { expect, test } from "vitest";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { waitForBaseline } from "../../../../../src/run/engine/phases/baseline.ts";
import { PipelineRun } from "../../../audit/checks/support/pipeline-run.ts";

const START_TIMEOUT_MS = 60_000;

/** Runs a baseline with two inputs per second, one on each partition. The application acts once a second. */
async function baseline(
  application: (run: PipelineRun, second: number, inputs: readonly number[]) => void,
  run = new PipelineRun(),
  onCreate?: (second: number, isFeeding: boolean) => void,
) {
  const traffic = new ObservedTraffic();
  const startMs = run.nowMs;
  const secondOf = () => (run.nowMs - startMs) / 1_000;
  let isFeeding = false;
  let flushMs: number | undefined;
  const works = await waitForBaseline({
    state: {
      traffic,
      get nowMs() {
        return run.nowMs;
      },
      until(condition) {
        while (!condition(run.nowMs)) {
          const known = run.events.length;
          run.poll();
          application(run, secondOf(), isFeeding ? run.feed(0, 1) : []);
          for (const event of run.events.slice(known)) traffic.read(event);
        }
        return Promise.resolve(true);
      },
    },
    tracker: {
      deliveries: run.deliveries,
      check: undefined,
      feedControl: undefined,
      lacksOutputTopic: onCreate !== undefined,
      createOutputTopics: () => Promise.resolve(onCreate?.(secondOf(), isFeeding)),
      pauseFeed: () => undefined,
      startFeed: () => (isFeeding = true),
    },
    deadlineMs: startMs + START_TIMEOUT_MS,
    signal: new AbortController().signal,
    onWait: () => undefined,
    onSlowFlush: (ms) => (flushMs = ms),
  });
  return { works, seconds: secondOf(), doubts: run.deliveries.doubts(), flushMs };
}

test("feeds a consumer that fetches only when there is input", async () => {
  const result = await baseline((run, _, inputs) => {
    if (inputs.length > 0) run.send("Fetch");
    run.write(inputs);
  });
  expect(result).toEqual({ works: true, seconds: 4, doubts: [] });
});

test.for([
  ["flushes every 20 s", 20, 19_000],
  ["takes 20 s for its first output, and is prompt from then on", 1, undefined],
] as const)(
  "reports a slow flush, or none, if an application %s",
  async ([, interval, flushMs]) => {
    const held: number[] = [];
    const result = await baseline((run, second, inputs) => {
      run.send("Fetch");
      held.push(...inputs);
      if (second >= 20 && second % interval === 0) run.write(held.splice(0));
    });
    expect([result.works, result.flushMs]).toEqual([true, flushMs]);
  },
);

test("reports no slow flush if a busy application trails its input by seconds", async () => {
  const held: number[] = [];
  const result = await baseline((run, second, inputs) => {
    run.send("Fetch");
    held.push(...inputs);
    if (second >= 8 && second % 3 === 2) run.write(held.splice(0, 5));
  });
  expect([result.works, result.flushMs]).toEqual([true, undefined]);
});

test.each([
  ["flushes after 40 s", new PipelineRun()],
  ["starts 40 s after its driver", new PipelineRun(undefined, { isFed: false, topic: null })],
])("gives the whole start timeout to an application that %s", async (_, described) => {
  const result = await baseline((run, second) => {
    run.send("Fetch");
    if (second === 40) run.write([...run.deliveries.ids.keys()]);
  }, described);
  expect(result).toMatchObject({ works: true, seconds: 46, doubts: [] });
});

test.each([
  { when: "waits for a partition that is read late", readSecond: 20, seconds: 22 },
  { when: "goes on in the end without one that is never read", readSecond: Infinity, seconds: 63 },
])("$when", async ({ readSecond, seconds }) => {
  const result = await baseline((run, second, inputs) => {
    run.send("Fetch");
    run.write(second < readSecond ? inputs.slice(0, 1) : inputs);
  });
  expect(result).toEqual({ works: true, seconds, doubts: [] });
});

test.each([
  ["order", { code: "no-input", source: "topic:orders", fetchedTopics: ["order"] }],
  ["orders", { code: "nothing-arrived", sinks: ["file:out"] }],
])(
  "doubts the description of an application that reads %s and writes nothing",
  async (topic, doubt) => {
    const result = await baseline((run) => run.send("Fetch", { topic }));
    expect(result).toMatchObject({ works: false, seconds: 61, doubts: [doubt] });
  },
);

test.each([
  { when: "at the first fetch of the input", topic: "orders", fetchSecond: 5, second: 5 },
  { when: "10 s after a connection without a fetch", topic: "orders", fetchSecond: 14, second: 12 },
  {
    when: "when the application crashes",
    topic: "orders",
    crashSecond: 3,
    fetchSecond: 5,
    second: 3,
  },
  { when: "at once if the feed is no topic", topic: null, fetchSecond: 5, second: 0 },
])("creates a missing output topic $when, before any input", async (row) => {
  const creations: unknown[] = [];
  const { works } = await baseline(
    (run, second, inputs) => {
      if (second === row.crashSecond) run.append({ kind: "crash" });
      if (second >= 2) run.send(second >= row.fetchSecond ? "Fetch" : "Metadata");
      run.write(inputs);
    },
    new PipelineRun(undefined, { topic: row.topic }),
    (second, isFeeding) => creations.push({ second, isFeeding }),
  );
  expect(works).toBe(true);
  expect(creations).toEqual([{ second: row.second, isFeeding: false }]);
});
