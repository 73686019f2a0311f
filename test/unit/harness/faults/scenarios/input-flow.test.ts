import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type {
  ApplicationTimeouts,
  FeedControl,
} from "../../../../../src/harness/faults/application.ts";
import { playScenario } from "../../../../../src/harness/faults/play.ts";
import { type ScenarioName, SCENARIOS } from "../../../../../src/harness/faults/scenarios/table.ts";
import { FakeTarget } from "../fake-target.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Changes {
  /** How long the application takes for an input. */
  readonly jobMs?: number;
  /** How long it takes to notice a burst. */
  readonly latencyMs?: number;
  readonly feed?: Partial<FeedControl>;
  readonly timeouts?: Partial<ApplicationTimeouts>;
  readonly onLog?: (sentence: string) => void;
}

/** Returns the size of each group of inputs that a scenario sends, and its restarts and skips between them. */
async function play(name: ScenarioName, { jobMs = 1, latencyMs = 0, ...changes }: Changes) {
  const steps: (number | string)[] = [];
  let [arrivedCount, idleMs] = [0, 0];
  const feed = {
    variants: ["aborted", "committed"],
    isStored: true,
    send(variants) {
      steps.push(variants.length);
      idleMs = latencyMs;
      return Promise.resolve([...variants.keys()]);
    },
    async waitForOutput({ length }) {
      await new Promise((resolve) => void setTimeout(resolve, idleMs + length * jobMs));
      idleMs = 0;
      arrivedCount += length;
      return true;
    },
    arrivedCount: () => arrivedCount,
    arrivalsPerMs: () => Math.min(0.02, 1 / jobMs),
    ...changes.feed,
  } satisfies Partial<FeedControl> as FeedControl;
  const target = new FakeTarget(["Fetch"]);
  const session = await target.open({ scenario: name, apis: SCENARIOS[name].apis });
  const log = (sentence: string, isSkipped?: boolean): void => {
    changes.onLog?.(sentence);
    if (isSkipped === true) steps.push("skip");
    if (sentence.includes("SIGTERM")) steps.push("stop");
  };
  const timeouts = () => ({
    recoveryMs: 30_000,
    sessionMs: 45_000,
    pollIntervalMs: 300_000,
    ...changes.timeouts,
  });
  const application = { ...target.application, feed, timeouts };
  const playing = playScenario(SCENARIOS[name], {}, { session, application, log });
  await vi.runAllTimersAsync();
  expect(await playing, "it counts as played").toBe(true);
  return steps;
}

test.for<[string, Changes, (number | string)[]]>([
  ["is capped for a fast application", {}, [48, 192, 768, "stop", 2_000]],
  ["leaves out the latency", { jobMs: 25, latencyMs: 3_000 }, [48, "stop", 100]],
  ["is small for a slow one", { jobMs: 1_000 }, [4, "stop", 4]],
  [
    "outlasts a short poll interval",
    { jobMs: 1_000, timeouts: { pollIntervalMs: 10_000 } },
    [4, "stop", 20],
  ],
  ["outlasts a short session", { jobMs: 1_000, timeouts: { sessionMs: 8_000 } }, [4, "stop", 10]],
  ["is only a burst for a pipe", { jobMs: 1_000, feed: { isStored: false } }, [4]],
  ["hides no stall by a restart", { feed: { waitForOutput: () => Promise.resolve(false) } }, [48]],
])("a backlog %s", async ([, changes, steps]) => {
  expect(await play("backlog", changes)).toEqual(steps);
});

test.for([0, 2])("the bursts end when the application accepts only %i inputs", async (count) => {
  const send = vi.fn<FeedControl["send"]>((variants) =>
    Promise.resolve(variants.map((_, at) => (at < count ? at : null))),
  );
  await play("backlog", { feed: { send, isStored: false } });
  expect(send).toHaveBeenCalledOnce();
});

test("aborted-input has nothing to test if the cluster denies the transactions", async () => {
  const send: FeedControl["send"] = (variants) => Promise.resolve(variants.map(() => null));
  expect(await play("aborted-input", { feed: { send } })).toEqual(["skip"]);
});

test("aborted-input accounts for each input that it aborts", async () => {
  const sentences: string[] = [];
  await play("aborted-input", {
    feed: { whileDrained: (action) => action() },
    onLog: (sentence) => void sentences.push(sentence),
  });
  expect(sentences.join(" ")).toMatch(/wrote 3 inputs .* aborted 3 more/);
});
