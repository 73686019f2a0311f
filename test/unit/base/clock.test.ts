import { describe, expect, test, vi } from "vitest";
import { schedulePeerTimeout, delay, eventLoopTick, SystemClock } from "../../../src/base/clock.ts";
import { ManualClock } from "../../support/manual-clock.ts";

describe("afterForPeer", () => {
  test("fires on time without waiting for an I/O poll", async () => {
    const clock = new ManualClock({ polls: "manual" });
    const log: string[] = [];
    schedulePeerTimeout(clock, 1000, () => log.push(`fired@${clock.nowMs()}`));
    await clock.advance(1000);
    expect(log).toEqual(["fired@1000"]);
  });

  test("polls for I/O first after a stall", async () => {
    const clock = new ManualClock({ polls: "manual" });
    const log: string[] = [];
    // The heartbeat arrived during the stall, and is read in the same event loop tick.
    schedulePeerTimeout(clock, 1000, () => log.push("peer timed out"));
    clock.afterPoll(() => log.push("heartbeat read"));
    await clock.jump(5000);
    expect(log).toEqual(["heartbeat read", "peer timed out"]);
  });

  test("treats 101 ms of lateness as a stall, but not 100 ms", async () => {
    for (const [lateMs, order] of [
      [100, ["judged", "read"]],
      [101, ["read", "judged"]],
    ] as const) {
      const clock = new ManualClock({ polls: "manual" });
      const log: string[] = [];
      schedulePeerTimeout(clock, 1000, () => log.push("judged"));
      clock.afterPoll(() => log.push("read"));
      await clock.jump(1000 + lateMs);
      expect(log).toEqual(order);
    }
  });

  test("never fires once cancelled, even between the late timer and the poll", async () => {
    const clock = new ManualClock({ polls: "manual" });
    const log: string[] = [];
    const early = schedulePeerTimeout(clock, 10, () => log.push("early"));
    early.cancel();
    const late = schedulePeerTimeout(clock, 10, () => log.push("late"));
    clock.afterPoll(() => {
      late.cancel();
      late.cancel();
    });
    await clock.jump(5000);
    expect(log).toEqual([]);
  });
});

describe("SystemClock", () => {
  test("does not fire immediately for a delay beyond Node's max", async () => {
    const clock = new SystemClock();
    let hasFired = false;
    const timer = clock.after(2 ** 40, () => (hasFired = true));
    await delay(clock, 2);
    expect(hasFired).toBe(false);
    timer.cancel();
  });

  test("gives Node no negative delay, for which it prints a warning", async () => {
    using spy = vi.spyOn(globalThis, "setTimeout");
    await delay(new SystemClock(), -0.01);
    expect(spy).toHaveBeenCalledWith(expect.any(Function), 0);
  });

  test("has monotonic time and a wall clock in whole milliseconds", () => {
    const clock = new SystemClock();
    const before = clock.nowMs();
    expect(clock.nowMs()).toBeGreaterThanOrEqual(before);
    expect(Number.isInteger(clock.wallMs())).toBe(true);
  });

  test("runs afterPoll and eventLoopTick after pending promise callbacks", async () => {
    const log: string[] = [];
    new SystemClock().afterPoll(() => log.push("poll"));
    void Promise.resolve()
      .then(() => undefined)
      .then(() => log.push("promise"));
    await eventLoopTick();
    await eventLoopTick();
    expect(log).toEqual(["promise", "poll"]);
  });
});
