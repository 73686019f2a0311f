import { randomBytes, randomUUID } from "node:crypto";
import { setTimeout as setTimeoutModule } from "node:timers";
import { expect, test } from "vitest";
import { eventLoopTick, SystemClock } from "../../../../src/base/clock.ts";
import { Guard } from "../../../../src/sim/runtime/guard.ts";
import { SystemRandom } from "../../../../src/base/random.ts";

async function violationsOf(use: () => unknown): Promise<string[]> {
  const guard = new Guard();
  await guard.run(async () => {
    await eventLoopTick();
    await use();
  });
  return guard.violations.map(({ what }) => what);
}

test.each<[string, () => unknown]>([
  ["Date.now", () => Date.now()],
  ["new Date()", () => new Date()],
  ["Date.now", () => new SystemClock().wallMs()],
  ["performance.now", () => new SystemClock().nowMs()],
  ["process.hrtime", () => process.hrtime()],
  ["process.hrtime.bigint", () => process.hrtime.bigint()],
  ["Math.random", () => Math.random()],
  ["setTimeout", () => new Promise((resolve) => setTimeout(resolve, 0))],
  ["setTimeout", () => new Promise<void>((resolve) => setTimeoutModule(resolve, 0))],
  ["setImmediate", () => new Promise((resolve) => setImmediate(resolve))],
  ["setInterval", () => clearInterval(setInterval(() => undefined, 1000))],
  ["crypto.randomUUID", () => randomUUID()],
  ["crypto.randomUUID", () => globalThis.crypto.randomUUID()],
  ["crypto.randomBytes", () => randomBytes(4)],
  ["crypto.randomBytes", () => new SystemRandom().uint32()],
])("the guard detects %s", async (what, use) => {
  expect(await violationsOf(use)).toContain(what);
});

test("the guard ignores dates with an explicit time and the test runner's own calls", async () => {
  const seen = await violationsOf(async () => {
    expect(new Date(0).toISOString()).toBe("1970-01-01T00:00:00.000Z");
    expect(new Date(0)).toBeInstanceOf(Date);
    expect(Date.UTC(1970, 0)).toBe(0);
    await eventLoopTick();
  });
  expect(seen).toEqual([]);
});

test("the guard restores the patched globals", async () => {
  const before = [Date, setTimeout, Math.random.bind(Math), performance.now.bind(performance)];
  const originals = [Date, setTimeout, setImmediate, Reflect.get(Math, "random")];
  await violationsOf(() => Date.now());
  expect([Date, setTimeout, setImmediate, Reflect.get(Math, "random")]).toEqual(originals);
  expect(Date).toBe(before[0]);
});
