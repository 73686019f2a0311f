// A fake application with a sink topic, a database and a feed, all of which log to the calls of its target.
import type {
  ApplicationControl,
  FeedControl,
  OutputView,
} from "../../../../src/faults/model/application.ts";
import type { DependencyControl } from "../../../../src/faults/model/dependency.ts";
import type { ScenarioStep } from "../../../../src/faults/model/plan.ts";
import type { Strength } from "../../../../src/faults/model/types.ts";
import type { TargetSession, TriggerApi } from "../../../../src/faults/model/fault-target.ts";
import { FakeTarget } from "../fake-target.ts";
import { playStep } from "../play.ts";

export const OUTPUT: OutputView = {
  topics: ["orders"],
  earlyCommit: null,
  hasCommittedEarly: false,
  hasCallsWithInput: false,
  watchedMs: 0,
  clearedMs: 0,
  commitIntervalMs: 0,
  isLearningInterval: false,
  carriesCommits: () => false,
};

export interface Changes {
  readonly application?: Partial<ApplicationControl>;
  readonly feed?: Partial<FeedControl>;
  readonly session?: Partial<TargetSession>;
  /** How long an instance takes to exit after SIGTERM. */
  readonly exitMs?: number;
  readonly protocol?: "postgresql" | "http";
  /** The inputs for which the application calls, in order. No further input is reached. Default: always 7. */
  readonly inputs?: readonly number[];
}

/**
 * Plays a step on fake timers. Returns its `calls` without those that only let requests proceed, and with "+N s" wherever
 * N seconds have passed.
 */
export async function play(
  step: string | ScenarioStep,
  requests: readonly TriggerApi[] | FakeTarget,
  changes: Changes = {},
) {
  const target = requests instanceof FakeTarget ? requests : new FakeTarget(requests);
  const calls: string[] = [];
  const sentences: string[] = [];
  const session = { ...(await target.open({ scenario: null, apis: [] })), ...changes.session };
  let lastMs = Date.now();
  const push = target.calls.push.bind(target.calls);
  target.calls.push = (...added) => {
    for (const call of added.filter((each) => !/^(release all|end of the fault)/.test(each))) {
      if (Date.now() > lastMs) calls.push(`+${(Date.now() - lastMs) / 1_000} s`);
      calls.push(call);
      lastMs = Date.now();
    }
    return push(...added);
  };
  const log = (sentence: string, isSkipped = false): void => {
    sentences.push(sentence);
    if (isSkipped) target.calls.push("skip");
  };
  let strength: Strength = {};
  const hasPlayed = await playStep(typeof step === "string" ? { scenario: step } : step, {
    // The methods of a real session are on its prototype, so a copy of it has none.
    session: Object.create(session) as TargetSession,
    application: applicationOf(target, changes),
    log,
    onPlayedAs: (scenario) => void target.calls.push(`as ${scenario}`),
    onStrength: (each) => void (strength = each),
  });
  return { hasPlayed, calls: calls.join(" | "), sentences, strength };
}

function applicationOf(target: FakeTarget, changes: Changes): ApplicationControl {
  const { exitMs = 0, protocol = "postgresql" } = changes;
  const log = (call: string): Promise<void> => Promise.resolve(void target.calls.push(call));
  const db = { name: "db", protocol };
  const operation = protocol === "http" ? "POST" : "INSERT";
  const interval = { lastMs: 1, maxGapMs: 1, isSteady: true };
  const operations = [{ name: operation, carriesInput: true, interval }];
  const unreached = changes.inputs?.slice();
  const dependencies: DependencyControl = {
    list: () => [db],
    add({ fault, ...filter }) {
      const name = [fault.action, filter.operation, filter.input].filter(Boolean).join(" ");
      const input = filter.input === "any" && unreached ? unreached.shift() : 7;
      const call = { ...db, id: 1, clientPort: 5, endpoint: "db", operation, inputs: [input ?? 0] };
      let hasEnded = false;
      target.calls.push(name);
      return {
        hits: [call],
        waitForHit: () => Promise.resolve(input === undefined ? null : call),
        end(ending = "release") {
          if (!hasEnded) target.calls.push(`${ending === "discard" ? ending : "end of"} ${name}`);
          hasEnded = true;
        },
      };
    },
  };
  const feed = {
    topic: "orders",
    send: () => log("input").then(() => [1]),
    pileUp: (count, maxWorkMs, exactCount) =>
      log(`pile up ${exactCount ?? `${count} within ${maxWorkMs}`}`).then(() => [2, 3]),
    sendBurst: () => log("burst"),
    partitionCount: () => 1,
    endWithMarkers: () => log("markers").then(() => [4]),
    arrivedCount: () => 0,
    haveArrived: (inputs) => !inputs.includes(null),
    whileSilent: (action) =>
      log("silence")
        .then(action)
        .finally(() => void target.calls.push("end of silence")),
    ...changes.feed,
  } satisfies Partial<FeedControl> as FeedControl;
  return {
    async instanceAt(port) {
      const instance = (await target.application.instanceAt(port))!;
      let hasExited = false;
      const interrupt: typeof instance.interrupt = async (signal) => {
        await instance.interrupt(signal);
        if (signal !== "SIGTERM") return;
        if (exitMs > 0) await new Promise((resolve) => setTimeout(resolve, exitMs));
        hasExited = true;
      };
      return { ...instance, interrupt, hasExited: () => hasExited };
    },
    survivesKill: true,
    output: OUTPUT,
    calls: new Map([["db", { ...db, isSilent: false, interval, operations }]]),
    timeouts: () => ({ recoveryMs: 5_000, stepMs: 30_000 }),
    warn: () => void target.calls.push("warning"),
    waitWhileIdle: () => log("wait while idle"),
    dependencies,
    feed,
    ...changes.application,
  };
}
