import { expect, test } from "vitest";
import { historyAnomalies } from "./client-history.ts";

const ACKED = { first: 0, last: 2, offset: 0, endedMs: 1 };

/** Builds the records of a log that holds `values` from offset 0. */
function logOf(...values: readonly number[]) {
  return values.map((value, offset) => ({ offset, key: "", value }));
}

function anomaliesIn(
  found: ReturnType<typeof logOf>,
  ...runs: readonly (typeof ACKED)[]
): string[] {
  return historyAnomalies([{ key: "t-0", runs: [ACKED, ...runs], found }]).map(
    (each) => each.split(":")[0]!,
  );
}

test("historyAnomalies reports lost, duplicated and reordered records", () => {
  const next = { first: 3, last: 3, offset: 3, endedMs: 2 };
  expect(anomaliesIn(logOf(0, 1, 2, 3), next)).toEqual([]);
  expect(anomaliesIn(logOf(0, 1, 3), { ...next, offset: 2 })).toContain("inconsistent-offsets");
  expect(anomaliesIn(logOf(0, 1, 2))).toEqual([]);
  expect(anomaliesIn(logOf(0, 1))).toEqual(["unseen"]);
  expect(anomaliesIn(logOf(0, 1, 2, 2))).toContain("duplicate");
  expect(
    anomaliesIn(logOf(0, 1, 2, 4, 3), { ...next, first: 4, last: 4 }, { ...next, offset: 4 }),
  ).toEqual(["nonmonotonic-send"]);
});
