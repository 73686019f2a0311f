import { beforeEach, describe, expect, test } from "vitest";
import { MAX_POINTS, Series } from "../../../../src/sim/checker/series.ts";
import { HistoryBuilder, polls, sends } from "./support/history-builder.ts";

let history = new HistoryBuilder();
beforeEach(() => {
  history = new HistoryBuilder();
});

function at(startedMs: number, endedMs = startedMs) {
  return { startedMs, endedMs };
}

describe("realtime lag", () => {
  test("is zero for a consumer at the log end", () => {
    history.send("p", sends("k", "a@0"), at(1));
    history.assign("c", ["k"], at(2));
    history.poll("c", polls("k", "a@0"), at(50));
    expect(history.check()).toMatchObject({ lags: [], worstLag: null });
    expect(history.check().lagOverTime).toEqual([{ atMs: 50, value: 0 }]);
  });

  test("is the time since the first unread record was known to exist", () => {
    history.send("p", sends("k", "a@0"), at(1, 2));
    history.send("p", sends("k", "b@1"), at(3, 10));
    history.send("p", sends("k", "c@2"), at(11, 20));
    history.assign("c", ["k"], at(21));
    history.poll("c", polls("k", "a@0"), at(30, 40));
    history.poll("c", polls("k", ""), at(45, 50));
    history.poll("c", polls("k", "b@1 c@2"), at(55, 60));
    const { lags, worstLag, lagOverTime } = history.check();
    expect(worstLag).toEqual({ process: "c", key: "k", atMs: 45, lagMs: 35 });
    expect(lags).toEqual([worstLag]);
    expect(lagOverTime.map(({ value }) => value)).toEqual([20, 35, 0]);
  });

  test("counts an assigned key from its first record, and a subscribed key only once it is polled", () => {
    history.send("p", sends("k", "a@0"), at(1, 10));
    history.assign("c", ["k", "other"], at(11));
    history.subscribe("d", ["k"], at(11));
    history.poll("c", polls("k", ""), at(30));
    history.poll("d", polls("k", ""), at(30));
    expect(history.check().lags).toEqual([{ process: "c", key: "k", atMs: 30, lagMs: 20 }]);
  });

  test("reports the max over all consumers", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "b@0")], at(1, 10));
    history.assign("c", ["k"], at(11));
    history.assign("d", ["l"], at(11));
    history.poll("c", [], at(20));
    history.poll("d", [], at(40));
    history.poll("c", [], at(30));
    const { lags, worstLag } = history.check();
    expect(lags.map(({ process, lagMs }) => [process, lagMs])).toEqual([
      ["c", 20],
      ["d", 30],
    ]);
    expect(worstLag).toMatchObject({ process: "d", lagMs: 30 });
  });

  test("keeps the position across an assignment that keeps the key or fails", () => {
    history.send("p", sends("k", "a@0 b@1"), at(1, 10));
    history.assign("c", ["k"], at(11));
    history.poll("c", polls("k", "a@0 b@1"), at(12));
    history.assign("c", ["k", "l"], at(13));
    history.assign("c", ["l"], { ...at(14), outcome: "fail" });
    history.poll("c", [], at(90));
    expect(history.check().lags).toEqual([]);
  });

  test("is not measured after a revocation, a seek, a crash or an indeterminate assignment", () => {
    history.send("p", sends("k", "a@0 b@1"), at(1, 10));
    for (const [process, change] of [
      ["taken", () => history.poll("taken", [], { ...at(21), rebalancedKeys: ["k"] })],
      ["seeks", () => history.assign("seeks", ["k"], { ...at(21), seeks: true })],
      ["crashed", () => history.crash("crashed", at(21))],
      ["unknown", () => history.assign("unknown", ["k"], { ...at(21), outcome: "info" })],
    ] as const) {
      history.assign(process, ["k"], at(5));
      change();
      history.poll(process, [], at(30));
    }
    expect(history.check().lags).toEqual([]);
  });

  test("counts only acknowledged or committed records, and only successful polls", () => {
    history.txn("p", sends("k", "x@5"), { ...at(1), outcome: "info" });
    history.poll("u", polls("k", "x@5"), { ...at(2), isolation: "read_uncommitted" });
    history.send("p", sends("k", "a"), at(3));
    history.assign("c", ["k"], at(4));
    history.poll("c", [], at(90));
    expect(history.check().lags).toEqual([]);
    history.poll("d", polls("k", "x@5"), at(10));
    history.poll("c", [], { ...at(80), outcome: "info" });
    expect(history.check().lags).toEqual([{ process: "c", key: "k", atMs: 90, lagMs: 80 }]);
  });
});

describe("Series", () => {
  test("keeps all points while there are few", () => {
    const series = new Series();
    expect(series.points()).toEqual([]);
    series.add(1, 5);
    series.add(2, 3);
    expect(series.points()).toEqual([
      { atMs: 1, value: 5 },
      { atMs: 2, value: 3 },
    ]);
  });

  test("keeps the max and the last point in bounded space when there are many", () => {
    const series = new Series();
    for (let index = 0; index < 10_001; index += 1) series.add(index, index === 4_321 ? 99 : 7);
    series.add(10_001, 0);
    const points = series.points();
    expect(points.length).toBeLessThanOrEqual(MAX_POINTS + 1);
    expect(points.length).toBeGreaterThan(MAX_POINTS / 4);
    expect(points).toContainEqual({ atMs: 4_321, value: 99 });
    expect(points.at(-1)).toEqual({ atMs: 10_001, value: 0 });
    expect(points.map(({ atMs }) => atMs)).toEqual(
      points.map(({ atMs }) => atMs).toSorted((a, b) => a - b),
    );
  });
});
