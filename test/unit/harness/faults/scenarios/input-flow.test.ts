import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { FeedControl } from "../../../../../src/harness/faults/application.ts";
import { FakeTarget } from "../fake-target.ts";
import { playStep } from "../play.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns the log of aborted-input, in which "skip" stands for a sentence that says why there is nothing to test. */
async function logOf(changes: Partial<FeedControl>): Promise<string> {
  const feed = {
    variants: ["aborted", "committed"],
    send: (variants) => Promise.resolve([...variants.keys()]),
    waitForOutput: () => Promise.resolve(true),
    ...changes,
  } satisfies Partial<FeedControl> as FeedControl;
  const target = new FakeTarget(["Fetch"]);
  const session = await target.open({ scenario: null, apis: [] });
  const sentences: string[] = [];
  const log = (sentence: string, isSkipped = false) =>
    void sentences.push(isSkipped ? "skip" : sentence);
  const context = { session, application: { ...target.application, feed }, log };
  expect(await playStep({ scenario: "aborted-input" }, context), "it counts as played").toBe(true);
  return sentences.join(" ");
}

test("aborted-input has nothing to test if the cluster denies the transactions", async () => {
  const send: FeedControl["send"] = (variants) => Promise.resolve(variants.map(() => null));
  expect(await logOf({ send })).toBe("skip");
});

test("aborted-input accounts for each input that it aborts", async () => {
  expect(await logOf({ whileDrained: (action) => action() })).toMatch(
    /wrote 3 inputs .* aborted 3 more/,
  );
});
