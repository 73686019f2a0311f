import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ApplicationControl, OutputView } from "../../../../src/faults/model/application.ts";
import type { DependencyControl } from "../../../../src/faults/model/dependency.ts";
import type { TargetSession } from "../../../../src/faults/model/fault-target.ts";
import { FakeTarget } from "../fake-target.ts";
import { playStep } from "../play.ts";

const KILL = "application-crash of worker#2 | SIGKILL";
const EARLY = { earlyCommit: { topic: "orders", partition: 0, offset: 7, clientPort: 40_000 } };
const VIEW: OutputView = {
  topics: ["invoices"],
  earlyCommit: null,
  hasCommittedEarly: false,
  hasCallsWithInput: false,
  watchedMs: 0,
  clearedMs: 0,
  commitIntervalMs: 0,
  isLearningInterval: false,
  carriesCommits: () => false,
};

beforeEach(
  () =>
    void vi.useFakeTimers({
      toFake: ["setTimeout", "clearTimeout", "performance", "hrtime", "Date"],
    }),
);
afterEach(() => void vi.useRealTimers());

/** Plays a scenario, and returns the target's calls and the time that it has taken on the fake clock. */
async function play(
  name: string,
  target: FakeTarget,
  view: Partial<OutputView> = {},
  control: Partial<ApplicationControl> = {},
) {
  const session = await target.open({ scenario: name, apis: [] });
  const application = {
    ...target.application,
    output: { ...VIEW, ...view },
    survivesKill: true,
    ...control,
  };
  const sentences: string[] = [];
  const log = (sentence: string, isSkipped?: boolean): void => {
    sentences.push(sentence);
    if (isSkipped === true) target.calls.push("skip");
  };
  const startMs = Date.now();
  await playStep({ scenario: name }, { session, application, log });
  const calls = target.calls.filter((call) => call !== "release all").join(" | ");
  return { calls, sentences, seconds: Math.round((Date.now() - startMs) / 1_000) };
}

test.for<[string, Partial<OutputView>, number]>([
  ["as soon as a commit has passed it", EARLY, 0],
  ["after eight seconds", {}, 8],
  ["after two commit intervals", { commitIntervalMs: 30_000 }, 60],
  ["after it has waited for that interval in vain", { isLearningInterval: true }, 35 + 8],
])("application-crash discards the held output and kills %s", async ([, view, seconds]) => {
  const result = await play("application-crash", new FakeTarget(["Fetch", "Produce"]), view);
  expect(result.calls).toContain(`hold 1 | SIGSTOP | discard held 1 | ${KILL}`);
  expect(result.seconds).toBe(seconds);
});

test("application-crash kills the next process if the sender has exited during the hold", async () => {
  const target = new FakeTarget(["Fetch", "Produce"]);
  const instanceAt: ApplicationControl["instanceAt"] = (port) =>
    port === null ? target.application.instanceAt(port) : Promise.resolve(null);
  expect((await play("application-crash", target, {}, { instanceAt })).calls).toContain(
    "discard held 1 | application-crash of worker#1 | SIGKILL",
  );
});

test("application-crash waits for a rare write as long as its step allows", async () => {
  const target = new FakeTarget(["Produce", "Produce"]);
  const instant = await target.open({ scenario: null, apis: [] });
  const next: TargetSession["next"] = (query) =>
    query.timeoutMs < 20_000 ? Promise.resolve(null) : instant.next(query);
  const application = { ...target.application, output: VIEW };
  const context = { session: { ...instant, next }, application, log: () => undefined };
  const hasPlayed = await playStep({ scenario: "application-crash", timeoutMs: 40_000 }, context);
  expect([hasPlayed, target.calls.includes("SIGKILL")]).toEqual([true, true]);
});

test("application-crash spares a write that would hold up the commits", async () => {
  const carriesCommits = vi.fn<() => boolean>(() => false).mockReturnValueOnce(true);
  const target = new FakeTarget(["Fetch", "Produce", "Produce"]);
  expect((await play("application-crash", target, { carriesCommits })).calls).toContain(
    "release 1 | hold 2",
  );
});

test("application-crash prefers a write that is sent while a commit is held", async () => {
  const target = new FakeTarget(["Fetch", "Produce", "OffsetCommit", "Produce"]);
  const { calls } = await play("application-crash", target, { watchedMs: 1, ...EARLY });
  expect(calls).toContain(
    "release 1 | hold 2 | hold 3 | release held 2 | SIGSTOP | discard held 3",
  );
});

test("application-crash first gives a sink with one leader a second", async () => {
  const target = new FakeTarget(["Fetch", "Produce"]);
  target.partitions = [0, 1].map((partition) => ({
    topic: "invoices",
    partition,
    leader: 1,
    isr: [1, 2],
  }));
  expect((await play("application-crash", target)).calls).toContain("move to 2 | hold 1");
});

test("application-crash stalls one input's calls to a dependency, and discards them", async () => {
  const target = new FakeTarget(["Fetch"]);
  const call = {
    id: 0,
    clientPort: 40_000,
    endpoint: "db",
    protocol: "postgresql",
    operation: "INSERT",
    inputs: [7],
  } as const;
  const dependencies: DependencyControl = {
    list: () => [{ name: "db", protocol: "postgresql" }],
    add: ({ input, fault }) => {
      target.calls.push(`${fault.action} ${input}`);
      return {
        hits: [call],
        waitForHit: () => Promise.resolve(call),
        end: (ending) => void target.calls.push(`${ending} ${input}`),
      };
    },
  };
  const { calls } = await play("application-crash", target, { topics: [] }, { dependencies });
  expect(calls).toContain(`stall any | stall 7 | SIGSTOP | discard any | discard 7 | ${KILL}`);
});

test("application-crash follows a commit if the output cannot be held", async () => {
  const { calls } = await play("application-crash", new FakeTarget(["OffsetCommit"]), {
    topics: [],
  });
  expect(calls).toContain(`SIGSTOP | delay-response 0 | ${KILL}`);
});

test.for<[string, number, boolean, string]>([
  ["exits without it", 5_000, true, "discard"],
  ["waits for it", 9_000, true, "release"],
  ["cannot get its input again, and waits for a moment", 1_000, false, "release"],
  ["cannot get its input again, and exits at once", 0, false, "discard"],
])(
  "application-restart ends the hold of an instance that %s",
  async ([, exitMs, survivesKill, ending]) => {
    const target = new FakeTarget(["Fetch", "OffsetCommit", "Produce"]);
    const instanceAt: ApplicationControl["instanceAt"] = async (port) => ({
      ...(await target.application.instanceAt(port))!,
      interrupt: () => new Promise((resolve) => setTimeout(resolve, exitMs)),
    });
    const { calls, sentences } = await play(
      "application-restart",
      target,
      { watchedMs: 1 },
      { instanceAt, survivesKill },
    );
    expect(calls).toContain(
      `hold 2 | release held 1 | application-restart of worker#2 | ${ending} held 2`,
    );
    expect(sentences[0]).toMatch(
      new RegExp(`output was held and then ${ending}e?d: the writes to`),
    );
  },
);

test.for<[Partial<OutputView>, string]>([
  [EARLY, `SIGSTOP | discard held 3 | ${KILL}`],
  [{}, "release held 3"],
])(
  "revocation holds the output between a commit and the news of the rebalance: %j",
  async ([view, end]) => {
    const target = new FakeTarget(["Heartbeat", "OffsetCommit", "Heartbeat", "Produce"]);
    const { calls, sentences } = await play("revocation", target, { watchedMs: 1, ...view });
    expect(calls).toContain(`hold 2 | hold 3 | release held 2 | ${end}`);
    expect(calls.match(/rebalance/g)).toHaveLength(2);
    expect(sentences.filter((each) => each.includes("output was held"))).toHaveLength(1);
  },
);

test("revocation holds the output first if a held heartbeat stops it, as with KafkaJS", async () => {
  const target = new FakeTarget(["Heartbeat", "Heartbeat", "Heartbeat", "Produce"]);
  const session = await target.open({ scenario: null, apis: [] });
  const isBlocked = () => /^hold [12]$/.test(target.calls.at(-1) ?? "");
  const next: TargetSession["next"] = (query) =>
    isBlocked() ? Promise.resolve(null) : session.next(query);
  target.open = () => Promise.resolve({ ...session, next });
  const { calls, seconds } = await play("revocation", target);
  expect(calls).toMatch(/release held 2 \| hold 3 \| \S+rebalance\S+ \| release held 3$/);
  expect(seconds).toBe(6);
});

test("stated-scope: revocation has nothing to test if no output has come to hold", async () => {
  const target = new FakeTarget(Array.from({ length: 9 }, () => "Heartbeat" as const));
  const { calls, sentences } = await play("revocation", target);
  expect(calls.match(/rebalance/g)).toHaveLength(3);
  expect(calls).toMatch(/skip$/);
  expect(sentences.at(-1)).toBe("No output came that could be held.");
});

test.for<[string, Partial<OutputView>, string, number]>([
  ["kills at one", EARLY, KILL, 0],
  ["watches for the rest of its time", { watchedMs: 20_000 }, "skip", 10],
  ["takes no time after a long watch", { watchedMs: 60_000 }, "skip", 0],
  ["needs no watch if an input's calls can be held", { hasCallsWithInput: true }, "skip", 0],
  ["waits for another", { watchedMs: 60_000, hasCommittedEarly: true }, "skip", 30],
])("application-crash-after-early-commit %s", async ([, view, call, seconds]) => {
  const target = new FakeTarget(["OffsetCommit"]);
  const result = await play("application-crash-after-early-commit", target, {
    topics: [],
    ...view,
  });
  expect(result.calls).toContain(call);
  expect(result.seconds).toBe(seconds);
});

test.for([1, 3, 4])(
  "application-crash-after-early-commit freezes the sender of three commits, of which number %i is early",
  async (number) => {
    const target = new FakeTarget(Array.from({ length: 5 }, () => "OffsetCommit" as const));
    const freezeCount = () => target.calls.filter((call) => call === "SIGSTOP").length;
    const output = {
      ...VIEW,
      watchedMs: 60_000,
      get earlyCommit() {
        return freezeCount() === number ? EARLY.earlyCommit : null;
      },
    };
    const { calls } = await play("application-crash-after-early-commit", target, {}, { output });
    const [beforeKill = "", afterKill] = calls.split(KILL);
    expect(freezeCount()).toBe(Math.min(number, 3));
    expect(beforeKill.split("resume").length - 1).toBe(number - 1);
    expect([afterKill !== undefined, calls.includes("skip")]).toEqual([number <= 3, number > 3]);
  },
);

test("application-crash-after-early-commit checks the sink while the instance is frozen, so that no flush precedes the kill", async () => {
  const target = new FakeTarget(["OffsetCommit", "OffsetCommit"]);
  const checks: boolean[] = [];
  const output = {
    ...VIEW,
    hasCommittedEarly: true,
    get earlyCommit() {
      checks.push(target.calls.includes("SIGSTOP"));
      return EARLY.earlyCommit;
    },
  };
  const { calls } = await play("application-crash-after-early-commit", target, {}, { output });
  expect([checks, calls.includes(KILL)]).toEqual([[true], true]);
});

test("application-crash-after-early-commit ends a freeze once the commit is known to be behind", async () => {
  const target = new FakeTarget(["OffsetCommit", "OffsetCommit", "OffsetCommit", "OffsetCommit"]);
  const view = { watchedMs: 60_000, clearedMs: Infinity };
  const { calls, seconds } = await play("application-crash-after-early-commit", target, view);
  expect([calls.match(/SIGSTOP/g)?.length, seconds]).toEqual([3, 0]);
});

test("application-crash-after-early-commit spares the frozen instance if another has committed early", async () => {
  const target = new FakeTarget(["OffsetCommit", "OffsetCommit"]);
  const ports: (number | null)[] = [];
  const instanceAt: ApplicationControl["instanceAt"] = (port) => {
    ports.push(port);
    return target.application.instanceAt(port);
  };
  const output = {
    ...VIEW,
    watchedMs: 60_000,
    get earlyCommit() {
      return ports.length === 0 ? null : { ...EARLY.earlyCommit, clientPort: 40_001 };
    },
  };
  const control = { output, instanceAt };
  const { calls } = await play("application-crash-after-early-commit", target, {}, control);
  expect(ports).toEqual([40_000, 40_001]);
  expect(calls).toContain(`resume | SIGSTOP | ${KILL}`);
});

test("application-crash in a test waits for a rare commit, and spares the test's own producer", async () => {
  const target = new FakeTarget(["Produce", "Produce", "OffsetCommit"]);
  const session = await target.open({ scenario: "application-crash", apis: [] });
  const next: TargetSession["next"] = (wanted) =>
    wanted.apis.includes("Produce") || wanted.timeoutMs > 10_000
      ? session.next(wanted)
      : Promise.resolve(null);
  const context = { session: { ...session, next }, application: null, log: () => undefined };
  await playStep({ scenario: "application-crash" }, context);
  expect(target.calls).toContain("delay-response 2");
  expect(target.calls.join()).not.toContain("blackhole");
});
