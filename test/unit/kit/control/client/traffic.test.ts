import { setImmediate as nextTick } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { ClusterError } from "../../../../../src/client/errors.ts";
import type {
  SendFunction,
  TrafficOptions,
} from "../../../../../src/kit/control/client/traffic.ts";
import type { TrafficCluster } from "../../../../../src/kit/control/client/traffic-topic.ts";
import { failure, silenceWarnings, start, type Stored } from "./traffic-support.ts";

/** Sends a few ids, stores the records that `write` returns for each, and compares. */
async function compare(write: (id: string) => Stored[], stored: Stored[] = []) {
  const { traffic } = start((id) => Promise.resolve(stored.push(...write(id))), stored);
  await traffic.waitForAcks(3);
  return traffic.stop();
}

function useFakeTimers(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "setImmediate", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
}

/** Turns on fake timers without the property by which a traffic recognizes them. */
function useHiddenFakeTimers(): void {
  useFakeTimers();
  Reflect.deleteProperty(setTimeout, "clock");
}

/** Returns a send function whose calls stay in flight until the test resolves them. */
function heldSends() {
  const calls: (() => void)[] = [];
  const send = () => new Promise<void>((resolve) => calls.push(resolve));
  const waitForCalls = (count: number) => expect.poll(() => calls.length).toBe(count);
  return { calls, send, waitForCalls };
}

async function passTicks(): Promise<void> {
  for (let count = 0; count < 20; count += 1) await nextTick();
}

describe("the comparison", () => {
  test("sorts each id by its send's result and its number of copies", async () => {
    const error = new Error("timed out");
    const script = [
      { copies: 1 },
      { copies: 0 },
      { copies: 3 },
      { copies: 0, error },
      { copies: 1, error },
      { copies: 2, error },
    ];
    const sent: string[] = [];
    const stored = ["foreign", "foreign"];
    const { traffic } = start((value) => {
      const step = script[sent.push(value) - 1] ?? { copies: 1 };
      stored.push(...Array.from({ length: step.copies }, () => value));
      return step.error === undefined ? Promise.resolve() : Promise.reject(step.error);
    }, stored);
    await traffic.waitForAcks(5);

    expect(await traffic.stop()).toEqual({
      acknowledged: [...sent.slice(0, 3), ...sent.slice(6)],
      failed: sent.slice(3, 6).map((id) => ({ id, error })),
      lost: [sent[1]],
      duplicated: [sent[2], sent[5]],
    });
  });

  test("does not take another traffic's records for its own, and warns if all are lost", async () => {
    const write = silenceWarnings();
    const stored: string[] = [];
    const storing = start((value) => Promise.resolve(stored.push(value)), stored).traffic;
    const losing = start(async () => {}, stored).traffic;
    await Promise.all([storing.waitForAcks(5), losing.waitForAcks(5)]);

    expect((await storing.stop()).lost).toEqual([]);
    expect(write).not.toHaveBeenCalled();
    const { acknowledged, lost } = await losing.stop();
    expect(lost).toEqual(acknowledged);
    expect(write).toHaveBeenCalledWith(expect.stringContaining("check that they go to this topic"));
  });

  test("warns once that the last ids may only be late, but not of a gap", async () => {
    const write = silenceWarnings();
    const sent: string[] = [];
    const stored: string[] = [];
    const { traffic } = start((id) => Promise.resolve(sent.push(id)), stored);
    await traffic.waitForAcks(3);
    stored.push(sent[0]!, ...sent.slice(2));
    expect((await traffic.stop()).lost).toEqual([sent[1]]);
    expect(write).not.toHaveBeenCalled();

    stored.pop();
    await traffic.stop();
    await traffic.stop();
    expect(write).toHaveBeenCalledExactlyOnceWith(
      expect.stringContaining('pass { sink: "orders" }'),
    );
  });

  test("includes the send that was in flight at stop(), and can be repeated", async () => {
    const { calls, send, waitForCalls } = heldSends();
    const stored: string[] = [];
    const { traffic } = start((value) => send().then(() => stored.push(value)), stored);
    await waitForCalls(1);
    const result = traffic.stop();
    calls[0]!();
    expect(await result).toMatchObject({ acknowledged: [stored[0]], lost: [] });

    stored.push(stored[0]!);
    expect((await traffic.stop()).duplicated).toEqual([stored[0]]);
    expect(calls).toHaveLength(1);
  });
});

describe("a send of several records", () => {
  /** Stores the order lines `lines[n]` for send number n, and one line for each further send. */
  async function compareLines(lines: readonly string[], options: TrafficOptions, sent: string[]) {
    const stored: string[] = [];
    const write = (id: string) =>
      Array.from(lines[sent.push(id) - 1] ?? "a", (line) => `${id} ${line}`);
    const { traffic } = start((id) => Promise.resolve(stored.push(...write(id))), stored, options);
    await traffic.waitForAcks(lines.length + 1);
    return traffic.stop();
  }

  test("is an error that shows two of them, even if most sends write one", async () => {
    await expect(compareLines(["a", "a", "aab"], {}, [])).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringMatching(
        /"(.{36})" in records that differ.*'\1 a'.*'\1 b'.*recordsPerSend/,
      ) as string,
    });
  });

  test.for<[string, (id: string) => Stored]>([
    ["a tombstone", (id) => ({ key: id })],
    ["another key", (id) => ({ key: "another", value: id })],
    ["another header", (id) => ({ value: id, header: ["attempt", "2"] })],
  ])("is an error if the second is %s", async ([, second]) => {
    await expect(compare((id) => [id, second(id)])).rejects.toThrow("in records that differ");
  });

  test.for([
    { lines: "abc", isLost: false, isDuplicated: false },
    { lines: "ab", isLost: true, isDuplicated: false },
    { lines: "", isLost: true, isDuplicated: false },
    { lines: "aab", isLost: true, isDuplicated: true },
    { lines: "aabc", isLost: false, isDuplicated: true },
    { lines: "abcd", isLost: false, isDuplicated: true },
  ])("with $lines of 3: lost $isLost, duplicated $isDuplicated", async (row) => {
    const sent: string[] = [];
    const recordsPerSend = (id: string) => (id === sent[0] ? 3 : 1);
    expect(await compareLines([row.lines], { recordsPerSend }, sent)).toMatchObject({
      lost: row.isLost ? [sent[0]] : [],
      duplicated: row.isDuplicated ? [sent[0]] : [],
    });
  });

  test("are duplicates with recordsPerSend: 1, as for retries that carry their time", async () => {
    const sent: string[] = [];
    const result = await compareLines(["ab"], { recordsPerSend: 1 }, sent);
    expect(result).toMatchObject({ lost: [], duplicated: [sent[0]] });
  });

  test("rejects a function that does not know an id", async () => {
    const recordsPerSend = () => undefined as unknown as number;
    await expect(compareLines([], { recordsPerSend }, [])).rejects.toThrow(
      /the result of recordsPerSend\(".{36}"\) must be an integer of at least 1, but is undefined/,
    );
  });
});

describe("an id", () => {
  test("is a version 4 UUID", async () => {
    const { acknowledged } = await compare((id) => [id]);
    expect(z.array(z.uuidv4()).parse(acknowledged)).toHaveLength(new Set(acknowledged).size);
  });

  test("spreads the sends of an application that partitions by its first or last digit", async () => {
    const stored: string[] = [];
    const { traffic } = start((id) => Promise.resolve(stored.push(id)), stored);
    await traffic.waitForAcks(1000);
    for (const index of [0, -1]) expect(new Set(stored.map((id) => id.at(index))).size).toBe(16);
  });

  test.for<[string, (id: string) => Stored]>([
    ["in JSON", (id) => JSON.stringify({ orderId: id, cents: 5 })],
    ["between digits", (id) => `0${id}0`],
    ["between the bytes of a character", (id) => Buffer.from(`\xf0\x9f${id}\x80`, "latin1")],
    ["in the key of a tombstone", (id) => ({ key: id })],
    ["in a header's value", (id) => ({ header: ["id", id] })],
    ["in a header's key", (id) => ({ header: [id, ""] })],
    ["several times in a record", (id) => ({ key: id, value: id + id, header: ["id", id] })],
  ])("counts once %s", async ([, format]) => {
    expect(await compare((id) => [format(id)])).toMatchObject({ lost: [], duplicated: [] });
    const { acknowledged, duplicated } = await compare((id) => [format(id), format(id)]);
    expect(duplicated).toEqual(acknowledged);
  });

  test("can share a record with other ids", async () => {
    const stored: [string] = [""];
    const { traffic } = start((id) => Promise.resolve((stored[0] += id)), stored);
    await traffic.waitForAcks(3);
    expect(await traffic.stop()).toMatchObject({ lost: [], duplicated: [] });
  });

  test.for<[string, (id: string) => Stored]>([
    ["is encoded", (id) => btoa(id)],
    ["has become 16 bytes", (id) => Buffer.from(id.replaceAll("-", ""), "hex")],
    ["has been replaced by another UUID", () => crypto.randomUUID()],
  ])("that %s is an error, which shows the first new record", async ([, format]) => {
    await expect(compare((id) => [format(id)], ["older"])).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringMatching(
        /offset 1 of partition 0: \{ key: null, value: .*must not be hashed or encoded/,
      ) as string,
    });
  });

  test("is lost if the only records without an id are older than the traffic", async () => {
    silenceWarnings();
    const { acknowledged, lost } = await compare(() => [], ["older", "older"]);
    expect(lost).toEqual(acknowledged);
  });
});

describe.for<[string, TrafficCluster["partitionsOf"]]>([
  ["no broker responds", () => Promise.resolve(null)],
  ["the look-up fails", () => Promise.reject(new Error("timed out"))],
  ["the partition has no leader", () => Promise.resolve([{ leader: null, logEndOffset: null }])],
])("if %s at the start", ([, inOutage]) => {
  test("an older record does not turn the loss of everything into an error", async () => {
    silenceWarnings();
    const { traffic } = start(async () => {}, ["older"], {}, { partitionsOf: inOutage });
    await traffic.waitForAcks(3);
    const { acknowledged, lost } = await traffic.stop();
    expect(lost).toEqual(acknowledged);
  });

  test("the end offset is read later, so that encoded ids are still an error", async () => {
    const partitionsOf = vi
      .fn<TrafficCluster["partitionsOf"]>(() => Promise.resolve([{ leader: 1, logEndOffset: 1 }]))
      .mockImplementationOnce(inOutage);
    const { traffic } = start(async () => {}, ["older", "encoded"], {}, { partitionsOf });
    await expect.poll(() => partitionsOf.mock.calls.length).toBe(2);
    await traffic.waitForAcks(3);
    await expect(traffic.stop()).rejects.toMatchObject(failure("INVALID_ARGUMENT", "offset 1 of"));
  });
});

describe("an unknown topic", () => {
  const readIds = () => Promise.reject(new ClusterError("NOT_FOUND", 'Unknown topic "orders"'));
  const PARTITIONS = [{ leader: 1, logEndOffset: 0 }];

  test.for([
    ["before the first send", [PARTITIONS]],
    ["only after the first send", [[], PARTITIONS]],
  ] as const)("has lost every id if it existed %s", async ([, lookups]) => {
    silenceWarnings();
    const remaining = [...lookups];
    const partitionsOf = () => Promise.resolve(remaining.shift() ?? []);
    const { traffic } = start(async () => {}, [], {}, { readIds, partitionsOf });
    await traffic.waitForAcks(3);
    const { acknowledged, lost } = await traffic.stop();
    expect(lost).toEqual(acknowledged);
  });

  test("is an error if it has never existed", async () => {
    const partitionsOf = () => Promise.resolve([]);
    const { traffic } = start(async () => {}, [], {}, { readIds, partitionsOf });
    await traffic.waitForAcks(3);
    await expect(traffic.stop()).rejects.toMatchObject({ code: "NOT_FOUND" });
  });
});

describe("a wait", () => {
  test("does not count a send that began before it", async () => {
    const { calls, send, waitForCalls } = heldSends();
    const { traffic } = start(send);
    await waitForCalls(1);
    const wait = traffic.waitForAcks(1, { timeoutMs: 20 });
    calls[0]!();
    await expect(wait).rejects.toMatchObject(failure("TIMEOUT", "There were 0 during the wait."));
  });

  test.for<[string, () => Promise<void>]>([
    ["fails", () => Promise.reject(new Error("down"))],
    ["hangs", () => new Promise(() => {})],
  ])("for acks does not resolve while every third send %s", async ([, toOfflinePartition]) => {
    useHiddenFakeTimers();
    let sends = 0;
    let isOffline = true;
    const send = () => (++sends % 3 === 0 && isOffline ? toOfflinePartition() : Promise.resolve());
    const { traffic } = start(send, [], { concurrency: 1000, ratePerSecond: 100 });
    const message = traffic.waitForAcks(3, { timeoutMs: 1000 }).catch(String);
    await vi.advanceTimersByTimeAsync(1100);
    expect(await message).toMatch(/There were 6\d during the wait, but at most 2 in a row: each/);

    const wait = traffic.waitForAcks(3, { timeoutMs: 1000 });
    await vi.advanceTimersByTimeAsync(500);
    isOffline = false;
    await vi.advanceTimersByTimeAsync(500);
    await wait;
  });

  test("for failures does not need them in a row", async () => {
    let sends = 0;
    const send = () => (++sends % 2 === 0 ? Promise.reject(new Error("down")) : Promise.resolve());
    await expect(start(send).traffic.waitForFailures(3)).resolves.toBeUndefined();
  });

  test("times out with the last send error, also if the function throws at once", async () => {
    const { traffic } = start(() => {
      throw new AggregateError([new Error("Rejected.", { cause: "queue full" })], "Failed.");
    });
    await traffic.waitForFailures(3);
    await expect(traffic.waitForAcks(1, { timeoutMs: 0 })).rejects.toMatchObject(
      failure("TIMEOUT", '", and the error: Failed. Caused by: Rejected. Caused by: queue full'),
    );
    await expect(traffic.stop()).rejects.toMatchObject(
      failure("INVALID_STATE", "No send to topic orders was acknowledged"),
    );
    await expect(traffic.waitForAcks(1)).rejects.toMatchObject(failure("INVALID_STATE", "stopped"));
  });

  test("does not call a client stuck while its sends are acknowledged", async () => {
    useHiddenFakeTimers();
    const { traffic } = start(async () => {}, [], { ratePerSecond: 50 });
    const message = traffic.waitForFailures(1, { timeoutMs: 1000 }).catch(String);
    await vi.advanceTimersByTimeAsync(1100);
    expect(await message).toMatch(/Node 1 is paused\.$/);
  });

  test("rejects when the cluster closes, which ends the sends", async () => {
    const send = vi.fn<SendFunction>(() => Promise.reject(new Error("down")));
    const { traffic, close } = start(send);
    await traffic.waitForFailures(1);
    const wait = traffic.waitForAcks(1);
    close();
    send.mockClear();
    await expect(wait).rejects.toMatchObject({ code: "CLOSED" });
    await passTicks();
    expect(send).not.toHaveBeenCalled();
  });
});

test("a function that returns no promise is called once, and every later call rejects", async () => {
  const send = vi.fn(() => true);
  const { traffic } = start(send as unknown as SendFunction);
  const expected = failure("INVALID_ARGUMENT", "returned no promise");
  await expect(traffic.waitForAcks(1)).rejects.toMatchObject(expected);
  await expect(traffic.stop()).rejects.toMatchObject(expected);
  expect(send).toHaveBeenCalledOnce();
});

describe("under fake timers", () => {
  const expected = failure("INVALID_STATE", "needs real timers");

  test("the traffic does not begin", () => {
    useFakeTimers();
    expect(() => start(async () => {})).toThrow("needs real timers");
  });

  test("a wait in progress rejects, and so does stop()", async () => {
    const { send, waitForCalls } = heldSends();
    const { traffic } = start(send);
    await waitForCalls(1);
    const wait = traffic.waitForAcks(1);
    await nextTick();
    useFakeTimers();
    await expect(wait).rejects.toMatchObject(expected);
    await expect(traffic.stop()).rejects.toMatchObject(expected);
  });

  test("the sends end, which a wait reports after the real timers are back", async () => {
    const { calls, send, waitForCalls } = heldSends();
    const { traffic } = start(send);
    await waitForCalls(1);
    useFakeTimers();
    calls[0]!();
    await vi.advanceTimersByTimeAsync(0);
    vi.useRealTimers();
    await expect(traffic.waitForAcks(1)).rejects.toMatchObject(expected);
  });
});

test("keeps to the concurrency, and stop() rejects if a send does not settle", async () => {
  const { calls, send, waitForCalls } = heldSends();
  const { traffic } = start(send, [], { concurrency: 3 });
  await waitForCalls(3);
  calls[0]!();
  await waitForCalls(4);
  await passTicks();
  await expect(traffic.stop({ timeoutMs: 0 })).rejects.toMatchObject(
    failure(
      "TIMEOUT",
      "1 acknowledged, 0 failed, 3 in flight. Node 1 is paused. The client is probably stuck on the old leader, node 1: see",
    ),
  );
});

test.for([
  { before: [], during: [0], after: [], rejects: true },
  { before: [1], during: [0, 0], after: [1], rejects: true },
  { before: [], during: [0, 1], after: [], rejects: false },
  { before: [0], during: [], after: [0], rejects: false },
])(
  "with the hit counts $before before the traffic, $during during it and $after after it, stop() rejects: $rejects",
  async ({ before, during, after, rejects }) => {
    const rule = { api: "Fetch", action: "blackhole" } as const;
    const faultWith = (hits: number) => ({
      info: () => Promise.resolve({ id: 7, kind: "request", hits, rule } as const),
    });
    const faults = before.map(faultWith);
    const stored: string[] = [];
    const { traffic } = start((id) => Promise.resolve(stored.push(id)), stored, {}, { faults });
    faults.push(...during.map(faultWith));
    await traffic.waitForAcks(1);
    const stop = () => traffic.stop().then(() => "passed", String);
    const expected = rejects ? /has hit, .*request fault 7, \{"api":"Fetch"/ : /^passed$/;
    expect(await stop()).toMatch(expected);
    faults.push(...after.map(faultWith));
    expect(await stop()).toMatch(expected);
  },
);

test("keeps to the rate", async () => {
  useHiddenFakeTimers();
  const send = vi.fn<SendFunction>(async () => {});
  start(send, [], { concurrency: 10, ratePerSecond: 50 });
  await vi.advanceTimersByTimeAsync(1990);
  expect(send).toHaveBeenCalledTimes(100);
});

test.for([
  [
    { rate: 5 },
    'unknown option "rate"; the options are concurrency, ratePerSecond, recordsPerSend, sink',
  ],
  [{ recordsPerSend: 0 }, "recordsPerSend must be an integer of at least 1, but is 0"],
  [{ sink: [] }, "sink, unless it is a function: expected a topic's name, but got []"],
  [{ concurrency: 0 }, "concurrency must be an integer of at least 1, but is 0"],
  [{ ratePerSecond: "5" }, "ratePerSecond must be an integer of at least 1, but is '5'"],
] as const)("rejects the options %j", ([options, message]) => {
  expect(() => start(async () => {}, [], options as TrafficOptions)).toThrow(message);
});

test("rejects a wait without a count, which would resolve at once", async () => {
  const { traffic } = start(async () => {});
  await expect(traffic.waitForAcks(0)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});
