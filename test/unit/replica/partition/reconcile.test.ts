import { describe, expect, test } from "vitest";
import {
  leaderLogView,
  validateFetchPosition,
  truncationOffset,
} from "../../../../src/replica/partition/reconcile.ts";
import { FakeLog } from "../support.ts";

/** Creates a log view from epochs and their end offsets. Any older epoch ends at `start`. */
function logOf(start: number, ...epochs: readonly (readonly [epoch: number, end: number])[]) {
  const endOffsetForEpoch = (epoch: number) => {
    if (epochs.length === 0) return { leaderEpoch: -1, endOffset: -1 };
    const [leaderEpoch, endOffset] = epochs.filter(([each]) => each <= epoch).at(-1) ?? [
      epoch,
      start,
    ];
    return { leaderEpoch, endOffset };
  };
  const ends = { logStartOffset: start, logEndOffset: epochs.at(-1)?.[1] ?? start };
  const earliestEpoch = epochs[0]?.[0] ?? -1;
  return { ...ends, earliestEpoch, endOffsetForEpoch, endOfEpoch: endOffsetForEpoch };
}

const position = (fetchOffset: number, lastFetchedEpoch: number) => ({
  fetchOffset,
  lastFetchedEpoch,
  logStartOffset: 0,
});

describe("validateFetchPosition", () => {
  const leader = logOf(10, [1, 30], [4, 50]);

  test.each([
    ["accepts a position at the log end", position(50, 4), null],
    ["accepts a position inside an epoch", position(40, 4), null],
    ["accepts a position at the end of an epoch", position(30, 1), null],
    ["accepts an empty log at the leader's log start", position(10, -1), null],
    [
      "detects a follower that has more of an epoch than the leader",
      position(35, 1),
      { epoch: 1, endOffset: 30 },
    ],
    [
      "detects an epoch that the leader does not have",
      position(40, 3),
      { epoch: 1, endOffset: 30 },
    ],
    [
      "detects a follower that is ahead in the leader's last epoch",
      position(55, 4),
      { epoch: 4, endOffset: 50 },
    ],
  ])("%s", (_name, at, diverging) => {
    const expected = diverging === null ? null : { kind: "diverging", ...diverging };
    expect(validateFetchPosition(leader, at)).toEqual(expected);
  });

  test.each([
    ["an empty log before the leader's start", position(5, -1)],
    ["a log without an epoch after the leader's start", position(20, -1)],
    ["an empty log beyond the leader's end", position(60, -1)],
    ["a log whose last epoch the leader has deleted", position(20, 0)],
    ["a log that may have diverged before the leader's start", position(10, 0)],
    ["a log that ends before the leader's start", position(9, 1)],
  ])("%s is out of range", (_name, at) => {
    const expected = { kind: "outOfRange", logStartOffset: 10, logEndOffset: 50 };
    expect(validateFetchPosition(leader, at)).toEqual(expected);
  });

  test("lets an ISR or ELR member without an epoch keep its later log start offset", () => {
    expect(validateFetchPosition(leader, position(20, -1), true)).toBeNull();
  });

  test("a leader whose log was reset vouches for no older epoch", async () => {
    const log = new FakeLog();
    await log.truncateFullyAndStartAt(10);
    const emptied = leaderLogView({ log, leaderEpoch: 4 });
    expect(validateFetchPosition(emptied, position(10, 3))).toMatchObject({ kind: "outOfRange" });
    // The follower is accepted once it has discarded its log.
    expect(validateFetchPosition(emptied, position(10, -1))).toBeNull();
  });
});

describe("truncationOffset", () => {
  test.each([
    [
      "truncates to the leader's end of the epoch",
      logOf(0, [1, 35]),
      { epoch: 1, endOffset: 30 },
      30,
    ],
    [
      "truncates to the follower's own end of an older epoch",
      logOf(0, [1, 20], [3, 40]),
      { epoch: 1, endOffset: 30 },
      20,
    ],
    [
      "truncates to the log start when all epochs are newer",
      logOf(15, [3, 40]),
      { epoch: 1, endOffset: 30 },
      15,
    ],
    [
      "truncates to an offset before the log start",
      logOf(15, [3, 40]),
      { epoch: 1, endOffset: 12 },
      12,
    ],
  ])("%s", (_name, log, result, expected) => {
    expect(truncationOffset(log, { kind: "diverging", ...result })).toBe(expected);
  });

  test("converges on the common prefix for all small histories", () => {
    let pairCount = 0;
    // Try every reachable pair of logs with up to four epochs of up to two offsets each.
    for (const leaderEpochs of histories()) {
      for (const followerEpochs of histories()) {
        const leader = written(leaderEpochs);
        const follower = written(followerEpochs);
        if (!canCoexist(leader, follower)) continue;
        pairCount += 1;
        const common = leader.findIndex((epoch, offset) => epoch !== follower[offset]);
        const commonEnd = common === -1 ? leader.length : common;
        let end = follower.length;
        for (let rounds = 0; ; rounds += 1) {
          expect(rounds).toBeLessThan(10);
          const own = follower.slice(0, end);
          const result = validateFetchPosition(view(leader), position(end, own.at(-1) ?? -1));
          if (result === null) break;
          if (result.kind !== "diverging") {
            // Out of range: the follower discards its log.
            end = 0;
            continue;
          }
          const truncatedEnd = truncationOffset(view(own), result);
          expect(truncatedEnd).toBeLessThan(end);
          end = truncatedEnd;
        }
        expect(end).toBe(Math.min(commonEnd, follower.length));
      }
    }
    expect(pairCount).toBeGreaterThan(500);
  });
});

/** Yields every assignment of 0 to 2 offsets to each of four epochs. */
function* histories(): Generator<readonly number[]> {
  for (let code = 0; code < 81; code += 1) {
    yield [0, 1, 2, 3].map((epoch) => Math.floor(code / 3 ** epoch) % 3);
  }
}

/**
 * Whether two logs can coexist. An epoch has one leader, so logs that share an epoch are identical
 * before it.
 */
function canCoexist(one: readonly number[], other: readonly number[]): boolean {
  return one.every((epoch, offset) => {
    if (one.indexOf(epoch) !== offset || !other.includes(epoch)) return true;
    const isSamePrefix = one.slice(0, offset).every((each, at) => each === other[at]);
    return other.indexOf(epoch) === offset && isSamePrefix;
  });
}

function written(counts: readonly number[]): number[] {
  return counts.flatMap((count, epoch) => Array<number>(count).fill(epoch));
}

function view(epochs: readonly number[]) {
  const ends = new Map<number, number>();
  for (const [offset, epoch] of epochs.entries()) ends.set(epoch, offset + 1);
  return logOf(0, ...ends);
}
