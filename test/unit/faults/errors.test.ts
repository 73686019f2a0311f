import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { ApplicationControl, FeedControl } from "../../../src/faults/model/application.ts";
import { playScenario } from "../../../src/faults/play.ts";
import { SCENARIOS } from "../../../src/faults/scenarios/table.ts";
import type { TargetSession } from "../../../src/faults/model/fault-target.ts";
import type { WriteSummary } from "../../../src/faults/model/traffic-summary.ts";
import { FakeTarget } from "./fake-target.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const REJECTED: WriteSummary = {
  lastWrite: { timestampMs: Infinity, errors: ["MESSAGE_TOO_LARGE"] },
};

/** Plays a scenario with a feed into `feedTopic`, and returns the calls and the reason for a skip. */
async function play(
  name: keyof typeof SCENARIOS,
  target: FakeTarget,
  feedTopic = "inputs",
  writes: WriteSummary = REJECTED,
  control: Partial<ApplicationControl> = {},
): Promise<string> {
  const instant = await target.open({ scenario: name, apis: SCENARIOS[name].apis });
  const next: TargetSession["next"] = async (query) =>
    (await instant.next(query)) ?? new Promise((end) => setTimeout(end, query.timeoutMs, null));
  const context = {
    session: { ...instant, next },
    application: {
      ...target.application,
      feed: { topic: feedTopic } as FeedControl,
      writes: new Map([["worker#2", writes]]),
      ...control,
    },
    log: (sentence: string, isSkipped = false) => {
      if (isSkipped) target.calls.push(sentence);
    },
  };
  const playing = playScenario(SCENARIOS[name], {}, context);
  await vi.runAllTimersAsync();
  await playing;
  return target.calls.join(" | ");
}

test.for<[string, number, string, RegExp]>([
  ["rejects the commit of a classic member", 45_000, "billing", /error 0 \| \S+"rebalance"/],
  ["spares a member of the consumer protocol", 0, "billing", /^[^|]+\| Only a member/],
  ["spares a consumer that assigns its partitions", 45_000, "other", /^[^|]+\| Only a member/],
])("commit-in-rebalance %s", async ([, sessionMs, name, expected]) => {
  const control = {
    timeouts: () => ({ recoveryMs: 0, stepMs: 0, sessionMs, connectMs: 0 }),
    groups: () => [{ name, commitApis: [] }],
  };
  const target = new FakeTarget(["OffsetCommit"]);
  expect(await play("commit-in-rebalance", target, "inputs", REJECTED, control)).toMatch(expected);
});

test("read-rejection denies the topic only to the client that has fetched it", async () => {
  expect(await play("read-rejection", new FakeTarget(["Fetch"]))).toMatch(
    /"topic":"orders","clientId":"app".*TOPIC_AUTHORIZATION_FAILED.* for 3000 ms/,
  );
});

test("start-in-outage starts the nodes although the instance waits for them to become ready", async () => {
  const target = new FakeTarget(["Fetch"]);
  const timeouts = () => ({ recoveryMs: 0, stepMs: 0, sessionMs: 0, connectMs: 15_000 });
  const instanceAt: ApplicationControl["instanceAt"] = async (port) => ({
    ...(await target.application.instanceAt(port))!,
    resume: () => new Promise((ready) => setTimeout(() => ready(null), 60_000)),
  });
  expect(
    await play("start-in-outage", target, "inputs", REJECTED, { instanceAt, timeouts }),
  ).toMatch(/SIGTERM.*"kill".*for 24000 ms.*"start".*end of the fault$/);
});

describe("record-too-large", () => {
  test("lowers the limit for one write only, and does not restart a process that falls silent", async () => {
    const calls = await play("record-too-large", new FakeTarget(["Produce"]));
    expect(calls).toContain('"78"}} | release 0 | wait for the response of 0 | revert');
    expect(calls).not.toContain("SIGTERM");
  });

  const rejected = ["MESSAGE_TOO_LARGE"];

  test.for<[string, WriteSummary["lastWrite"], boolean]>([
    ["its write is rejected", { timestampMs: Infinity, errors: rejected }, false],
    ["its batch fits", { timestampMs: Infinity, errors: [] }, true],
    ["it gets another error", { timestampMs: Infinity, errors: ["NOT_ENOUGH_REPLICAS"] }, true],
    ["it gets no response", { timestampMs: Infinity, errors: null }, true],
    ["only an earlier write was rejected", { timestampMs: 1, errors: rejected }, true],
  ])("stated-scope: hits only with its error: %s", async ([, lastWrite, isSkipped]) => {
    const target = new FakeTarget(["Produce", "Produce"]);
    const calls = await play("record-too-large", target, "inputs", { lastWrite });
    expect(calls.includes("got no response with")).toBe(isSkipped);
  });

  test("spares the feed's topic", async () => {
    const calls = await play("record-too-large", new FakeTarget(["Produce"]), "orders");
    expect(calls).toContain("because the feed writes to it too");
    expect(calls).not.toContain("configure-topic");
  });
});

test("aborted-transaction has nothing to test if the offset commit names no member", async () => {
  const calls = await play("aborted-transaction", new FakeTarget(["TxnOffsetCommit"]));
  expect(calls).toMatch(/expire-member 0 .* names no member/);
});
