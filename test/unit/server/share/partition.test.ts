import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { ACKNOWLEDGE_TYPES } from "../../../../src/protocol/messages/79-share-acknowledge.ts";
import { DELIVERY_STATES, type StateBatch } from "../../../../src/server/share/contract.ts";
import { type AcknowledgeType } from "../../../../src/server/share/partition/acknowledgement.ts";
import type {
  AcquisitionLimits,
  LogBatch,
} from "../../../../src/server/share/partition/acquisition.ts";
import {
  type Change,
  type DeliveryRules,
  SharePartitionCore,
} from "../../../../src/server/share/partition/core.ts";
import type { Offsets } from "../../../../src/server/share/partition/ranges.ts";
import { fc } from "../../../support/fast-check.ts";

type Overrides = Partial<AcquisitionLimits>;
type Acknowledging = [
  type: AcknowledgeType,
  firstOffset: number,
  lastOffset: number,
  memberId?: string,
];

interface Step {
  kind: string;
  member: string;
  n: number;
  size: number;
  flag: boolean;
  type: AcknowledgeType;
}

const LOCK_MS = 100;
const LIMITS = {
  maxRecords: 500,
  isRecordLimit: false,
  batchSize: 500,
  maxRecordLocks: 2000,
  deliveryCountLimit: 5,
};

/** Builds a log of consecutive batches with the given numbers of records. */
function logOf(...sizes: number[]) {
  let next = 0;
  return sizes.map((size) => ({
    firstOffset: next,
    lastOffset: (next += size) - 1,
    isHidden: false,
  }));
}

/** Drives a core as a share partition does. */
class Group {
  nowMs = 0;
  core: SharePartitionCore;
  log: LogBatch[];
  limits: AcquisitionLimits;
  rules: DeliveryRules;

  constructor(
    log: LogBatch[],
    {
      stored = [],
      hasDeadLetterTopic = false,
      ...limits
    }: Overrides & { stored?: StateBatch[]; hasDeadLetterTopic?: boolean } = {},
  ) {
    this.core = new SharePartitionCore(0, stored);
    this.log = log;
    this.limits = { ...LIMITS, ...limits };
    const { deliveryCountLimit } = this.limits;
    this.rules = { deliveryCountLimit, hasDeadLetterTopic, allowsRenew: true };
  }

  acquire(memberId = "a", overrides: Overrides = {}) {
    const limits = { ...this.limits, ...overrides };
    for (;;) {
      const wanted = this.core.offsetsToRead(limits);
      if (wanted === null) return [];
      const rest = this.log.filter(({ lastOffset }) => lastOffset >= wanted.firstOffset);
      if (rest.length === 0) return [];
      const end = rest.findIndex(({ lastOffset }) => lastOffset >= wanted.lastOffset);
      const read = { offset: wanted.firstOffset, batches: end < 0 ? rest : rest.slice(0, end + 1) };
      const acquired = this.core.acquire(read, limits, this.lock(memberId));
      if (acquired.length > 0) return acquired;
    }
  }

  /** Returns the acquired ranges as "first-last#deliveryCount". */
  fetch(memberId = "a", overrides = {}) {
    return this.acquire(memberId, overrides)
      .map((each) => `${each.firstOffset}-${each.lastOffset}#${each.deliveryCount}`)
      .join(" ");
  }

  begin(...[type, firstOffset, lastOffset, memberId = "a"]: Acknowledging) {
    const acknowledgements = [{ type, firstOffset, lastOffset }];
    return this.core.acknowledge(acknowledgements, this.lock(memberId), this.rules);
  }

  acknowledge(...args: Acknowledging) {
    return this.core.onWritten(this.begin(...args), true);
  }

  releaseAll(memberId = "a") {
    return this.core.onWritten(this.core.releaseAll(memberId, this.rules), true);
  }

  lock(memberId: string) {
    return { memberId, expiresMs: this.nowMs + LOCK_MS };
  }
}

function errorOf(action: () => unknown) {
  try {
    action();
    return null;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return error.errorName;
  }
}

describe("acquisition", () => {
  test("rounds max records up to a whole batch, unless the mode is record_limit", () => {
    expect(new Group(logOf(4, 4, 4)).fetch("a", { maxRecords: 5 })).toBe("0-7#1");
    const group = new Group(logOf(4, 4, 4), { maxRecords: 5, isRecordLimit: true });
    expect([group.fetch(), group.fetch(), group.fetch()]).toEqual([
      "0-4#1",
      "5-7#1 8-9#1",
      "10-11#1",
    ]);
  });

  test("starts another range at the first batch of the log after the batch size", () => {
    expect(new Group(logOf(2, 2, 2, 2, 2), { batchSize: 3 }).fetch()).toBe("0-3#1 4-7#1 8-9#1");
  });

  test("at the limit on locks, delivers only released records until the start offset moves", () => {
    const group = new Group(logOf(5, 5, 5), { maxRecordLocks: 10 });
    expect(group.fetch()).toBe("0-9#1");
    group.acknowledge("accept", 1, 8);
    expect(group.fetch("b")).toBe("");
    group.acknowledge("release", 9, 9);
    expect(group.fetch("b")).toBe("9-9#2");
    group.acknowledge("accept", 0, 0);
    expect(group.fetch("b")).toBe("10-14#1");
  });

  test("halves a batch that keeps coming back, and delivers its last attempt record by record", () => {
    const group = new Group(logOf(8));
    const deliveries = Array.from({ length: 8 }, () => {
      const delivery = group.fetch();
      group.releaseAll();
      return delivery;
    });
    expect(deliveries.join(" ")).toBe("0-7#1 0-7#2 0-7#3 0-3#4 0-0#5 1-1#5 2-2#5 3-3#5");
    expect(group.fetch()).toBe("4-7#4");
  });

  test("passes over aborted batches, and over offsets that compaction has removed", () => {
    const [, first, aborted, last] = logOf(10, 2, 2, 2);
    const group = new Group([first, { ...aborted, isHidden: true }, last]);
    expect(group.fetch()).toBe("10-11#1 14-15#1");
    group.acknowledge("accept", 10, 11);
    expect(group.core.startOffset).toBe(14);
  });

  test("after a failover, delivers what has no stored state, with the stored counts of the rest", () => {
    const stored = [
      { firstOffset: 2, lastOffset: 3, deliveryState: 2, deliveryCount: 1 },
      { firstOffset: 6, lastOffset: 6, deliveryState: 0, deliveryCount: 2 },
    ];
    expect(new Group(logOf(10), { stored }).fetch()).toBe("0-1#1 4-5#1 6-6#3 7-9#1");
  });
});

describe("acknowledgement", () => {
  test.each<[string, Acknowledging, string]>([
    ["another member's record", ["accept", 0, 0, "b"], "INVALID_RECORD_STATE"],
    ["an accepted record", ["accept", 1, 2], "INVALID_RECORD_STATE"],
    ["records past those acquired", ["accept", 3, 9], "INVALID_REQUEST"],
  ])("of %s fails, and changes nothing", (_name, args, error) => {
    const group = new Group(logOf(5));
    group.fetch();
    group.acknowledge("accept", 2, 2);
    expect(errorOf(() => group.begin(...args))).toBe(error);
    group.releaseAll();
    expect(group.fetch()).toBe("0-1#2 3-4#2");
  });

  test("whose write fails leaves the records with their member until the lock expires", () => {
    const group = new Group(logOf(2));
    group.fetch();
    const change = group.begin("accept", 0, 1);
    expect(group.core.expire(LOCK_MS, group.rules).outcomes).toEqual([]);
    group.core.onWritten(change, false);
    expect(group.fetch("b")).toBe("");
    group.core.expire(LOCK_MS, group.rules);
    expect(group.fetch("b")).toBe("0-1#2");
  });

  test("of type renew extends only the locks of its records", () => {
    const group = new Group(logOf(3));
    group.fetch();
    group.nowMs = 50;
    group.acknowledge("renew", 1, 1);
    group.core.expire(LOCK_MS, group.rules);
    expect([group.core.nextExpiryMs, group.fetch("b")]).toEqual([150, "0-0#2 2-2#2"]);
  });

  test("of type reject holds the start offset until the dead letter is written", () => {
    const group = new Group(logOf(2), { hasDeadLetterTopic: true });
    group.fetch();
    const letters = group.acknowledge("reject", 0, 1);
    expect(letters).toEqual([
      { firstOffset: 0, lastOffset: 1, deliveryCount: 1, cause: "rejected" },
    ]);
    expect(group.core.startOffset).toBe(0);
    group.core.onWritten(group.core.archive(letters[0]), true);
    expect(group.core.startOffset).toBe(2);
  });
});

const offsetsOf = ({ firstOffset, lastOffset }: Offsets) =>
  Array.from({ length: lastOffset - firstOffset + 1 }, (_, index) => firstOffset + index);

/** Plays steps on a core, and checks them against a model that has one entry for each offset. */
class Checked extends Group {
  holders = new Map<number, string>();
  counts = new Map<number, number>();
  /** The offsets whose delivery may have ended. */
  finished = new Set<number>();
  writes: Change[] = [];

  checkedFetch(memberId: string, overrides: Overrides) {
    const acquired = this.acquire(memberId, overrides);
    const count = acquired.flatMap(offsetsOf).length;
    if (overrides.isRecordLimit === true) expect(count).toBeLessThanOrEqual(overrides.maxRecords);
    for (const range of acquired) {
      expect(range.deliveryCount).toBeLessThanOrEqual(this.limits.deliveryCountLimit);
      for (const offset of offsetsOf(range)) {
        expect(this.holders.has(offset) || this.finished.has(offset)).toBe(false);
        expect(this.batchOf(offset)?.isHidden).not.toBe(true);
        expect(range.deliveryCount).toBe((this.counts.get(offset) ?? 0) + 1);
        this.counts.set(offset, range.deliveryCount);
        this.holders.set(offset, memberId);
      }
    }
    return acquired;
  }

  step({ kind, member, n, size, flag, type }: Step) {
    if (kind === "fetch") {
      this.checkedFetch(member, { maxRecords: size, isRecordLimit: flag, batchSize: n % 7 });
    } else if (kind === "acknowledge") this.#acknowledge(member, n, size, type);
    else if (kind === "close") this.writes.push(this.core.releaseAll(member, this.rules));
    else if (kind === "written") this.finishWrite(n % this.writes.length, flag);
    else {
      this.nowMs += n;
      const change = this.core.expire(this.nowMs, this.rules);
      this.#applied(change);
      this.core.onWritten(change, flag);
    }
    const passed = this.log.filter(({ isHidden }) => !isHidden).flatMap(offsetsOf);
    const skipped = passed.filter(
      (each) => each < this.core.startOffset && !this.finished.has(each),
    );
    expect(skipped).toEqual([]);
  }

  finishWrite(index: number, isStored: boolean) {
    const [change] = this.writes.splice(index, 1);
    if (change === undefined) return;
    this.core.onWritten(change, isStored);
    if (isStored) this.#applied(change);
  }

  batchOf(offset: number) {
    return this.log.find((each) => each.firstOffset <= offset && offset <= each.lastOffset);
  }

  #acknowledge(member: string, n: number, size: number, type: AcknowledgeType) {
    const first = [...this.holders.keys()][n % this.holders.size] ?? n;
    const range = { firstOffset: first, lastOffset: first + (size % 3) };
    const writing = new Set(this.writes.flatMap(({ state }) => state.batches.flatMap(offsetsOf)));
    const isValid = offsetsOf(range).every(
      (each) =>
        each < this.core.startOffset || (this.holders.get(each) === member && !writing.has(each)),
    );
    const error = errorOf(() =>
      this.writes.push(this.begin(type, first, range.lastOffset, member)),
    );
    expect(error === null).toBe(isValid);
  }

  #applied({ state }: Change) {
    for (const batch of state.batches) {
      for (const offset of offsetsOf(batch)) {
        this.holders.delete(offset);
        if (batch.deliveryState !== DELIVERY_STATES.available) this.finished.add(offset);
      }
    }
  }
}

test("any order of events gives each record one holder, passes none over, and lets the group drain", async () => {
  const batches = fc.array(
    fc.record({ size: fc.integer({ min: 1, max: 9 }), fate: fc.integer({ min: 0, max: 5 }) }),
    { minLength: 1, maxLength: 12, size: "max" },
  );
  const step = fc.record({
    kind: fc.constantFrom("fetch", "fetch", "acknowledge", "written", "written", "close", "time"),
    member: fc.constantFrom("a", "b"),
    n: fc.nat(80),
    size: fc.integer({ min: 1, max: 12 }),
    flag: fc.boolean(),
    type: fc.constantFrom(...ACKNOWLEDGE_TYPES),
  });
  const limits = fc.record({
    maxRecordLocks: fc.integer({ min: 1, max: 40 }),
    deliveryCountLimit: fc.integer({ min: 2, max: 6 }),
  });
  const steps = fc.array(step, { maxLength: 80, size: "max" });
  await fc.assert(
    fc.property(batches, limits, steps, (shapes, options, all) => {
      // Some batches are aborted, and some are removed by compaction. The last one always exists.
      const log = logOf(...shapes.map(({ size }) => size), 1)
        .map((batch, index) => ({ ...batch, isHidden: shapes[index]?.fate === 0 }))
        .filter((_, index) => shapes[index]?.fate !== 1);
      const group = new Checked(log, options);
      for (const each of all) group.step(each);
      while (group.writes.length > 0) group.finishWrite(0, true);
      group.step({ kind: "time", n: LOCK_MS, flag: true });
      for (let acquired = group.checkedFetch("a", {}); acquired.length > 0;) {
        for (const each of acquired) group.acknowledge("accept", each.firstOffset, each.lastOffset);
        acquired = group.checkedFetch("a", {});
      }
      const visible = log.filter(({ isHidden }) => !isHidden).flatMap(offsetsOf);
      expect(visible.filter((offset) => !group.counts.has(offset))).toEqual([]);
      expect(group.core.startOffset).toBe(log.at(-1)!.lastOffset + 1);
    }),
  );
});
