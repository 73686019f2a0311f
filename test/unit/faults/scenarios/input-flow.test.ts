import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { FeedControl } from "../../../../src/faults/model/application.ts";
import type { FetchSummary } from "../../../../src/faults/model/traffic-summary.ts";
import { FakeTarget } from "../fake-target.ts";
import { playStep } from "../play.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns the log of aborted-input, in which "skip" stands for a sentence that says why there is nothing to test. */
async function logOf(changes: Partial<FeedControl>, fetch?: FetchSummary): Promise<string> {
  const feed = {
    topic: "orders",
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
  const fetches = new Map(fetch && [["orders", fetch]]);
  const context = { session, application: { ...target.application, feed, fetches }, log };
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

test.for<[FetchSummary, number[], RegExp]>([
  [
    { maxBytes: 1e6, isReadCommitted: true },
    [1e6],
    /An aborted transaction was larger .* 1000000 bytes/,
  ],
  [{ maxBytes: 1e9, isReadCommitted: true }, [], /No aborted transaction was larger/],
  [{ maxBytes: 1e6, isReadCommitted: false }, [], /3 more\. For a moment/],
])(
  "aborted-input with the fetches %j aborts more than %j bytes",
  async ([fetch, expected, log]) => {
    const sizes: number[] = [];
    const feed: Partial<FeedControl> = {
      whileDrained: (action) => action(),
      abortCopies: (_, bytes) => Promise.resolve(sizes.push(bytes) > 0),
    };
    expect(await logOf(feed, fetch)).toMatch(log);
    expect(sizes).toEqual(expected);
  },
);
