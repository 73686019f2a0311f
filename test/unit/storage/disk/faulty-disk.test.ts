import { describe, expect, test } from "vitest";
import type { DiskFile } from "../../../../src/base/disk.ts";
import { callSite, type DiskCall, FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { replaceFile } from "../../../../src/storage/format/atomic-file.ts";
import { parseFaultRules } from "../../../../src/storage/disk/fault-file.ts";
import {
  describeRule,
  faultRule,
  FaultRuleError,
  type NewFaultRule,
} from "../../../../src/storage/disk/fault-rules.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { ManualClock, settle } from "../../../support/manual-clock.ts";

const EIO = { kind: "error", code: "EIO" } as const;

async function world(...rules: NewFaultRule[]) {
  const memory = new MemoryDisk();
  await memory.mkdir("/data/a");
  await memory.mkdir("/data/b");
  const clock = new ManualClock();
  const disk = new FaultyDisk({ disk: memory, clock }, rules);
  const create = (path: string): Promise<DiskFile> => disk.open(path, { create: true });
  return { memory, clock, disk, create };
}

/** Returns "ok", or the error code if the call fails. */
async function outcome(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "ok";
  } catch (error) {
    return (error as { code: string }).code;
  }
}

describe("rules", () => {
  test("match only the given operation, path and count", async () => {
    const rule = { operations: ["datasync"], path: "/data/a/**", after: 1, times: 2, fault: EIO };
    const { create } = await world(rule as NewFaultRule);
    const a = await create("/data/a/x");
    const b = await create("/data/b/x");
    const outcomes: string[] = [];
    for (let count = 0; count < 4; count += 1) outcomes.push(await outcome(a.datasync()));
    expect(outcomes).toEqual(["ok", "EIO", "EIO", "ok"]);
    expect(await outcome(b.datasync())).toBe("ok");
    await a.writev([Buffer.from("x")], 0);
  });

  test("apply to open files as soon as they are set, and stop when removed", async () => {
    const { disk, create } = await world();
    const file = await create("/data/a/x");
    disk.setRules([{ times: Infinity, fault: { kind: "error", code: "ENOSPC" } }]);
    expect(await outcome(file.writev([Buffer.from("x")], 0))).toBe("ENOSPC");
    expect(await outcome(disk.rename("/data/a/x", "/data/a/y"))).toBe("ENOSPC");
    disk.setRules([]);
    expect(await outcome(file.writev([Buffer.from("x")], 0))).toBe("ok");
  });

  test.each([
    ["/data/a/**", ["/data/a", "/data/a/t-0/x.log"], ["/data/ab", "/data/b/x", "/x/data/a/y"]],
    ["*.log", ["/data/a/1.log"], ["/data/a/1.logs"]],
    [".log", ["/data/a/1.log", "x.log"], ["/data/a/1.index"]],
    ["/data/?/t-*/0.log", ["/data/a/t-12/0.log"], ["/data/a/t-1/2/0.log", "/data/ab/t-1/0.log"]],
    ["/data/a", ["/data/a"], ["/data/a/x"]],
    ["t-0/**", ["/data/a/t-0", "/data/a/t-0/x"], ["/data/a/t-1/x"]],
  ])("match the path pattern %s", async (path, hits, misses) => {
    const { disk } = await world({ path, operations: ["statfs"], times: Infinity, fault: EIO });
    for (const hit of hits)
      expect(`${hit}: ${await outcome(disk.statfs(hit))}`).toBe(`${hit}: EIO`);
    for (const miss of misses)
      expect(`${miss}: ${await outcome(disk.statfs(miss))}`).toBe(`${miss}: ok`);
  });

  test("match a rename by its source or destination", async () => {
    const { disk, create } = await world({ path: "/data/b/y", fault: EIO });
    await create("/data/a/x");
    expect(await outcome(disk.rename("/data/a/x", "/data/b/y"))).toBe("EIO");
  });

  test("report each fault together with the affected call", async () => {
    const { disk } = await world({ name: "bad", operations: ["list"], fault: EIO });
    const reported: string[] = [];
    disk.setFaultListener((rule, call) =>
      reported.push(`${rule.name}: ${call.operation} ${call.path}`),
    );
    await outcome(disk.list("/data"));
    await outcome(disk.list("/data"));
    expect(reported).toEqual(["bad: list /data"]);
  });
});

describe("faults", () => {
  test("an injected error leaves the disk unchanged", async () => {
    const { disk, memory, create } = await world();
    await create("/data/a/x");
    disk.setRules([{ operations: ["remove"], fault: EIO }]);
    expect(await outcome(disk.remove("/data/a/x"))).toBe("EIO");
    expect(memory.files().has("/data/a/x")).toBe(true);
  });

  test("a short write stores its first bytes and then fails", async () => {
    const fault = { kind: "shortWrite", bytes: 5, code: "ENOSPC" } as const;
    const { memory, create } = await world({ fault });
    const file = await create("/data/a/x");
    const buffers = [Buffer.from("abc"), Buffer.from("defgh")];
    expect(await outcome(file.writev(buffers, 0))).toBe("ENOSPC");
    expect(String(memory.files().get("/data/a/x"))).toBe("abcde");
    await file.writev(buffers, 0);
    expect(String(memory.files().get("/data/a/x"))).toBe("abcdefgh");
  });

  test("a bit flip persists after a write, but affects only the returned data after a read", async () => {
    const { disk, memory, create } = await world();
    const file = await create("/data/a/x");
    const buffer = Buffer.from("abcd");
    disk.setRules([{ operations: ["writev"], fault: { kind: "flipBit", position: 2, bit: 1 } }]);
    await file.writev([buffer], 0);
    expect(String(buffer)).toBe("abcd");
    expect(String(memory.files().get("/data/a/x"))).toBe("abad");
    disk.setRules([{ operations: ["read"], fault: { kind: "flipBit", position: null, bit: 0 } }]);
    const target = Buffer.alloc(4);
    await file.read(target, 0);
    expect(String(target)).toBe("ab`d");
    await file.read(target, 0);
    expect(String(target)).toBe("abad");
  });

  test("a bit flip waits for a call that covers its position", async () => {
    const fault = { kind: "flipBit", position: 6, bit: 0 } as const;
    const { memory, create } = await world({ operations: ["writev"], fault });
    const file = await create("/data/a/x");
    for (const position of [0, 4, 8]) await file.writev([Buffer.alloc(4)], position);
    expect([...(memory.files().get("/data/a/x") ?? [])].indexOf(1)).toBe(6);
  });

  test("a delayed write or fsync completes only after the delay", async () => {
    const { clock, disk, memory, create } = await world();
    const file = await create("/data/a/x");
    disk.setRules([{ times: Infinity, fault: { kind: "delay", ms: 50 } }]);
    const write = file.writev([Buffer.from("x")], 0);
    await settle();
    expect(memory.files().get("/data/a/x")?.length).toBe(0);
    await clock.advance(50);
    await write;
    expect(memory.files().get("/data/a/x")?.length).toBe(1);
    let isSynced = false;
    void file.datasync().then(() => (isSynced = true));
    await clock.advance(49);
    expect(isSynced).toBe(false);
    await clock.advance(1);
    expect(isSynced).toBe(true);
  });

  test("a call can be both delayed and failed", async () => {
    const { clock, disk } = await world({ fault: { kind: "delay", ms: 5 } }, { fault: EIO });
    const call = outcome(disk.syncDir("/data"));
    await clock.advance(5);
    expect(await call).toBe("EIO");
  });
});

describe("call sites", () => {
  test("identify the file and function that called the disk", async () => {
    const { disk } = await world();
    const calls: DiskCall[] = [];
    disk.setRecorder((call) => calls.push(call));
    await replaceFile(disk, "/data/a/x", Buffer.from("x"));
    expect(calls.map((call) => `${call.callSite} ${call.operation}`)).toEqual([
      "atomic-file.ts replaceFile create",
      "atomic-file.ts replaceFile writev",
      "atomic-file.ts replaceFile datasync",
      "atomic-file.ts replaceFile close",
      "atomic-file.ts replaceFile rename",
    ]);
    disk.setRules([{ callSite: "atomic-file.ts replaceFile", operations: ["rename"], fault: EIO }]);
    expect(await outcome(disk.rename("/data/a/x", "/data/a/y"))).toBe("ok");
    await disk.rename("/data/a/y", "/data/a/x");
    expect(await outcome(replaceFile(disk, "/data/a/x", Buffer.from("x")))).toBe("EIO");
  });

  test.each([
    [
      "    at Segment.#writeSnapshot (file:///h/dist/storage/segment.js:3:4)",
      "segment.ts #writeSnapshot",
    ],
    ["    at async Segment.datasync (/h/src/storage/segment.ts:3:4)", "segment.ts datasync"],
    ["    at #w (/h/src/storage/segment.ts?v=1:3:4)", "segment.ts #w"],
    ["    at /h/src/raft/driver.ts:3:4", "driver.ts (anonymous)"],
    ["    at Object.read [as x] (/h/src/raft/driver.ts:3:4)", "driver.ts read"],
    [
      "    at FaultyDisk.open (/h/src/storage/faulty-disk.ts:3:4)\n    at f (/h/src/raft/a.ts:1:2)",
      "a.ts f",
    ],
    ["    at f (/h/test/storage/a.test.ts:1:2)", "unknown"],
    ["    at f (node:internal/fs:1:2)", "unknown"],
  ])("are parsed from %s", (stack, name) => {
    expect(callSite(`Error\n${stack}`)).toBe(name);
  });
});

describe("parseFaultRules", () => {
  test("parses the fault, the conditions and the count of each rule", () => {
    const rules = parseFaultRules(
      JSON.stringify([
        { operation: "datasync", path: "/data/a/**", fault: { kind: "error", code: "EIO" } },
        { operation: ["writev", "create"], sticky: true, fault: { kind: "error", code: "ENOSPC" } },
        { name: "slow", after: 3, times: 9, callSite: "a.ts b", fault: { kind: "delay", ms: 100 } },
        { at: "device", fault: { kind: "shortWrite", bytes: 7 } },
        { operation: "read", fault: { kind: "flipBit", position: 61, bit: 3 } },
      ]),
    );
    expect(rules.map(describeRule)).toEqual([
      "EIO once: datasync on /data/a/**",
      "ENOSPC always: writev, create on **",
      "100 ms delay 9x after 3 calls: any call on ** from a.ts b",
      "ENOSPC after 7 bytes once: any call on **",
      "bit flip once: read on **",
    ]);
    expect(rules[2]).toEqual(
      faultRule({
        name: "slow",
        after: 3,
        times: 9,
        callSite: "a.ts b",
        fault: { kind: "delay", ms: 100 },
      }),
    );
  });

  test.each([
    ["x", /^not valid JSON/],
    ["{}", /^expected a list of rules, such as \[/],
    ["[1]", /^rule 1: fault: kind is missing|^rule 1 must be an object/],
    ['[{"fault":{"kind":"error"}},{}]', /^rule 2: fault must be an object/],
    ['[{"fault":{"kind":"boom"}}]', /^rule 1: fault: kind is "boom", must be "error", "delay"/],
    [
      '[{"fault":{"kind":"error","code":"eio"}}]',
      /code is "eio", must be an errno name such as EIO/,
    ],
    [
      '[{"fault":{"kind":"delay"}}]',
      /^rule 1: fault: ms is missing, must be an integer of at least 0/,
    ],
    ['[{"faults":{"kind":"error"}}]', /unknown property "faults"/],
    [
      '[{"fault":{"kind":"error"},"opration":"x"}]',
      /unknown property "opration"; valid properties are name, at/,
    ],
    [
      '[{"fault":{"kind":"error"},"operation":"write"}]',
      /operation is "write", must be one or a list/,
    ],
    ['[{"fault":{"kind":"error"},"sticky":true,"times":2}]', /mutually exclusive/],
    ['[{"fault":{"kind":"error"},"after":-1}]', /after is -1, must be an integer/],
    ['[{"fault":{"kind":"error"},"times":0}]', /times is 0, must be an integer of at least 1/],
    ['[{"fault":{"kind":"delay","ms":3e9}}]', /ms is 3000000000, must be at most 2147483647/],
    [
      '[{"fault":{"kind":"error","cod":"EIO"}}]',
      /fault: unknown option "cod"; did you mean "code"/,
    ],
    ['[{"fault":{"kind":"error"},"at":"moon"}]', /at is "moon", must be "call" or "device"/],
    [
      '[{"fault":{"kind":"shortWrite"},"operation":"read"}]',
      /is "read", must be writev for shortWrite/,
    ],
    [
      '[{"fault":{"kind":"flipBit"},"operation":["open","datasync"]}]',
      /must be read or writev for flipBit/,
    ],
    ['[{"fault":{"kind":"flipBit","bit":8}}]', /bit is 8, must be an integer from 0 to 7/],
  ])("rejects %s, naming the field and the allowed values", (text, message) => {
    expect(() => parseFaultRules(text)).toThrow(FaultRuleError);
    expect(() => parseFaultRules(text)).toThrow(message);
  });
});
