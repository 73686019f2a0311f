import { expect, test } from "vitest";
import { MemoryBudget } from "../../../src/base/memory-budget.ts";

test("gives many readers a share without exceeding the limit", () => {
  const budget = new MemoryBudget(256_000);
  const shares: number[] = [];
  while (budget.hasCapacity) {
    shares.push(budget.shareBytes);
    budget.take(budget.shareBytes);
  }
  expect(shares.slice(0, 2)).toEqual([32_000, 28_000]);
  expect(shares.length).toBeGreaterThan(30);
  expect(Math.min(...shares.slice(0, -1))).toBe(1_000);
  expect(budget.usedBytes).toBe(256_000);
  expect(budget.shareBytes).toBe(0);
});

test("is never under pressure when unlimited", () => {
  const budget = new MemoryBudget(-1);
  budget.take(Number.MAX_SAFE_INTEGER);
  expect(budget.isUnderPressure).toBe(false);
  expect(budget.shareBytes).toBe(Infinity);
});

test("notifies the pressure listener each time usage exceeds half", () => {
  const budget = new MemoryBudget(1_000);
  let notifiedCount = 0;
  budget.setPressureListener(() => (notifiedCount += 1));
  budget.take(500);
  expect([budget.isUnderPressure, notifiedCount]).toEqual([false, 0]);
  budget.take(1);
  budget.take(100);
  expect([budget.isUnderPressure, notifiedCount]).toEqual([true, 1]);
  budget.release(101);
  budget.take(1);
  expect([budget.isUnderPressure, notifiedCount]).toEqual([true, 2]);
});

/** Returns a waiter that counts its calls. `isTaker` is what it returns. */
function waiter(isTaker: boolean) {
  const called = { count: 0 };
  const onAvailable = (): boolean => {
    called.count += 1;
    return isTaker;
  };
  return { called, onRoom: onAvailable };
}

test("calls a waiter exactly once when memory becomes available", () => {
  const budget = new MemoryBudget(10);
  budget.take(12);
  const { called, onRoom: onAvailable } = waiter(true);
  budget.whenAvailable(onAvailable);
  expect(budget.hasWaiters).toBe(true);
  budget.release(2);
  expect([budget.hasWaiters, called.count]).toEqual([true, 0]);
  budget.release(1);
  budget.release(1);
  expect([budget.hasWaiters, called.count]).toEqual([false, 1]);
});

test("does not call a removed waiter", () => {
  const budget = new MemoryBudget(10);
  budget.take(10);
  const { called, onRoom: onAvailable } = waiter(true);
  budget.whenAvailable(onAvailable);
  budget.removeWaiter(onAvailable);
  expect(budget.hasWaiters).toBe(false);
  budget.release(10);
  expect(called.count).toBe(0);
});

test("wakes only as many waiters as can get a share, skipping those that take nothing", () => {
  const budget = new MemoryBudget(256_000);
  budget.take(256_000);
  const called: number[] = [];
  for (let id = 0; id < 1_000; id += 1) {
    budget.whenAvailable(() => {
      called.push(id);
      return id % 2 === 1;
    });
  }
  budget.release(2_500);
  expect(called).toEqual([0, 1, 2, 3, 4, 5]);
});

test("wakes any number of waiters that release immediately, without recursing", () => {
  const budget = new MemoryBudget(10);
  budget.take(10);
  let servedCount = 0;
  const serve = (): boolean => {
    if (!budget.hasCapacity) {
      budget.whenAvailable(serve);
      return false;
    }
    budget.take(10);
    servedCount += 1;
    budget.release(10);
    return false;
  };
  for (let count = 0; count < 100_000; count += 1) budget.whenAvailable(() => serve());
  budget.release(10);
  expect(servedCount).toBe(100_000);
  expect(budget.hasWaiters).toBe(false);
});
