import { describe, expect, test } from "vitest";
import { CheckResult } from "../../../../../src/sim/runtime/check-result.ts";
import { emptyCoverage } from "../../../../sim/workloads/share/coverage.ts";
import {
  type AcknowledgeType,
  Deliveries,
  type Holder,
} from "../../../../sim/workloads/share/deliveries.ts";

type Partition = ReturnType<typeof partition>;

const LEADER = {};

/** A share partition whose log has one record, with a limit of two deliveries and locks of a second. */
function partition({ status = "shown", ...options } = {}) {
  const state = { nowMs: 0, endOffset: 1, isWaived: false };
  const result = new CheckResult(() => state.nowMs);
  const deliveries = new Deliveries(
    {
      result,
      coverage: emptyCoverage(),
      log: { endOffset: () => state.endOffset, digestAt: () => "digest", statusAt: () => status },
      nowMs: () => state.nowMs,
      isWaived: () => state.isWaived,
    },
    {
      name: "jobs-0",
      deliveryLimit: 2,
      lockMs: 1_000,
      isReadCommitted: true,
      offsetReset: "earliest",
      profile: "durable",
      ...options,
    },
  );
  const closed = new Set();
  const [a, b] = ["a", "b"].map((memberId) => ({ memberId, isOpen: () => !closed.has(memberId) }));
  const tick = (ms = 1) => (state.nowMs += ms);
  return {
    a,
    b,
    state,
    closed,
    deliveries,
    tick,
    deliver(holder: Holder, { deliveryCount = 1, digest = "digest", ...fetch } = {}) {
      const sentMs = tick();
      const acquired = { offset: 0, deliveryCount, digest };
      deliveries.onAcquired({ holder, sentMs, leadership: LEADER, ...fetch }, acquired);
    },
    send: (holder: Holder, type: AcknowledgeType) => deliveries.onAcknowledge(holder, 0, type),
    pass: () => deliveries.onStored({ startOffset: 1, finishedOffsets: [] }),
    violations() {
      deliveries.checkPassed();
      return result.findings.map(({ rule }) => rule);
    },
  };
}

function accepted(options = {}) {
  const p = partition(options);
  p.deliver(p.a);
  const report = p.send(p.a, "accept");
  p.deliveries.onStored({ startOffset: 0, finishedOffsets: [0] });
  report("succeeded");
  return p;
}

describe("an accept", () => {
  test("must be stored when it succeeds", () => {
    expect(accepted().violations()).toEqual([]);
    const p = partition();
    p.deliver(p.a);
    p.send(p.a, "accept")("succeeded");
    expect(p.violations()).toEqual(["accept-is-committed"]);
  });

  test.each([
    ["the same leader", "durable", {}, ["accepted-never-redelivered"]],
    ["a new leader", "kafka", { leadership: {} }, ["accepted-never-redelivered"]],
    ["a deposed leader", "durable", { leadership: null }, ["accepted-never-redelivered"]],
    ["a deposed leader in the kafka profile", "kafka", { leadership: null }, []],
    ["a response that was on its way", "durable", { sentMs: 0 }, []],
  ])("followed by a delivery from %s", (_, profile, fetch, expected) => {
    const p = accepted({ profile });
    p.deliver(p.b, fetch);
    expect(p.violations()).toEqual(expected);
  });

  test("may be undone by a power loss that the profile does not cover", () => {
    const p = accepted();
    p.state.isWaived = true;
    p.deliver(p.b);
    expect(p.violations()).toEqual([]);
  });

  test("without a response allows another delivery", () => {
    const p = partition();
    p.deliver(p.a);
    p.send(p.a, "accept")("unknown");
    p.deliver(p.b, { deliveryCount: 2 });
    expect(p.violations()).toEqual([]);
  });
});

describe("a passed record", () => {
  const PASSED_OVER = ["no-record-passed-over"];

  test.each([
    [{ status: "shown" }, PASSED_OVER],
    [{ status: "open" }, PASSED_OVER],
    [{ status: "aborted", isReadCommitted: false }, PASSED_OVER],
    [{ status: "aborted" }, []],
    [{ status: "marker" }, []],
    [{ status: "removed" }, []],
    [{ offsetReset: "latest" }, []],
  ])("that was never delivered: %j", (options, expected) => {
    const p = partition(options);
    p.pass();
    expect(p.violations()).toEqual(expected);
  });

  test.each([
    ["accept", "unknown", []],
    ["reject", "unknown", []],
    ["accept", "failed", PASSED_OVER],
    ["release", "succeeded", PASSED_OVER],
    ["gap", "succeeded", PASSED_OVER],
  ])("after %s with the outcome %s", (type, outcome, expected) => {
    const p = partition();
    p.deliver(p.a);
    p.send(p.a, type)(outcome);
    p.pass();
    expect(p.violations()).toEqual(expected);
  });

  test.each([
    ["durable", PASSED_OVER],
    ["kafka", []],
  ])("that was delivered before `latest` was stored: %s profile", (profile, expected) => {
    const p = partition({ profile, offsetReset: "latest" });
    p.deliver(p.a);
    p.pass();
    expect(p.violations()).toEqual(expected);
  });

  test("is not excused by an accept that was sent later", () => {
    const p = partition();
    p.deliver(p.a);
    p.pass();
    p.tick();
    p.send(p.a, "accept")("succeeded");
    expect(p.violations()).toEqual(PASSED_OVER);
  });

  test("has not reached the limit if a new leader has repeated its delivery count", () => {
    const p = partition();
    p.deliver(p.a);
    p.deliver(p.b, { leadership: {} });
    p.pass();
    expect(p.violations()).toEqual(PASSED_OVER);
  });

  test("may have its last attempt in a response that arrives later", () => {
    const p = partition();
    p.pass();
    p.deliver(p.a, { deliveryCount: 2, sentMs: 0 });
    expect(p.violations()).toEqual([]);
  });

  test("may have lost its last attempt with a response, unless that fetch ended before the first", () => {
    const late = partition();
    late.deliver(late.a);
    late.deliveries.onFetchLost(late.tick())();
    late.pass();
    expect(late.violations()).toEqual([]);

    const early = partition();
    early.deliveries.onFetchLost(0)();
    early.deliver(early.a);
    early.pass();
    expect(early.violations()).toEqual(PASSED_OVER);
  });

  test.each([
    [1, []],
    [0, PASSED_OVER],
  ])("may have lost all attempts only if it existed then: log end %i", (endOffset, expected) => {
    const p = partition();
    p.state.endOffset = endOffset;
    p.deliveries.onFetchLost(0)();
    p.deliveries.onFetchLost(0)();
    p.pass();
    expect(p.violations()).toEqual(expected);
  });
});

describe("a second holder", () => {
  const SHARED = ["one-holder-per-record"];
  const renewAfter = (ms: number) => (p: Partition) => {
    p.tick(ms);
    p.send(p.a, "renew")("succeeded");
    p.tick(600);
  };

  test.each([
    ["during the lock", () => undefined, SHARED],
    ["after the lock", (p: Partition) => p.tick(1_000), []],
    ["after a renewal", renewAfter(600), SHARED],
    ["after a late renewal", renewAfter(1_000), []],
    ["while a release is in flight", (p: Partition) => p.send(p.a, "release"), []],
    ["after the session has ended", (p: Partition) => p.closed.add("a"), []],
  ])("%s", (_, between, expected) => {
    const p = partition();
    p.deliver(p.a);
    between(p);
    p.deliver(p.b, { deliveryCount: 2 });
    expect(p.violations()).toEqual(expected);
  });

  test("on a new leader", () => {
    const p = partition();
    p.deliver(p.a);
    p.deliver(p.b, { leadership: {} });
    expect(p.violations()).toEqual([]);
  });
});

test.each([
  [{}, { digest: "other" }, "records-unaltered"],
  [{}, { digest: null }, "no-silent-gap"],
  [{}, { deliveryCount: 3 }, "delivery-limit"],
  [{ status: "aborted" }, {}, "no-aborted-reads"],
  [{ status: "open" }, {}, "no-precommitted-reads"],
])("a delivery %j %j violates %s", (options, acquired, rule) => {
  const p = partition(options);
  p.deliver(p.a, acquired);
  expect(p.violations()).toEqual([rule]);
});

test("an accepted record must have no dead letter", () => {
  const p = accepted();
  p.deliveries.checkDeadLetter(0);
  expect(p.violations()).toEqual(["dead-letters-match"]);
});

test("a released record is unfinished, and an accepted one is not", () => {
  const p = partition();
  p.deliver(p.a);
  p.send(p.a, "release")("succeeded");
  expect(p.deliveries.describeUnfinished()).toBe(
    "offset 0 of jobs-0 (1 ms: attempt 1 to a; 1 ms: release succeeded)",
  );
  expect(accepted().deliveries.describeUnfinished()).toBeNull();
});
