import { expect, test } from "vitest";
import { feedControlOf } from "../../../../../src/run/application/delivery/feeds/control.ts";
import type { Feed } from "../../../../../src/run/application/delivery/feeds/feed.ts";
import { Feeder } from "../../../../../src/run/application/delivery/feeds/feeder.ts";
import { Deliveries } from "../../../../../src/audit/checks/inputs/deliveries.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";

function start(rate: number | null, send: Feed["send"] = () => Promise.resolve({ partition: 0 })) {
  const clock = new ManualClock();
  const ids: string[] = [];
  const results: (string | null)[] = [];
  const feeder = new Feeder({
    feed: { maxInFlight: 2, send },
    clock,
    firstId: 1,
    rate,
    onAccepted: (id) => void ids.push(id),
    onResult: (error) => void results.push(error),
  });
  feeder.onProgress(0, -1);
  feeder.start();
  return { clock, feeder, ids, results };
}

test("keeps an explicit rate although nothing arrives", async () => {
  const { clock, ids } = start(50);
  await clock.advance(1_999);
  expect(ids).toHaveLength(100);
});

test("slows down to two inputs per second while nothing arrives", async () => {
  const { clock, ids } = start(null);
  await clock.advance(999);
  expect(ids).toHaveLength(10);
  await clock.advance(5_000);
  expect(ids).toHaveLength(20);
});

test("keeps the default rate although most ids are lost", async () => {
  const { clock, feeder, ids } = start(null);
  for (let poll = 1; poll <= 20; poll += 1) {
    await clock.advance(499.9);
    feeder.onProgress(poll, ids.length - 1);
  }
  expect(ids).toHaveLength(100);
});

/** Returns the inputs that are outstanding after a minute, and those sent in all, if `deliver` gives the arrivals after each poll. */
async function paceOf(deliver: (timeMs: number, sent: number, arrived: number) => number) {
  const { clock, feeder, ids } = start(null);
  let arrived = 0;
  for (let timeMs = 200; timeMs <= 59_800; timeMs += 200) {
    await clock.advance(200);
    arrived = Math.min(ids.length, deliver(timeMs, ids.length, arrived));
    feeder.onProgress(arrived, arrived - 1);
  }
  return { outstanding: ids.length - arrived, sent: ids.length };
}

test("keeps a slow application busy with three seconds of work", async () => {
  const { outstanding } = await paceOf((_timeMs, _sent, arrived) => arrived + 1);
  expect(outstanding).toBeOneOf([14, 15, 16]);
});

test("fills the batches of an application that writes every five seconds", async () => {
  const { sent } = await paceOf((timeMs, all, arrived) => (timeMs % 5_000 === 0 ? all : arrived));
  expect(sent).toBeGreaterThan(400);
});

test("sends further inputs in order while it is paused, within the feed's limit", async () => {
  const sent: string[] = [];
  let count = 0;
  let maxCount = 0;
  const { clock, feeder } = start(1, async (id, variant) => {
    sent.push(`${id} ${variant ?? "as described"}`);
    maxCount = Math.max(maxCount, (count += 1));
    await Promise.resolve();
    count -= 1;
    return { partition: 0 };
  });
  await clock.advance(1);
  feeder.isPaused = true;
  expect(await feeder.sendNow([null, "aborted", null])).toEqual(["2", "3", "4"]);
  expect(sent.slice(1)).toEqual(["2 as described", "3 aborted", "4 as described"]);
  expect(maxCount).toBe(2);
});

test("never sends a failed id again", async () => {
  const { clock, ids, results } = start(1, (id) =>
    id === "1" ? Promise.reject(new Error("refused")) : Promise.resolve({ partition: 0 }),
  );
  await clock.advance(1_001);
  expect(ids).toEqual(["2"]);
  expect(results).toEqual(["refused", null]);
});

test("stop waits for the inputs in flight, and abandons one that hangs", async () => {
  const accepts: (() => void)[] = [];
  const { clock, feeder, ids } = start(
    10,
    () => new Promise((resolve) => void accepts.push(() => resolve({ partition: 0 }))),
  );
  await clock.advance(1_000);
  const stopped = feeder.stop();
  accepts[0]!();
  await clock.advance(5_000);
  await stopped;
  accepts[1]!();
  await clock.runUntilIdle();
  expect([ids, accepts.length]).toEqual([["1"], 2]);
});

test("sends nothing while it is paused, and does not make up for that afterwards", async () => {
  const { clock, feeder, ids } = start(10);
  await clock.advance(999);
  feeder.isPaused = true;
  await clock.advance(5_000);
  expect(ids).toHaveLength(10);
  feeder.isPaused = false;
  await clock.advance(1_000);
  expect(ids).toHaveLength(20);
});

test.for(["timeout", "stop"])(
  "a feed that takes nothing holds up a burst until the %s",
  async (end) => {
    const { clock, feeder } = start(1, () => new Promise(() => {}));
    const sending = feeder.sendNow([null, null, null]);
    if (end === "stop") void feeder.stop();
    else await clock.advance(30_000);
    expect(await sending).toEqual(["2"]);
  },
);

/** Returns a feeder whose application has delivered four inputs per second for ten seconds. */
async function withSlowApplication(send?: Feed["send"]) {
  const run = start(null, send);
  for (let arrived = 1; arrived <= 40; arrived += 1) {
    await run.clock.advance(250);
    run.feeder.onProgress(arrived, arrived - 1);
  }
  const control = feedControlOf({
    feed: { maxInFlight: 2, send: () => expect.unreachable() },
    isStored: true,
    timeline: { append: () => undefined },
    deliveries: new Deliveries(),
    inputOf: Number,
    feeder: run.feeder,
    clock: run.clock,
  });
  const countIn = async (durationMs: number): Promise<number> => {
    const { length } = run.ids;
    await run.clock.advance(durationMs);
    return run.ids.length - length;
  };
  return { ...run, control, countIn };
}

test("keeps a rate just above the application's during a step, although nothing arrives", async () => {
  const { feeder, countIn } = await withSlowApplication();
  feeder.holdRate(true);
  expect(await countIn(20_000)).toBeOneOf([100, 101]);
  feeder.holdRate(false);
  expect(await countIn(20_000)).toBeLessThanOrEqual(41);
});

test.for([
  ["waits for input that has just been overtaken", 1, false],
  ["does not wait for input that is long overtaken", 5, true],
] as const)("a drain %s", async ([, seconds, isDrained]) => {
  const { clock, feeder } = start(1);
  const run = new ScriptedRun();
  run.accept(0);
  run.tick(seconds);
  run.accept(0);
  run.deliver((_, input) => input === 1);
  const control = feedControlOf({
    feed: { maxInFlight: 2, send: () => expect.unreachable() },
    isStored: true,
    timeline: run,
    deliveries: run.views.deliveries,
    inputOf: Number,
    feeder,
    clock,
  });
  let hasActed = false;
  const drain = control.whileDrained(() => Promise.resolve(void (hasActed = true)));
  await clock.advance(1_000);
  expect(hasActed).toBe(isDrained);
  await clock.advance(10_000);
  await drain;
});

test("a silence outlasts the end of a pause, and ends although its action fails", async () => {
  const { feeder, control, countIn } = await withSlowApplication();
  const silence = control.whileSilent(async () => {
    feeder.isPaused = false;
    throw new Error(`${await countIn(5_000)} inputs`);
  });
  await expect(silence).rejects.toThrow(/^0 inputs/);
  expect(await countIn(5_000)).toBeGreaterThan(0);
});

test.for([
  [50, 50],
  [1_000, 120],
] as const)(
  "a pile of %i inputs for one partition has %i, within 30 seconds of work",
  async ([count, length]) => {
    const besides: (string | undefined)[] = [];
    const { control } = await withSlowApplication((_id, _variant, beside) => {
      besides.push(beside);
      return Promise.resolve({ partition: 0 });
    });
    const inputs = await control.pileUp(count, 30_000);
    expect(inputs).toHaveLength(length);
    expect(new Set(besides.slice(-length))).toEqual(new Set([String(inputs[0])]));
  },
);

test.for([
  [3, 3],
  [50, 4],
] as const)("a burst of %i inputs has %i, within a second of work", async ([count, length]) => {
  const { control } = await withSlowApplication(() => Promise.resolve({ partition: 0 }));
  expect(await control.sendBurst(count, 1_000)).toHaveLength(length);
});

test("a pile of an exact size has that, however slow the application is", async () => {
  const { control } = await withSlowApplication(() => Promise.resolve({ partition: 0 }));
  expect(await control.pileUp(1_000, 30_000, 200)).toHaveLength(200);
});
