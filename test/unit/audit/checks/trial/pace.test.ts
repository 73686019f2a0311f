import { describe, expect, test } from "vitest";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

/** A member of the group `billing` that has got through its baseline. */
class Member extends PipelineRun {
  readonly script = new Script();

  constructor({ software = "apache-kafka-java", pollIntervalMs = 300_000, clientId = "app" } = {}) {
    super();
    this.script.connect(clientId, software);
    this.send("JoinGroup", { group: "billing", pollIntervalMs, clientId });
    this.send("Fetch", { clientId });
    this.write(this.feed(0));
    this.endBaseline();
  }

  feedMany(count: number): number[] {
    return this.feed(...Array.from({ length: count }, () => 0));
  }

  /** Piles up inputs, and works through them. */
  drain(perSecond: number, count = 1_000): void {
    const pile = this.feedMany(count);
    while (pile.length > 0) {
      this.tick();
      this.write(pile.splice(0, perSecond));
    }
  }

  beginFault(durationMs: number): void {
    this.script.nowMs = this.nowMs;
    this.script.fault("degrade", [1], { durationMs });
  }

  /** Gets and processes an input each second. */
  work(seconds: number, { commitSeconds = Infinity, lagGrowth = 1 } = {}): void {
    const lag = this.lags.get("billing") ?? { pending: 1, committed: 0 };
    this.lags.set("billing", lag);
    for (let second = 1; second <= seconds; second += 1) {
      lag.pending += lagGrowth;
      if (second % commitSeconds === 0) Object.assign(lag, { pending: 0, committed: second });
      this.tick();
      this.write(this.feed(0));
    }
  }

  async warning(code: string): Promise<string | undefined> {
    const { warnings } = await this.audit({}, this.script);
    return warnings.find((each) => each.code === code)?.message;
  }
}

describe("slow-poll", () => {
  test("is reported if 500 inputs of a backlog take longer than the poll interval", async () => {
    const run = new Member({ pollIntervalMs: 20_000 });
    run.drain(20);
    expect(await run.warning("slow-poll")).toMatch(/would take 25\.0 s.*"billing".* 20\.0 s/);
  });

  test("is reported for an application that is too slow to be given a full poll", async () => {
    const run = new Member({ pollIntervalMs: 300_000 });
    run.drain(1, 90);
    expect(await run.warning("slow-poll")).toMatch(/would take 500\.0 s/);
  });

  test.for([
    ["they take less", { pollIntervalMs: 30_000 }],
    ["the rebalance timeout is no poll interval", { pollIntervalMs: 20_000, software: "sarama" }],
  ] as const)("is not reported if %s", async ([, options]) => {
    const run = new Member(options);
    run.drain(20);
    expect(await run.warning("slow-poll")).toBeUndefined();
  });

  test("is not reported for the speed under a fault", async () => {
    const run = new Member({ pollIntervalMs: 20_000 });
    run.beginFault(60_000);
    run.drain(20);
    expect(await run.warning("slow-poll")).toBeUndefined();
  });

  test("is not reported for the speed of the feed, also if output is written in large batches", async () => {
    const run = new Member({ pollIntervalMs: 20_000 });
    run.work(20);
    for (let flush = 0; flush < 3; flush += 1) {
      const batch = run.feedMany(600);
      run.tick(40);
      run.write(batch);
    }
    expect(await run.warning("slow-poll")).toBeUndefined();
  });
});

describe("commits-stalled", () => {
  test("is reported if a group works for 50 s without a commit", async () => {
    const run = new Member();
    run.work(50);
    expect(await run.warning("commits-stalled")).toContain('Group "billing" committed nothing');
  });

  test.for<[string, (run: Member) => void]>([
    ["commits every 30 s", (run) => run.work(100, { commitSeconds: 30 })],
    ["has no input", (run) => run.work(50, { lagGrowth: 0 })],
    [
      "is under a fault",
      (run) => {
        run.beginFault(35_000);
        run.work(70);
      },
    ],
    [
      "is restarted before its interval has passed",
      (run) => {
        run.work(25);
        run.restart();
        run.work(25);
      },
    ],
  ])("is not reported if the group %s", async ([, play]) => {
    const run = new Member();
    play(run);
    expect(await run.warning("commits-stalled")).toBeUndefined();
  });

  test.for<[string, number, number, string | undefined]>([
    ["stop for good", 1, 20, "stopped committing orders-0 until the end"],
    ["go on", 1, 0, undefined],
    ["are not due yet", 30, 20, undefined],
  ])(
    "names a partition only if its commits stop: they %s",
    async ([, intervalSeconds, stoppedSeconds, expected]) => {
      const run = new Member();
      const offsets = [1, 0].map((offset, partition) => ({ topic: "orders", partition, offset }));
      for (let second = 1; second <= 85; second += 1) {
        run.tick();
        run.write(run.feed(0, 1));
        if (second % intervalSeconds === 0) {
          run.send("OffsetCommit", { group: "billing" });
          offsets[1]!.offset = second;
          if (second <= 85 - stoppedSeconds) offsets[0]!.offset = second + 1;
        }
        const lag = { group: "billing", startMs: run.nowMs, pending: 0, committed: second };
        run.append({ kind: "group-lag", ...lag, offsets: structuredClone(offsets) });
      }
      expect(await run.warning("commits-stalled")).toEqual(
        expected && expect.stringContaining(expected),
      );
    },
  );

  test("is not reported for Kafka Connect, which commits once a minute", async () => {
    const run = new Member({ clientId: "connector-consumer-sink-0" });
    run.work(120, { commitSeconds: 60 });
    expect(await run.warning("commits-stalled")).toBeUndefined();
  });
});
