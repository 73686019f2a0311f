import { expect } from "vitest";

/**
 * A group member's current partitions, its assign and revoke events, and the records it has read.
 */
export interface MemberReport {
  readonly own: readonly number[];
  readonly events: readonly string[];
  readonly read: readonly string[];
}

/**
 * Member reports from three phases: the first member alone, both members, and the second member
 * alone.
 */
export interface RebalanceReport {
  readonly alone: MemberReport;
  readonly firstOfTwo: MemberReport;
  readonly secondOfTwo: MemberReport;
  readonly left: MemberReport;
}

/**
 * Asserts that each record was read exactly once, by the owner of its partition. Four partitions
 * receive "a" while the first member is alone, "b" while two share them, and "c" after the first
 * has left. A cooperative member must revoke only the partitions that move.
 */
export function expectRebalances(
  report: RebalanceReport,
  rebalance: "cooperative" | "eager",
): void {
  const all = [0, 1, 2, 3];
  const { alone, firstOfTwo, secondOfTwo, left } = report;
  const ofFirst = firstOfTwo.own;
  const ofSecond = secondOfTwo.own;
  expect([ofFirst.length, ofSecond.length]).toEqual([2, 2]);
  expect([...ofFirst, ...ofSecond].sort()).toEqual(all);
  expect(left.own).toEqual(all);

  const isEager = rebalance === "eager";
  expect(alone.events).toEqual(["assigned 0,1,2,3"]);
  expect(firstOfTwo.events).toEqual([
    "assigned 0,1,2,3",
    ...(isEager
      ? ["revoked 0,1,2,3", `assigned ${ofFirst.join()}`]
      : [`revoked ${ofSecond.join()}`]),
  ]);
  expect(secondOfTwo.events).toEqual([`assigned ${ofSecond.join()}`]);
  expect(left.events).toEqual([
    `assigned ${ofSecond.join()}`,
    ...(isEager
      ? [`revoked ${ofSecond.join()}`, "assigned 0,1,2,3"]
      : [`assigned ${ofFirst.join()}`]),
  ]);

  expect(alone.read).toEqual(records(all, "a"));
  expect(firstOfTwo.read).toEqual([...records(all, "a"), ...records(ofFirst, "b")].sort());
  expect(secondOfTwo.read).toEqual(records(ofSecond, "b"));
  expect(left.read).toEqual([...records(ofSecond, "b"), ...records(all, "c")].sort());
}

function records(partitions: readonly number[], value: string): string[] {
  return partitions.map((partition) => `${partition}:${value}`);
}
