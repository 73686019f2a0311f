import { describe, expect, test } from "vitest";
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import type { IrregularVariant } from "../../../../../src/timeline/variants.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";
import type { RunChanges } from "../support/scripted-run.ts";

/** A run that has had a fault and a recovery, and whose scenario has then sent an irregular input to partition 0. */
class IrregularRun extends PipelineRun {
  /** An input that the earlier fault has hit. It has not arrived. */
  readonly earlier: number;
  readonly before: number;
  readonly irregular: number;
  readonly after: number;

  constructor(variant: IrregularVariant = "truncated", sinks?: string[], changes: RunChanges = {}) {
    super(sinks, {}, changes);
    const write = (inputs: number[]) => sinks?.length === 0 || this.write(inputs);
    write(this.feed(0, 1));
    this.endBaseline();
    this.earlier = this.feed(1)[0]!;
    this.wait("recovery", () => write(this.feed(0, 1)));
    this.append({ kind: "step-begin", names: ["invalid-input"] });
    this.before = this.feed(0)[0]!;
    this.irregular = this.feedVariant(variant, 0);
    this.after = this.feed(0)[0]!;
  }

  /** Measures a group that has committed up to these inputs, each in its partition. */
  commitUpTo(inputs: readonly number[], group = "billing"): void {
    const { partitions, offsets } = this.deliveries;
    this.append({
      kind: "group-lag",
      group,
      startMs: this.nowMs,
      pending: 1,
      committed: 0,
      offsets: inputs.map((input) => ({
        topic: "orders",
        partition: partitions[input]!,
        offset: offsets[input]! + 1,
      })),
    });
  }

  /** Waits as the scenario does, with an input for each partition every second. From `passesAt` on, all of it arrives. */
  waitForInput(onSecond: (second: number) => void = () => undefined, passesAt = Infinity) {
    return this.wait("input", (second) => {
      onSecond(second);
      const inputs = this.feed(0, 1);
      if (second >= passesAt) this.write(inputs);
    });
  }

  crashLoop(text = "JSONDecodeError: Expecting value"): void {
    this.waitForInput(() => {
      const output = { process: "application", stream: "stderr" } as const;
      this.append({ kind: "output", ...output, text });
      this.crash();
    });
  }

  crash(): void {
    this.append({ kind: "process-exit", process: "application", ownCode: 1 });
    this.append({ kind: "process-start", process: "application" });
  }

  skip(input: number): void {
    this.append({ kind: "group-moved", input, groups: ["billing"] });
  }

  giveUp(input = this.irregular): void {
    this.append({ kind: "given-up", input });
  }
}

/** Sends a heartbeat of the consumer protocol (KIP-848). */
function heartbeat(run: IrregularRun, options: Parameters<IrregularRun["send"]>[1]): void {
  run.send("ConsumerGroupHeartbeat", { group: "billing", ...options });
}

describe("blocked", () => {
  test.for<[string, (run: IrregularRun) => void]>([
    ["exits", (run) => run.crash()],
    ["left-group", (run) => run.send("LeaveGroup", { group: "billing" })],
    ["left-group", (run) => heartbeat(run, { isLeaving: true })],
    ["left-group", (run) => heartbeat(run, { errors: ["FENCED_MEMBER_EPOCH"] })],
    [
      "no-progress",
      (run) => {
        heartbeat(run, { isLeaving: true });
        heartbeat(run, {});
      },
    ],
  ])("has the sign %s, but only after the recovery timeout", ([sign, act]) => {
    const stuck = new IrregularRun();
    const going = new IrregularRun();
    expect(stuck.waitForInput(() => act(stuck))).toMatchObject({
      block: { input: stuck.irregular, sign },
    });
    expect(going.waitForInput(() => act(going), 6).state).toBe("recovered");
  });

  test("a later stage that keeps exiting is blocked, although the first has got past the record", () => {
    const run = new IrregularRun();
    run.write([run.before, run.after]);
    expect(run.waitForInput(() => run.crash()).state).toBe("blocked");
  });

  test("exits between which the partition advances are no crash loop", () => {
    const run = new IrregularRun();
    const crashAndAdvance = (second: number) => {
      if (second <= 5) run.crash();
      if (second === 3) run.write([run.before]);
    };
    expect(run.waitForInput(crashAndAdvance, 7).state).toBe("recovered");
  });

  test("the exits that the run has requested are no crash loop", () => {
    const run = new IrregularRun();
    expect(run.waitForInput(() => run.restart(), 5).state).toBe("recovered");
  });

  test("a consumer that is replaced for each attempt, and then skips the record, is not blocked", () => {
    const run = new IrregularRun("empty", undefined, { recoveryTimeoutMs: 30_000 });
    run.commitUpTo([0]);
    const attempt = (second: number) => {
      for (const api of second % 4 === 0 ? ["JoinGroup", "Fetch", "LeaveGroup"] : [])
        run.send(api, { group: "billing" });
    };
    expect(run.waitForInput(attempt, 21).state).toBe("recovered");
  });

  test.for([
    ["HTTP 401: no session", 401, "unknown"],
    ["HTTP 500: got HTTP 401", 500, "blocked"],
  ] as const)(
    "after a restart, the answer %s (%i) to all input is %s",
    ([error, httpStatus, state]) => {
      const run = new IrregularRun();
      run.crash();
      run.write([run.earlier, run.before]);
      run.append({ kind: "input-error", error, httpStatus });
      expect(run.wait("input", () => undefined).state).toBe(state);
    },
  );

  test("no progress is a block only after the recovery timeout", () => {
    expect(new IrregularRun().waitForInput()).toMatchObject({ block: { sign: "no-progress" } });
    expect(new IrregularRun().waitForInput(undefined, 5).state).toBe("recovered");
  });

  test("a stall after the application has got past the record is still a stall", () => {
    const run = new IrregularRun();
    run.waitForInput(undefined, 1);
    expect(run.wait("recovery", () => run.feed(0, 1)).state).toBe("stalled");
  });

  test.for([
    ["has not committed its input is blocked", 1, "blocked"],
    ["has committed its input has lost what is missing", 0, "overdue"],
  ] as const)("a later stage that %s", ([, pending, state]) => {
    const run = new IrregularRun();
    run.waitForInput(undefined, 1);
    const offsets = [{ topic: "parsed", partition: 0, offset: 1 }];
    const lag = { kind: "group-lag", group: "second", pending, committed: 1, offsets } as const;
    expect(run.wait("end", () => run.append({ ...lag, startMs: run.nowMs })).state).toBe(state);
  });

  test("without a sink, a commit shows that the application has got past the record", () => {
    const stuck = new IrregularRun("empty", []);
    const going = new IrregularRun("empty", []);
    for (const run of [stuck, going]) run.commitUpTo([run.before]);
    expect(stuck.wait("input").state).toBe("blocked");
    expect(going.wait("input", () => going.commitUpTo([going.after])).state).toBe("recovered");
  });

  test("the run's own commit does not show that", () => {
    const stuck = new IrregularRun("empty", []);
    const going = new IrregularRun("empty", []);
    for (const run of [stuck, going]) {
      run.skip(run.irregular);
      run.commitUpTo([run.irregular]);
    }
    expect(stuck.wait("input").state).toBe("blocked");
    expect(going.wait("input", () => going.commitUpTo([going.after])).state).toBe("recovered");
  });

  test("is a warning that quotes the application, and an error with skips-invalid", async () => {
    const audit = (guarantee: "skips-invalid"[]) => {
      const run = new IrregularRun();
      run.write([run.earlier]);
      run.send("Fetch");
      run.crashLoop();
      run.giveUp();
      run.append({ kind: "application-exit", status: "exited", code: 1, hasStarted: true });
      const script = new Script();
      script.send(run.deliveries.ids, { clientId: FEED_CLIENT_ID });
      script.commit(0);
      return run.audit({ guarantee }, script);
    };
    const report = await audit([]);
    expect(report).toMatchObject({ verdict: "passed", doubts: [] });
    expect(report.findings).toMatchObject([{ kind: "blocked", severity: "warning" }]);
    expect(report.findings[0]?.quotes?.[0]?.text).toContain("JSONDecodeError: Expecting value");
    expect((await audit(["skips-invalid"])).verdict).toBe("failed");
  });

  test.for([
    ["tombstone", true, "error"],
    ["tombstone", false, "warning"],
    ["empty", true, "warning"],
  ] as const)("at %s, where compaction is %s, has the severity %s", async (row) => {
    const [variant, isCompacted, severity] = row;
    const run = new IrregularRun(variant);
    run.write([run.earlier]);
    run.crashLoop();
    run.giveUp();
    const { findings } = await run.audit({}, new Script({ isCompacted }));
    expect(findings).toMatchObject([{ kind: "blocked", severity }]);
  });
});

describe("of two records that were sent together", () => {
  function blockedTwice() {
    const run = new IrregularRun("snappy");
    const second = run.feedVariant("lz4", 1);
    run.write([run.earlier, run.before]);
    run.crashLoop("CodecError: no library for the first");
    run.skip(run.irregular);
    run.crashLoop("CodecError: no library for the second");
    const blocks = async () =>
      (await run.audit()).findings.filter(({ kind }) => kind === "blocked");
    return { run, second, blocks };
  }

  test("each has its own finding, with its own error", async () => {
    const { run, second, blocks } = blockedTwice();
    expect(run.liveness.lastStatus).toMatchObject({ block: { input: second } });
    run.giveUp(second);
    const [first, next] = await blocks();
    expect([first?.partition, next?.partition]).toEqual([0, 1]);
    expect(first?.quotes?.[0]?.text).toContain("for the first");
    expect(next?.quotes?.[0]?.text).toContain("for the second");
  });

  test("only the first is blamed if the application returns to it", async () => {
    const { run, second, blocks } = blockedTwice();
    run.skip(second);
    run.crashLoop();
    run.giveUp();
    expect(await blocks()).toMatchObject([{ partition: 0 }]);
  });
});

describe("input behind a block", () => {
  test("no wait is for pending input after the run has given up, but an earlier loss stays required", () => {
    const run = new IrregularRun();
    run.crashLoop();
    const required = () =>
      [run.earlier, run.before, run.after].map((i) => run.deliveries.isRequired(i));
    expect(required()).toEqual([true, true, true]);
    run.giveUp();
    expect(required()).toEqual([true, false, false]);
    // The group would receive the earlier input again.
    run.commitUpTo([0, 1]);
    expect(required()).toEqual([false, false, false]);
  });

  test("a group is moved only if that skips no other pending input", () => {
    const run = new IrregularRun();
    expect(run.deliveries.irregular.canSkip(run.irregular)).toBe(false);
    run.write([run.before]);
    expect(run.deliveries.irregular.canSkip(run.irregular)).toBe(true);
  });

  test("with a check, the earlier input must be committed too", () => {
    const run = new IrregularRun();
    const source = run.deliveries.source!;
    run.append({ kind: "description", source, sinks: [], hasCheck: true });
    run.write([run.before]);
    expect(run.deliveries.irregular.canSkip(run.irregular)).toBe(false);
    run.commitUpTo([run.before]);
    expect(run.deliveries.irregular.canSkip(run.irregular)).toBe(true);
  });

  test("a neighbour that the application has moved past is missing, and its trace names the record", async () => {
    const run = new IrregularRun();
    run.write([run.earlier, run.before]);
    run.waitForInput(undefined, 1);
    const { findings } = await run.audit();
    expect(findings).toMatchObject([
      {
        kind: "missing",
        severity: "error",
        count: 1,
        causeCode: "dropped-beside-irregular-input",
      },
    ]);
    expect(findings[0]?.trace.steps.map(({ text }) => text)).toContain(
      "The feed sent an input with a truncated value to offset 3 of orders-0.",
    );
  });
});

describe("unusual input", () => {
  test.for([
    ["a valid record that is passed over in silence is a warning", "no-key", "", 1],
    ["so is one that the application complains about", "no-key", "error: no key", 1],
    ["an invalid record is nothing", "empty", "", 0],
  ] as const)("%s", async ([, variant, text, count]) => {
    const run = new IrregularRun(variant);
    run.append({ kind: "output", process: "application", stream: "stdout", text });
    run.write([run.earlier, run.before, run.after]);
    run.waitForInput(undefined, 1);
    const { verdict, findings } = await run.audit();
    expect(verdict).toBe("passed");
    expect(findings.map(({ causeCode }) => causeCode)).toEqual(
      Array(count).fill("unusual-passed-over"),
    );
  });

  test("the outputs of an invalid record are no duplicates", async () => {
    const run = new IrregularRun();
    run.write([run.earlier, run.before, run.irregular, run.irregular, run.after]);
    expect((await run.audit({ guarantee: ["exactly-once"] })).findings).toEqual([]);
  });
});
