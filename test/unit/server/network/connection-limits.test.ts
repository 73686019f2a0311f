import { describe, expect, test } from "vitest";
import {
  ConnectionQuotas,
  MAX_THROTTLE_MS,
} from "../../../../src/server/network/connection-limits.ts";
import { limitsOf } from "../support/connection-limits.ts";

const HOST = "10.0.0.7";

function counts(limits: Parameters<typeof limitsOf>[0]) {
  const clock = { now: 0, nowMs: () => clock.now };
  return { clock, counts: new ConnectionQuotas(clock, limitsOf(limits)) };
}

describe("connection count limits", () => {
  test("rejects connections above max.connections until one closes", () => {
    const { counts: all } = counts({ maxConnections: 2 });
    all.add(HOST, "A");
    all.add("10.0.0.8", "B");
    expect(all.rejection("10.0.0.9", "A")).toMatchObject({ kind: "full" });
    all.remove("10.0.0.8", "B");
    expect(all.rejection("10.0.0.9", "A")).toBeNull();
  });

  test("enforces the per-IP limit and its overrides", () => {
    const { counts: all } = counts({
      maxConnectionsPerIp: 1,
      maxConnectionsPerIpOverrides: new Map([
        ["10.0.0.8", 2],
        ["10.0.0.9", 0],
      ]),
    });
    all.add(HOST, "A");
    all.add("10.0.0.8", "A");
    expect(all.rejection(HOST, "A")).toMatchObject({ kind: "too-many" });
    expect(all.rejection("10.0.0.8", "A")).toBeNull();
    expect(all.rejection("10.0.0.9", "A")).toMatchObject({ kind: "too-many" });
    all.remove(HOST, "A");
    expect(all.rejection(HOST, "A")).toBeNull();
  });

  test("enforces a listener's limit on that listener only", () => {
    const { counts: all } = counts({ listeners: { A: { maxConnections: 1 } } });
    all.add(HOST, "A");
    expect(all.rejection(HOST, "A")).toMatchObject({ kind: "full" });
    expect(all.rejection(HOST, "B")).toBeNull();
    expect([all.countOf("A"), all.countOf("B")]).toEqual([1, 0]);
  });
});

describe("connection creation rate", () => {
  test("allows a burst of one second's worth, then delays connections", () => {
    const { counts: all } = counts({ maxCreationRate: 10 });
    const delays = Array.from({ length: 13 }, () => all.add(HOST, "A"));
    expect(delays).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 100, 200]);
  });

  test("does not delay connections that arrive at the limit", () => {
    const { clock, counts: all } = counts({ maxCreationRate: 10 });
    for (let i = 0; i < 100; i += 1) {
      expect(all.add(HOST, "A")).toBe(0);
      clock.now += 100;
    }
  });

  test("rejects a connection that would be delayed too long", () => {
    const { clock, counts: all } = counts({ maxCreationRate: 10 });
    while (all.rejection(HOST, "A") === null) all.add(HOST, "A");
    expect(all.rejection(HOST, "A")).toMatchObject({ kind: "too-fast" });
    expect(all.countOf("A")).toBe(10 + MAX_THROTTLE_MS / 100 + 1);
    clock.now += 1_000;
    expect(all.rejection(HOST, "A")).toBeNull();
  });

  test("enforces a listener's rate on that listener only", () => {
    const { counts: all } = counts({ listeners: { A: { maxCreationRate: 1 } } });
    expect([all.add(HOST, "A"), all.add(HOST, "A"), all.add(HOST, "A")]).toEqual([0, 0, 1_000]);
    expect([all.add(HOST, "B"), all.add(HOST, "B"), all.add(HOST, "B")]).toEqual([0, 0, 0]);
  });
});
