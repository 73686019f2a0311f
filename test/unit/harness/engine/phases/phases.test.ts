import { once } from "node:events";
import { expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import type { RunConfig } from "../../../../../src/harness/engine/config.ts";
import { type PhaseDependencies, Phases } from "../../../../../src/harness/engine/phases/phases.ts";
import { Recovery } from "../../../../../src/harness/engine/phases/recovery.ts";
import type { RunFact } from "../../../../../src/harness/timeline/run-events.ts";
import { ScriptedRun } from "../../checks/support/scripted-run.ts";
import { ScriptedState } from "./support.ts";

/** Plays two faults on a pipeline that stops for `pauseMs` at the first. Its recovery timeout is 30 seconds. */
async function play(pauseMs: number) {
  const [state, run] = [new ScriptedState(), new ScriptedRun()];
  const feed = { isPaused: false, isStopped: false };
  const [left, played] = [["first", "second"], [] as string[]];
  let resumeMs = 0;
  state.send("Fetch");
  state.append = (fact: RunFact) => run.append(fact);
  state.onTick = () => {
    run.nowMs = state.nowMs;
    if (!feed.isPaused && !feed.isStopped) run.accept(0);
    run.deliver(() => run.nowMs >= resumeMs);
  };
  const recovery = new Recovery(state, run.liveness);
  const faults = {
    arm: ignore,
    waitForArmedSteps: ignore,
    stop: () => Promise.resolve(),
    async play(signal: AbortSignal): Promise<void> {
      for (let name = left.shift(); name !== undefined; name = left.shift()) {
        if (played.push(name) === 1) resumeMs = state.nowMs + pauseMs;
        run.append({ kind: "step-begin", names: [name] });
        if (!(await recovery.waitAfterFault(false, signal))) return;
      }
    },
  };
  const dependencies = {
    application: {
      exited: new Promise(ignore),
      start: () => null,
      stopRepeating: ignore,
      stopDrivers: ignore,
    },
    tracker: {
      deliveries: { sinks: [] },
      startFeed: ignore,
      pauseFeed: (isPaused: boolean) => (feed.isPaused = isPaused),
      stopFeed: () => (feed.isStopped = true),
    },
    state,
    faults,
    recovery,
    clusterProblems: () => [],
    enter: (phase: "faults") => run.append({ kind: "phase", phase }),
  } as unknown as PhaseDependencies;
  const config = { situation: { isService: true }, startTimeoutMs: 60_000 } as RunConfig;
  await new Phases(dependencies, config).run(new AbortController().signal);
  return { played, ...run.finish() };
}

test("slow-is-not-stalled: the faults go on after a stall that ends during the drain", async () => {
  expect(await play(34_000)).toMatchObject({
    played: ["first", "second"],
    pauses: [{}],
    stalls: [],
    doubts: [],
    hasRecoveryEnded: true,
  });
});

test("recover-each-partition: no fault follows a stall that lasts", async () => {
  expect(await play(Infinity)).toMatchObject({
    played: ["first"],
    stalls: [{ pending: "inputs" }],
    doubts: [],
  });
});

test("an interruption stops the feed, on which a scenario may be waiting", async () => {
  const [interrupted, feed] = [new AbortController(), new AbortController()];
  const fedOut = once(feed.signal, "abort");
  const dependencies = {
    application: { exited: new Promise(ignore), start: () => "it was interrupted" },
    tracker: { stopFeed: () => feed.abort() },
    state: { append: ignore },
    faults: { arm: () => fedOut, stop: () => fedOut },
    enter: ignore,
  } as unknown as PhaseDependencies;
  const running = new Phases(dependencies, { situation: { isService: true } } as RunConfig).run(
    interrupted.signal,
  );
  interrupted.abort();
  await expect(running).resolves.toBeUndefined();
});
