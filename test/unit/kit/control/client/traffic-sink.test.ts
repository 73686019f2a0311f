import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ClusterError } from "../../../../../src/client/errors.ts";
import type { TopicGroup } from "../../../../../src/client/groups.ts";
import type { TrafficOptions } from "../../../../../src/kit/control/client/traffic.ts";
import type { TrafficCluster } from "../../../../../src/kit/control/client/traffic-topic.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { toHaveNoDataLoss } from "../../../../../src/runners/matchers.ts";
import { auditReport, DUPLICATED, LOST } from "../../../../support/audit-reports.ts";
import { failure, pageOf, silenceWarnings, start } from "./traffic-support.ts";

expect.extend({ toHaveNoDataLoss });

/**
 * Sends ids to `topic`, and then ends the sends. `rows` begins with a row for each id, and the group `billing` has committed
 * them all. A test changes these, and `settle` then lets the time pass.
 */
async function sendAndConsume(
  options: TrafficOptions = {},
  overrides: Partial<TrafficCluster> = {},
  count = 10,
) {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  Reflect.deleteProperty(setTimeout, "clock"); // By this property, a traffic recognizes fake timers.
  onTestFinished(() => void vi.useRealTimers());
  const state = {
    topic: [] as string[],
    rows: [] as unknown[],
    /** Null if the group has no offset. */
    committed: 0 as number | null,
    hasMembers: true,
    /** Whether the group's coordinator responds. */
    isListed: true,
  };
  const readGroups = (): Promise<TopicGroup[]> => {
    const offsets = state.committed === null ? [] : [{ partition: 0, offset: state.committed }];
    return Promise.resolve(
      state.isListed ? [{ group: "billing", hasMembers: state.hasMembers, offsets }] : [],
    );
  };
  const ids: string[] = [];
  let isFull = false;
  const send = (id: string) => {
    if (isFull) return Promise.reject(new Error("The test has enough ids."));
    isFull = ids.push(id) === count;
    return Promise.resolve(state.topic.push(id));
  };
  const all = { sink: () => state.rows, ratePerSecond: 100, ...options };
  const { traffic, close } = start(send, state.topic, all, { readGroups, ...overrides });
  while (ids.length < count) await vi.advanceTimersByTimeAsync(10);
  state.rows = [...ids];
  state.committed = ids.length;
  return { traffic, close, state, ids };
}

/** Lets time pass until `promise` settles, and returns how much. `changes` happen at their times, in ms. */
async function settle(
  promise: Promise<unknown> | undefined,
  changes: Record<number, () => unknown> = {},
) {
  const state = { isSettled: false };
  void promise?.catch(() => {}).finally(() => (state.isSettled = true));
  let elapsedMs = 0;
  for (; !state.isSettled; elapsedMs += 500) {
    changes[elapsedMs]?.();
    await vi.advanceTimersByTimeAsync(500);
  }
  return elapsedMs;
}

async function settled<T>(
  promise: Promise<T>,
  changes?: Record<number, () => unknown>,
): Promise<T> {
  await settle(promise, changes);
  return promise;
}

const CLEAN = { lost: [], duplicated: [] };

describe("a row", () => {
  test.for<[string, (id: string, serial: number) => unknown]>([
    ["a string", (id) => `\0${id}`],
    ["a buffer", (id) => Buffer.from(`\xff${id}`, "latin1")],
    ["an object with a BigInt and a Date", (id, n) => ({ n: BigInt(n), at: new Date(n), id })],
    ["an object with a bytea", (id) => ({ payload: Buffer.from(id) })],
    ["an object with an ArrayBuffer", (id) => ({ blob: new TextEncoder().encode(id).buffer })],
    ["an object with a Set", (id) => ({ orders: new Set([id]) })],
    ["an array that has the id twice", (id) => [id, { id }]],
  ])("may be %s", async ([, rowOf]) => {
    const { traffic, state, ids } = await sendAndConsume();
    state.rows = ids.map(rowOf);
    expect(await settled(traffic.stop())).toMatchObject({ acknowledged: ids, ...CLEAN });
    state.rows.push(rowOf(ids[3]!, 99));
    expect(await settled(traffic.stop())).toMatchObject({ lost: [], duplicated: [ids[3]] });
  });

  test("that repeats another does not make up for a missing one", async () => {
    const { traffic, state, ids } = await sendAndConsume({ recordsPerSend: 2 });
    state.rows = ids.flatMap((id) => [
      [id, "debit"],
      [id, id === ids[1] ? "debit" : "credit"],
    ]);
    expect(await settled(traffic.stop())).toMatchObject({ lost: [ids[1]], duplicated: [ids[1]] });
  });
});

describe("the number of rows for each send", () => {
  type RowsOf = (id: string, at: number) => object[];
  const SHORT = { timeoutMs: 500 };
  const debit = (order: string) => ({ order, leg: "debit" });
  const credit = (order: string) => ({ order, leg: "credit" });

  /** Sends 30 ids. Each row gets a serial key and a time, and the sink is a function or a topic. */
  async function consume(rowsOf: RowsOf, sink?: "ledger") {
    const readIds: TrafficCluster["readIds"] = (topic, { offset }) => {
      const stored = topic === sink ? state.rows.map((row) => JSON.stringify(row)) : state.topic;
      return Promise.resolve(pageOf(stored, offset));
    };
    const { traffic, state, ids } = await sendAndConsume(sink && { sink }, { readIds }, 30);
    state.rows = ids.flatMap((id, at) =>
      rowsOf(id, at).map((row, n) => ({ key: 3 * at + n, time: new Date(n * 9e7), ...row })),
    );
    return { traffic, ids };
  }

  test.for<[string, (id: string, at: number) => [object, object], "ledger"?]>([
    ["a word", (id) => [debit(id), credit(id)]],
    ["a word, in a topic", (id) => [debit(id), credit(id)], "ledger"],
    [
      "a line's number",
      (id) => [
        { id, line: 1 },
        { id, line: 2 },
      ],
    ],
    [
      "a long name with a digit",
      (id) => [
        { id, type: "account_debited_v1" },
        { id, type: "account_credited_v1" },
      ],
    ],
    [
      "a sign",
      (id, at) => [
        { id, sum: 100 + at },
        { id, sum: -100 - at },
      ],
    ],
  ])("is that of the first ids, whose rows differ in %s", async ([, pairOf, sink]) => {
    const { traffic, ids } = await consume(
      (id, at) => pairOf(id, at).slice(0, at < 15 ? 2 : 1),
      sink,
    );
    expect(await settled(traffic.stop(SHORT))).toMatchObject({
      lost: ids.slice(15),
      duplicated: [],
    });
    await expect(settled(expect(traffic).toHaveNoDataLoss(SHORT)!)).rejects.toThrow(
      "recordsPerSend",
    );
  });

  test("is in doubt if the first and the last ids have more rows than another, with keys of their own", async () => {
    const { traffic } = await consume((id, at) => (at === 15 ? [{ id }] : [{ id }, { id }]));
    await expect(settled(traffic.stop(SHORT))).rejects.toMatchObject(
      failure(
        "INVALID_ARGUMENT",
        "2 different rows in the sink and others only 1. Pass recordsPerSend",
      ),
    );
  });

  test.for<[string, (at: number) => boolean]>([
    ["one of the first ids lacks a row", (at) => at === 2],
    ["all the first ids lack a row", (at) => at < 15],
  ])("is not rounded down if %s", async ([, lacksCredit]) => {
    const { traffic } = await consume((id, at) =>
      lacksCredit(at) ? [debit(id)] : [debit(id), credit(id)],
    );
    await expect(settled(traffic.stop())).rejects.toMatchObject(
      failure(
        "INVALID_ARGUMENT",
        "2 different rows in the sink and others only 1. Pass recordsPerSend",
      ),
    );
  });

  test("does not vary while the sink is still filling", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    const rows = ids.flatMap((id) => [debit(id), credit(id)]);
    state.rows = rows.slice(0, 3);
    expect(await settled(traffic.stop(), { 5000: () => (state.rows = rows) })).toMatchObject(CLEAN);
  });

  test.for<[number, "ledger"?]>([[3], [15], [15, "ledger"], [30]])(
    "stays 1 if the first %d ids are redelivered, to another host",
    async ([count, sink]) => {
      const attemptsOf: RowsOf = (id) => [
        { id, host: "alpha", attempt: 1 },
        { id, host: "beta", attempt: 2 },
      ];
      const { traffic, ids } = await consume(
        (id, at) => attemptsOf(id, at).slice(0, at < count ? 2 : 1),
        sink,
      );
      expect(await settled(traffic.stop())).toMatchObject({
        lost: [],
        duplicated: ids.slice(0, count),
      });
    },
  );
});

describe("an id that the sink lacks", () => {
  test("is not lost if it arrives after a pause of 30 seconds", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    state.rows.pop();
    const result = await settled(traffic.stop(), { 30_000: () => state.rows.push(ids[9]) });
    expect(result).toMatchObject(CLEAN);
  });

  test("is lost after 90 seconds if the group has committed past it, although it lags", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    state.rows.splice(2, 1);
    state.committed = 3;
    const result = traffic.stop();
    expect(await settle(result)).toBeGreaterThanOrEqual(90_000);
    expect((await result).lost).toEqual([ids[2]]);
  });

  test("is lost if the topic lacks it too", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    state.rows.pop();
    state.topic.pop();
    state.committed = 0;
    expect((await settled(traffic.stop())).lost).toEqual([ids[9]]);
  });

  test("is lost if the only group has been idle since before the traffic", async () => {
    const idle = { group: "old", hasMembers: false, offsets: [{ partition: 0, offset: 0 }] };
    const { traffic, state, ids } = await sendAndConsume(
      {},
      { readGroups: () => Promise.resolve([idle]) },
    );
    state.rows = [];
    expect((await settled(traffic.stop())).lost).toEqual(ids);
  });

  test.for([
    [{ committed: 7 }, "Group billing has a lag of 3 in orders-0. It still has a member"],
    [{ committed: 7, hasMembers: false }, "has a lag of 3 in orders-0. It has no member"],
    [{ isListed: false }, "The offsets of group billing cannot be read."],
  ] as const)("is stalled, and neither lost nor passed, with %j", async ([change, lag]) => {
    const { traffic, state, ids } = await sendAndConsume();
    state.rows = ids.slice(0, 7);
    Object.assign(state, change);
    const result = settled(traffic.stop());
    await expect(result).rejects.toMatchObject(
      failure("TIMEOUT", `committed past 3, such as "${ids[7]}"`),
    );
    await expect(result).rejects.toThrow(lag);
  });

  test("is awaited in the topic itself, for a service that responds before it writes", async () => {
    const { traffic, state, ids } = await sendAndConsume({ sink: "orders" });
    state.committed = 0;
    state.topic.splice(8);
    expect((await settled(traffic.stop(), { 5000: () => state.topic.push(ids[8]!) })).lost).toEqual(
      [ids[9]],
    );
    expect(await settled(traffic.stop(), { 5000: () => state.topic.push(ids[9]!) })).toMatchObject(
      CLEAN,
    );
  });
});

describe("a row without an id", () => {
  test("does not turn a stall into an error about the ids", async () => {
    const { traffic, state } = await sendAndConsume();
    Object.assign(state, { rows: ["seed"], committed: 0 });
    await expect(settled(traffic.stop())).rejects.toMatchObject(failure("TIMEOUT", "are stalled"));
  });

  test("may precede a service's first write to the topic", async () => {
    const { traffic, state, ids } = await sendAndConsume({ sink: "orders" });
    state.topic.splice(0, 10, "heartbeat");
    const result = await settled(traffic.stop(), { 5000: () => state.topic.push(...ids) });
    expect(result).toMatchObject(CLEAN);
  });
});

describe("a complete sink", () => {
  test.for([9, null])(
    "shows a duplicate that arrives last, with the committed offset %s",
    async (offset) => {
      const groups = [
        { group: "billing", hasMembers: true, offsets: offset ? [{ partition: 0, offset }] : [] },
      ];
      const { traffic, state, ids } = await sendAndConsume(
        {},
        { readGroups: () => Promise.resolve(groups) },
      );
      const redeliver = () => {
        state.rows.push(ids[9]);
        groups[0]!.offsets = [{ partition: 0, offset: 10 }];
      };
      expect((await settled(traffic.stop(), { 45_000: redeliver })).duplicated).toEqual([ids[9]]);
    },
  );

  test("waits for a group that assigns its partitions itself", async () => {
    const groups = [
      { group: "billing", hasMembers: false, offsets: [{ partition: 0, offset: 4 }] },
    ];
    const { traffic } = await sendAndConsume({}, { readGroups: () => Promise.resolve(groups) });
    await expect(settled(traffic.stop())).rejects.toMatchObject(
      failure("TIMEOUT", "duplicates are not ruled out. Group billing has a lag of 6"),
    );
  });

  test("passes if the group never commits", async () => {
    const groups = [{ group: "billing", hasMembers: true, offsets: [] }];
    const { traffic } = await sendAndConsume({}, { readGroups: () => Promise.resolve(groups) });
    expect(await settled(traffic.stop())).toMatchObject(CLEAN);
  });

  test("passes the matcher without the last commits, unless duplicates fail it", async () => {
    const { traffic, state } = await sendAndConsume();
    state.committed = 9;
    await settled(expect(traffic).toHaveNoDataLoss()!);
    await expect(
      settled(expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] })!),
    ).rejects.toThrow("last commits");
  });
});

describe("a sink that cannot be compared", () => {
  const cause = new Error('relation "invoice" does not exist');

  test.for<[string, () => unknown, string, string]>([
    ["throws", () => Promise.reject(cause), "INVALID_STATE", cause.message],
    ["returns no array", () => ({ rows: [] }), "INVALID_STATE", "has returned { rows: [] }"],
    ["returns nothing", () => undefined, "INVALID_STATE", "has returned undefined"],
    ["has rows without an id", () => [{ total: 5 }], "INVALID_ARGUMENT", '{"total":5}'],
  ])("is an error, and soon, if it %s", async ([, sink, code, text]) => {
    const { traffic } = await sendAndConsume({ sink: sink as () => [] });
    const result = traffic.stop();
    expect(await settle(result)).toBeLessThan(5000);
    await expect(result).rejects.toMatchObject(failure(code, text));
  });

  test("is an error if it hangs", async () => {
    const { traffic } = await sendAndConsume({ sink: () => new Promise(() => {}) });
    await expect(settled(traffic.stop())).rejects.toMatchObject(
      failure("TIMEOUT", "has not settled"),
    );
  });

  test("is not blamed if the cluster closes while it is read", async () => {
    const { traffic, close } = await sendAndConsume({ sink: () => new Promise(() => {}) });
    const result = settled(traffic.stop(), { 1000: close });
    await expect(result).rejects.toMatchObject({ code: "CLOSED" });
  });

  test("is awaited while the consumer has yet to create it", async () => {
    let invoices: string[] | null = null;
    const readIds: TrafficCluster["readIds"] = (topic, { offset }) => {
      const stored = topic === "orders" ? state.topic : invoices;
      return stored
        ? Promise.resolve(pageOf(stored, offset))
        : Promise.reject(new ClusterError("NOT_FOUND", "Unknown topic"));
    };
    const { traffic, state, ids } = await sendAndConsume({ sink: "invoices" }, { readIds });
    state.committed = 0;
    const consume = () => ([invoices, state.committed] = [ids, 10]);
    expect(await settled(traffic.stop(), { 5000: consume })).toMatchObject(CLEAN);
  });
});

/** Returns the audits of a cluster that has these topics. Each resolves with the report, or rejects with the error. */
function auditsOf(result: AuditReport | Error = auditReport(), topics = ["orders"]) {
  return {
    audits: {
      begin: () => Promise.resolve({ startMs: 0, faultIds: [] }),
      record: vi.fn(() => Promise.resolve()),
      run: () => (result instanceof Error ? Promise.reject(result) : Promise.resolve(result)),
      listTopics: () => Promise.resolve(topics),
    },
  };
}

describe("the ids that were committed before their output", () => {
  /** Returns the number that the audits get, if the last three rows come `lagMs` after the group has committed them. */
  async function countAfter(
    lagMs: number,
    overrides: Partial<TrafficCluster> = {},
    topics?: string[],
  ) {
    const { audits } = auditsOf(undefined, topics);
    const { traffic, state, ids } = await sendAndConsume({}, { audits, ...overrides });
    state.rows = ids.slice(0, -3);
    setTimeout(() => (state.rows = ids), lagMs);
    expect(await settled(traffic.stop())).toMatchObject(CLEAN);
    expect(audits.record).toHaveBeenCalledOnce();
    return (audits.record.mock.lastCall as unknown as [{ earlyCommitCount: number }])[0]
      .earlyCommitCount;
  }
  const groupsAt = (...offsets: number[]) => ({
    readGroups: () =>
      Promise.resolve(
        offsets.map((offset, index) => ({
          group: `group-${index}`,
          hasMembers: true,
          offsets: [{ partition: 0, offset }],
        })),
      ),
  });

  test("are counted if the sink lacks them for long", async () => {
    expect(await countAfter(2_000)).toBe(3);
  });

  test("are not counted if the sink lags only briefly", async () => {
    expect(await countAfter(400, groupsAt(10))).toBe(0);
  });

  test("are counted from before the stop, so that a flush right after it hides nothing", async () => {
    const { audits } = auditsOf();
    const { traffic, state, ids } = await sendAndConsume({}, { audits });
    state.rows = ids.slice(0, -3);
    await vi.advanceTimersByTimeAsync(1_900);
    setTimeout(() => (state.rows = ids), 50);
    await settled(traffic.stop());
    expect(audits.record).toHaveBeenCalledWith({ topic: "orders", earlyCommitCount: 3 });
  });

  test("are only those that every group has committed", async () => {
    // The slower group catches up only after the sink has.
    const readGroups = () => groupsAt(10, performance.now() > 3_000 ? 10 : 8).readGroups();
    expect(await countAfter(2_000, { readGroups })).toBe(1);
  });

  test("are not counted after a kill of the consumer", async () => {
    let crashCount = 5;
    expect(await countAfter(2_000, { countCrashes: () => crashCount++ })).toBe(0);
  });

  test("are not counted if another topic has the ids and a group", async () => {
    expect(await countAfter(2_000, {}, ["orders", "enriched"])).toBe(0);
  });
});

describe("the matcher", () => {
  const auditWith = (findings: AuditReport["findings"]) => auditsOf(auditReport({ findings }));
  const messageOf = (assertion: Promise<void> | undefined) =>
    settled(
      assertion!.then(
        () => "passed",
        (error: unknown) => (error as Error).message.replace(/\s+/g, " "),
      ),
    );
  const lost = { ...LOST, topic: "orders", count: 5 };

  test("gives the count, three ids, and the audit's cause and fix", async () => {
    const { traffic, state, ids } = await sendAndConsume({ sink: undefined }, auditWith([lost]));
    state.topic.splice(1, 5);
    const message = await messageOf(expect(traffic).toHaveNoDataLoss());
    expect(message).toBe(
      `5 lost of 10 acknowledged ids 5 were stored in topic orders, and then lost, such as: ${ids.slice(1, 4).join(" ")} ` +
        `Found: ${lost.message} Cause: ${lost.cause} Fix: ${lost.fix.text}`,
    );
    expect(await messageOf(expect(traffic).not.toHaveNoDataLoss())).toBe("passed");
  });

  test.for([
    ["has no loss", auditWith([]), "1 was never stored in topic orders:"],
    ["has that of another topic", auditWith([{ ...lost, topic: "other" }]), "never stored"],
    ["fails", auditsOf(new Error("The ledger is off.")), "1 was not in topic orders:"],
    ["does not exist", {}, "1 was not in topic orders:"],
  ] as const)("names no cause if the audit %s", async ([, overrides, fate]) => {
    const { traffic, state } = await sendAndConsume({ sink: undefined }, overrides);
    state.topic.splice(1, 1);
    const message = await messageOf(expect(traffic).toHaveNoDataLoss());
    expect(message).toContain(fate);
    expect(message).not.toContain("Cause:");
  });

  test("tells the consumer's losses and duplicates from the producer's", async () => {
    const duplicated = { ...DUPLICATED, topic: "orders" };
    const { traffic, state, ids } = await sendAndConsume({}, auditWith([duplicated]));
    state.topic.push(ids[1]!);
    state.committed = 11;
    state.rows = [...ids.slice(1), ids[1], ids[2]];
    const message = await messageOf(expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] }));
    expect(message).toContain("1 lost and 2 duplicated of 10 acknowledged ids");
    expect(message).toContain(`consumed by group billing without an output in the sink: ${ids[0]}`);
    expect(message).toContain(`stored more than once in topic orders: ${ids[1]} Found:`);
    expect(message).toContain(
      `written to the sink more than once, although topic orders has no equal copy: ${ids[2]}`,
    );
  });

  test("fails if every id has arrived, but the audit has found a loss", async () => {
    const { traffic } = await sendAndConsume({}, auditWith([lost]));
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toMatch(
      /^All 10 acknowledged ids have arrived, but the audit has not passed. FAILED: 5 acknowledged records lost/,
    );
    expect(await messageOf(expect(traffic).not.toHaveNoDataLoss())).toBe("passed");
  });

  test("fails for an inconclusive audit, also when negated", async () => {
    const doubts = [{ reason: "The ledger is unreadable.", remedy: "Audit again." }];
    const { traffic } = await sendAndConsume({}, auditsOf(auditReport({ doubts })));
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toContain("is unreadable");
    expect(await messageOf(expect(traffic).not.toHaveNoDataLoss())).toContain("Expected a loss");
  });

  test("rejects if the audit cannot be made, while stop() only counts", async () => {
    const { traffic } = await sendAndConsume({}, auditsOf(new Error("The ledger is off.")));
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toBe("The ledger is off.");
    expect(await settled(traffic.stop())).toMatchObject(CLEAN);
  });

  test("gives a hint for a duplicate that the audit cannot explain", async () => {
    const { traffic, state, ids } = await sendAndConsume({ sink: undefined }, auditWith([]));
    state.topic.push(ids[1]!);
    const message = await messageOf(expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] }));
    expect(message).toMatch(/Hint: .*not a second send by your code/);
  });

  test("warns of duplicates that do not fail it, and says what a pass has assumed", async () => {
    const write = silenceWarnings();
    const report = auditReport({
      assumptions: [{ code: "fsync", topics: ["refunds"], message: "" }],
    });
    const { traffic, state, ids } = await sendAndConsume({}, auditsOf(report));
    state.rows.push(ids[0]);
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toBe("passed");
    expect(write.mock.calls.join()).toMatch(
      /Assumed for refunds: fsync.*1 of 10 ids are duplicated/s,
    );
    expect(await messageOf(expect(traffic).not.toHaveNoDataLoss())).toContain("Expected a loss");
  });

  test.for([{ guarantee: ["ordered"] }, { failOn: ["reordered"] }] as const)(
    "rejects %j, which it would not check",
    async (options) => {
      const { traffic } = await sendAndConsume();
      expect(await messageOf(expect(traffic).toHaveNoDataLoss(options))).toContain(
        "takes only failOn",
      );
    },
  );
});
