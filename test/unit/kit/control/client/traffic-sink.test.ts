import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ClusterError } from "../../../../../src/client/errors.ts";
import type { TopicGroup } from "../../../../../src/client/groups.ts";
import type { TrafficOptions } from "../../../../../src/kit/control/client/traffic.ts";
import type { TrafficCluster } from "../../../../../src/kit/control/client/traffic-topic.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { toHaveNoDataLoss } from "../../../../../src/runners/matchers.ts";
import type { InputOf } from "../../../../../src/kit/control/api/operations.ts";
import { Script } from "../../../audit/checks/support/script.ts";
import { auditReport, LOST } from "../../../../support/audit-reports.ts";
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
  const stderr = silenceWarnings();
  const all = { sink: () => state.rows, ratePerSecond: 100, ...options };
  const { traffic, close } = start(send, state.topic, all, { readGroups, ...overrides });
  while (ids.length < count) await vi.advanceTimersByTimeAsync(10);
  state.rows = [...ids];
  state.committed = ids.length;
  return { traffic, close, state, ids, stderr };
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
    ["an id in upper case", (id) => ({ id: id.toUpperCase() })],
    ["an array that has the id twice", (id) => [id, { id }]],
  ])("may be %s", async ([, rowOf]) => {
    const { traffic, state, ids } = await sendAndConsume();
    state.rows = ids.map(rowOf);
    expect(await settled(traffic.stop())).toMatchObject({ acknowledged: ids, ...CLEAN });
    state.rows.push(rowOf(ids[3]!, 3));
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
  const ASKS = failure(
    "INVALID_ARGUMENT",
    "2 different rows in the sink and others only 1. Pass recordsPerSend",
  );

  /** Sends 30 ids to a sink that is a function or a topic. The audit calls those `isDisturbed`. Without that, there is none. */
  async function consume(rowsOf: RowsOf, isDisturbed?: (at: number) => boolean, sink?: "ledger") {
    const readIds: TrafficCluster["readIds"] = (topic, { offset }) => {
      const stored = topic === sink ? state.rows.map((row) => JSON.stringify(row)) : state.topic;
      return Promise.resolve(pageOf(stored, offset));
    };
    const disturbed = [...Array(30).keys()].filter((at) => isDisturbed?.(at));
    const audits =
      isDisturbed &&
      auditsOf({ ...auditReport(), trafficIds: { harmed: [], atRestart: [], disturbed } });
    const { traffic, state, ids } = await sendAndConsume(
      sink && { sink },
      { readIds, ...audits },
      30,
    );
    state.rows = ids.flatMap(rowsOf);
    return { traffic, ids };
  }

  test.for<[string, (id: string, at: number) => [object, object], "ledger"?]>([
    ["a word", (id) => [debit(id), credit(id)]],
    ["a word, in a topic", (id) => [debit(id), credit(id)], "ledger"],
    [
      "a date",
      (id) => [
        { id, due: "2030-01-01" },
        { id, due: "2030-02-01" },
      ],
    ],
    [
      "a key",
      (id, at) => [
        { id, key: 2 * at },
        { id, key: 2 * at + 1 },
      ],
    ],
    [
      "a host",
      (id) => [
        { id, host: "alpha" },
        { id, host: "beta" },
      ],
    ],
  ])("is that of the undisturbed ids, whose rows differ in %s", async ([, pairOf, sink]) => {
    const { traffic, ids } = await consume(
      (id, at) => pairOf(id, at).slice(0, at < 15 ? 1 : 2),
      (at) => at < 20,
      sink,
    );
    expect(await settled(traffic.stop(SHORT))).toMatchObject({
      lost: ids.slice(0, 15),
      duplicated: [],
    });
  });

  test.for<[string, ((at: number) => boolean) | undefined]>([
    ["an undisturbed id lacks a row", (at) => at < 2],
    ["the cluster has no audit", undefined],
  ])("is a question if %s", async ([, isDisturbed]) => {
    const { traffic } = await consume(
      (id, at) => (at === 2 ? [debit(id)] : [debit(id), credit(id)]),
      isDisturbed,
    );
    const stopping = traffic.stop();
    expect(await settle(stopping)).toBeLessThan(10_000);
    await expect(stopping).rejects.toMatchObject(ASKS);
  });

  test("is a question if each id is disturbed", async () => {
    const { traffic } = await consume(
      (id) => [debit(id)],
      () => true,
    );
    await expect(settled(expect(traffic).toHaveNoDataLoss()!)).rejects.toThrow(
      /none shows how many rows .* Pass recordsPerSend/,
    );
  });

  test("does not vary while the sink is still filling", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    const rows = ids.flatMap((id) => [debit(id), credit(id)]);
    state.rows = rows.slice(0, 3);
    expect(await settled(traffic.stop(), { 5000: () => (state.rows = rows) })).toMatchObject(CLEAN);
  });

  test.for<[number, "ledger"?]>([[3], [29], [15, "ledger"]])(
    "stays 1 if the first %d ids are redelivered, and get another row",
    async ([count, sink]) => {
      const { traffic, ids } = await consume(
        (id, at) =>
          [
            { id, attempt: 1 },
            { id, attempt: 2 },
          ].slice(0, at < count ? 2 : 1),
        (at) => at < count,
        sink,
      );
      expect(await settled(traffic.stop())).toMatchObject({
        lost: [],
        duplicated: ids.slice(0, count),
      });
    },
  );
});

describe("a row that differs from the others", () => {
  /** Runs the matcher on ten ids. Those at `odd` have the second of the rows, and the audit calls those at `harmed` so. */
  async function match(rows: [object, object], odd: number[], harmed: number[]) {
    const audits = auditsOf({
      ...auditReport(),
      trafficIds: { harmed, atRestart: [], disturbed: harmed },
    });
    const { traffic, state, ids } = await sendAndConsume({}, audits);
    state.rows = ids.map((id, at) => ({ id, ...rows[odd.includes(at) ? 1 : 0] }));
    return settled(expect(traffic).toHaveNoDataLoss()!);
  }

  test.for<[object, object]>([
    [{ status: "billed" }, { status: "failed" }],
    [{ status: "billed" }, { status: "not billed" }],
    [{ ok: true }, { ok: false }],
    [{ code: 200 }, { code: 500 }],
    [{ invoice: 7 }, { invoice: null }],
    [{}, { error: "timeout" }],
  ])("is a question if only harmed ids have it: %j and %j", async (rows) => {
    await expect(match(rows, [0, 1], [0, 1, 2])).rejects.toThrow(
      /For 2 of 10 ids.*report a failure/,
    );
    vi.useRealTimers();
    await expect(match(rows, [4], [4, 5])).rejects.toThrow("report a failure");
  });

  test.for<[string, number[], number[]]>([
    ["no id is harmed", [4], []],
    ["an unharmed id has one like it", [4, 7], [4]],
    ["the harmed ids have none", [7], [4]],
  ])("is an arrival if %s", async ([, odd, harmed]) => {
    await expect(
      match([{ status: "approved" }, { status: "review" }], odd, harmed),
    ).resolves.toBeUndefined();
  });

  test("is an arrival if it differs only in a time", async () => {
    const rows = [{ at: "2030-01-01 10:00:07" }, { at: "2029-12-31 23:59:59" }] as const;
    await expect(match([...rows], [0, 1], [0, 1])).resolves.toBeUndefined();
  });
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

  test.for<
    [
      string,
      (
        state: { rows: unknown[]; committed: number | null },
        ids: string[],
        step: number,
      ) => unknown,
    ]
  >([
    ["rows arrive", (state, ids, step) => (state.rows = ids.slice(0, step * 2))],
    [
      "the group commits",
      (state, ids, step) =>
        Object.assign(state, { committed: step * 2, rows: step === 5 ? ids : [] }),
    ],
  ])("is awaited beyond the default timeout while %s", async ([, advance]) => {
    const { traffic, state, ids } = await sendAndConsume();
    Object.assign(state, { rows: [], committed: 0 });
    const steps = [1, 2, 3, 4, 5].map(
      (step) => [step * 60_000, () => advance(state, ids, step)] as const,
    );
    const commit = { 301_000: () => (state.committed = 10) };
    expect(
      await settled(traffic.stop(), { ...Object.fromEntries(steps), ...commit }),
    ).toMatchObject(CLEAN);
  });

  test.for<[string, TrafficOptions]>([
    ["a service is working off its queue", { sink: "orders" }],
    ["its consumer has yet to join", {}],
  ])("is no likely loss while %s", async ([, options]) => {
    const { traffic, state, ids, stderr } = await sendAndConsume(options, {
      readGroups: () => Promise.resolve([]),
    });
    const sink = options.sink === undefined ? state.rows : state.topic;
    sink.length = 0;
    const startMs = options.sink === undefined ? 20_000 : 1000;
    const steps = ids.map((id, at) => [startMs + at * 2000, () => sink.push(id)] as const);
    expect(await settled(traffic.stop(), Object.fromEntries(steps))).toMatchObject(CLEAN);
    expect(stderr).not.toHaveBeenCalled();
  });

  test("is not awaited beyond timeoutMs, and its slow consumer is not called stalled", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    Object.assign(state, { rows: [], committed: 0 });
    const steps = ids.map((id, at) => [(at + 1) * 1000, () => state.rows.push(id)] as const);
    const error = await settled(traffic.stop({ timeoutMs: 5000 }), Object.fromEntries(steps)).catch(
      String,
    );
    expect(error).toMatch(/after 5000 ms .*still making progress: raise timeoutMs/);
    expect(error).not.toContain("stalled");
  });

  test("is reported as lost before the stall of later ids", async () => {
    const { traffic, state, ids } = await sendAndConsume();
    Object.assign(state, { rows: ids.slice(1, 7), committed: 7 });
    await expect(settled(traffic.stop())).rejects.toThrow(
      /^1 of 10 acknowledged ids are lost, .*committed past 3 .*stalled/,
    );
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
      failure(
        "TIMEOUT",
        `committed past 3 acknowledged ids that the sink lacks, such as "${ids[7]}"`,
      ),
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
function auditsOf(result: AuditReport | Error = auditReport()) {
  return {
    watches: new Set<never>(),
    audits: {
      begin: () => Promise.resolve({ startMs: 0, faultIds: [] }),
      record: vi.fn(() => Promise.resolve()),
      run: () => (result instanceof Error ? Promise.reject(result) : Promise.resolve(result)),
      diagnoseFetches: () => Promise.resolve(["Node 1 has had no Fetch request."]),
    },
  };
}

describe("the ids that were committed before their output", () => {
  /** Returns the number that the audits get, if the last three rows come `lagMs` after the group has committed them. */
  async function countAfter(lagMs: number, overrides: Partial<TrafficCluster> = {}) {
    const { audits } = auditsOf();
    const { traffic, state, ids } = await sendAndConsume({}, { audits, ...overrides });
    state.rows = ids.slice(0, -3);
    setTimeout(() => (state.rows = ids), lagMs);
    expect(await settled(traffic.stop())).toMatchObject(CLEAN);
    return lackingIn(audits).length;
  }
  function lackingIn({ record }: ReturnType<typeof auditsOf>["audits"]): string[] {
    expect(record).toHaveBeenCalledOnce();
    const [{ lacks = [] }] = record.mock.lastCall as unknown as [InputOf<"recordTraffic">];
    return lacks.flatMap(({ ids }) => ids);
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
    expect(lackingIn(audits)).toEqual(ids.slice(-3));
  });

  test("are only those that every group has committed", async () => {
    // The slower group catches up only after the sink has.
    const readGroups = () => groupsAt(10, performance.now() > 3_000 ? 10 : 8).readGroups();
    expect(await countAfter(2_000, { readGroups })).toBe(1);
  });

  test("are none if the group that writes the sink joins only later", async () => {
    const readGroups = () =>
      groupsAt(...(performance.now() > 3_000 ? [10, 10] : [10])).readGroups();
    expect(await countAfter(3_000, { readGroups })).toBe(0);
  });

  test("include those of which the sink has only some rows", async () => {
    const { audits, watches } = auditsOf();
    const { traffic, state, ids } = await sendAndConsume(
      { recordsPerSend: 2 },
      { audits, watches },
    );
    await vi.advanceTimersByTimeAsync(2_000);
    state.rows = ids.flatMap((id) => [id, `${id} paid`]);
    await settled(traffic.stop());
    expect(lackingIn(audits)).toEqual(ids);
    expect(audits.record).toHaveBeenCalledWith(expect.objectContaining({ rowCount: 2 }));
  });

  test("are counted long before the stop, and a failed reading is ignored", async () => {
    const { audits, watches } = auditsOf();
    const sink = vi
      .fn((): unknown[] => state.rows)
      .mockImplementationOnce(() => {
        throw new Error("The database is down.");
      });
    const { traffic, state, ids } = await sendAndConsume({ sink }, { audits, watches });
    [state.rows, state.committed] = [ids.slice(0, -3), 8];
    await vi.advanceTimersByTimeAsync(2_000);
    state.committed = 10;
    await vi.advanceTimersByTimeAsync(2_000);
    state.rows = ids;
    await vi.advanceTimersByTimeAsync(20_000);
    // One reading follows each commit.
    expect(sink.mock.calls.length).toBeLessThanOrEqual(3);
    expect(await settled(traffic.stop())).toMatchObject(CLEAN);
    expect(lackingIn(audits)).toEqual(ids.slice(-3));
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

  /** Starts a traffic whose audit is the real one, of the ledger that a test then writes with `script`. */
  async function sendAndAudit(options: TrafficOptions = {}) {
    const script = new Script();
    const run = ({ topic, sinkTopic, sends }: InputOf<"auditTraffic">) =>
      script.audit({ trafficCount: sends && { topic, sinkTopic: sinkTopic ?? null, sends } });
    const audits = {
      ...auditsOf().audits,
      run,
      begin: () => Promise.resolve({ startMs: script.nowMs, faultIds: [] }),
    };
    const sent = await sendAndConsume(options, { audits });
    const failureOf = (given = {}) => messageOf(expect(sent.traffic).toHaveNoDataLoss(given));
    return { ...sent, script, failureOf };
  }

  /** The cluster loses the last three ids, and the consumer stops before the two ids that precede them. */
  async function loseAndStall() {
    const audited = await sendAndAudit();
    const { script, state, ids } = audited;
    script.send(ids, { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 7 });
    Object.assign(state, { rows: ids.slice(0, 5), committed: 5 }).topic.splice(7);
    return audited;
  }

  test("gives each lost id a place, with three examples, a cause and a fix", async () => {
    const { traffic, script, state, ids, failureOf } = await sendAndAudit({ sink: undefined });
    script.send(ids.slice(0, 3), { acks: 1 });
    script.send([ids[3]!], { result: "NOT_LEADER_OR_FOLLOWER" });
    script.fault("kill", [1]);
    script.elect(2, { keep: 2 });
    state.topic.splice(2);
    const message = await failureOf();
    expect(message).toMatch(/^8 lost of 10 acknowledged ids /);
    const inRequest = "1 was last seen in a Produce request to topic orders:";
    expect(message).toContain(`${inRequest} ${ids[2]} Cause: With acks=1`);
    expect(message).toContain(
      `${inRequest} ${ids[3]} Cause: The Produce request with these records failed`,
    );
    expect(message).toContain(
      `6 were last seen in the application, before any Produce request, such as: ${ids.slice(4, 7).join(" ")} Cause: No write`,
    );
    expect(message.match(/ Fix: /g)).toHaveLength(3);
    expect(await messageOf(expect(traffic).not.toHaveNoDataLoss())).toBe("passed");
  });

  test("does not say that a record with a reused sequence was stored, and gives its duplicate the same fix", async () => {
    const { script, state, ids, failureOf } = await sendAndAudit({ sink: undefined });
    script.connect("app", "", 2);
    script.send([ids[0]!], { sequence: 0, result: "no-response", isStored: true });
    script.send([ids[1]!], { sequence: 0, ackAt: 0 });
    script.send([ids[0]!], { sequence: 1 });
    script.send(ids.slice(2), { sequence: 2 });
    state.topic[1] = ids[0]!;
    const message = await failureOf({ failOn: ["duplicated"] });
    expect(message).toMatch(/last seen in a Produce request .* without storing them/);
    expect(message).not.toMatch(/(was|were) stored in/);
    expect(message.match(/Fix: Wait for each send/g)).toHaveLength(2);
  });

  test.for([undefined, () => []])(
    "names retention as the cause, with the sink %s",
    async (sink) => {
      const { script, state, ids, failureOf } = await sendAndAudit({ sink });
      script.send(ids);
      script.trim(10);
      state.topic.splice(0);
      expect(await failureOf()).toMatch(
        /10 were last seen in topic orders, .* Cause: .*retention.* Fix: Raise retention.ms/,
      );
    },
  );

  test.for([
    ["fails", auditsOf(new Error("The ledger is off."))],
    ["does not exist", {}],
  ] as const)("gives only the count if the audit %s", async ([, overrides]) => {
    const { traffic, state, ids } = await sendAndConsume({ sink: undefined }, overrides);
    state.topic.splice(1, 1);
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toBe(
      `1 lost of 10 acknowledged ids 1 was not in topic orders: ${ids[1]}`,
    );
  });

  test("tells the consumer's losses and duplicates from the producer's", async () => {
    const { script, state, ids, failureOf } = await sendAndAudit();
    script.join();
    script.wait(5000);
    script.send([ids[1]!], { result: "no-response", isStored: true });
    script.send([ids[1]!]);
    script.send([ids[0]!, ...ids.slice(2)]);
    script.fetch(0, 10);
    script.fetch(3, 3);
    script.commit(11);
    state.topic.splice(0, 2, ids[1]!, ids[1]!, ids[0]!);
    Object.assign(state, { committed: 11, rows: [...ids.slice(1), ids[1], ids[2]] });
    const message = await failureOf({ failOn: ["duplicated"] });
    expect(message).not.toContain(" (--");
    expect(message).toContain("1 lost and 2 duplicated of 10 acknowledged ids");
    expect(message).toContain(`last seen in a Fetch response to group billing: ${ids[0]}`);
    expect(message).toContain(`more than once: ${ids[1]} Cause: The first Produce request`);
    expect(message).toContain(`more than once: ${ids[2]} Cause: The consumer went back`);
  });

  test("names recordsPerSend for an id that has only some of its rows", async () => {
    const { script, state, ids, failureOf } = await sendAndAudit({ recordsPerSend: 2 });
    script.send(ids);
    script.fetch(0, 9);
    script.commit(10);
    state.rows = ids.flatMap((id) => [`debit ${id}`, `credit ${id}`]).slice(1);
    expect(await failureOf()).toMatch(/^1 lost .* Some of their outputs arrived.*recordsPerSend/);
  });

  test("blames an early commit if the test has killed the consumer", async () => {
    const { script, state, ids, failureOf } = await sendAndAudit();
    script.join();
    script.send(ids);
    script.fetch(0, 9);
    script.commit(10);
    script.fault("application-crash");
    state.rows.pop();
    expect(await failureOf()).toMatch(
      /already committed past them when the process ended.* Fix: Commit only after/,
    );
  });

  test("tells of a loss first, and then of the stall and its cause", async () => {
    const { failureOf } = await loseAndStall();
    expect(await failureOf({ timeoutMs: 1000 })).toMatch(
      /^3 lost and 2 outstanding of 10 .* Cause: With acks=1 .* These are stalled.* no Fetch request/,
    );
  });

  test("rejects for a stall alone, also when negated", async () => {
    const { traffic, script, state, ids } = await sendAndAudit();
    script.send(ids);
    Object.assign(state, { rows: ids.slice(0, 5), committed: 5 });
    await expect(settled(expect(traffic).not.toHaveNoDataLoss()!)).rejects.toMatchObject(
      failure("TIMEOUT", "Node 1 has had no Fetch request."),
    );
  });

  test("ends its wait once the audit has failed, and calls only a certain loss lost", async () => {
    const { script, state, failureOf } = await loseAndStall();
    script.join();
    script.fetch(0, 4);
    script.commit(5);
    state.rows.shift();
    const message = await failureOf();
    expect(message).toMatch(/^3 lost and 1 likely lost and 2 outstanding of 10 /);
    expect(message).toContain("has not waited any longer for 2 more ids");
    expect(message).not.toContain("stalled");
  });

  test("goes on waiting after a lost output, which an uncommitted input writes again", async () => {
    const { traffic, state, ids } = await sendAndConsume({}, auditWith([lost]));
    Object.assign(state, { rows: ids.slice(0, 5), committed: 5 });
    setTimeout(() => Object.assign(state, { rows: ids, committed: 10 }), 20_000);
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toMatch(/^All 10 .* have arrived/);
  });

  test("prints a likely loss once, and passes if the record arrives after all", async () => {
    const { traffic, script, state, ids, stderr } = await sendAndAudit();
    script.join();
    script.send(ids);
    script.fetch(0, 9);
    script.commit(10);
    state.rows.pop();
    stderr.mockImplementationOnce(() => state.rows.push(ids[9]) > 0);
    await settled(expect(traffic).toHaveNoDataLoss()!);
    expect(stderr.mock.calls.join().match(/Likely.*\n.*/g)).toEqual([
      expect.stringMatching(
        /1 accepted record missing from the sink\n +Cause: The application fetched/,
      ),
    ]);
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

  test("warns of duplicates that do not fail it, and says what a pass has assumed", async () => {
    const report = auditReport({
      assumptions: [{ code: "fsync", topics: ["refunds"], message: "" }],
    });
    const { traffic, state, ids, stderr } = await sendAndConsume({}, auditsOf(report));
    state.rows.push(ids[0]);
    expect(await messageOf(expect(traffic).toHaveNoDataLoss())).toBe("passed");
    expect(stderr.mock.calls.join()).toMatch(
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
