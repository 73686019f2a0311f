// Plays the catalogue of outcomes against correct applications, none of which may be blamed.
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { run, type RunOptions } from "../../src/index.ts";
import { outcomesOf } from "../../src/run/outcomes/catalogue.ts";
import type { RequestTraits } from "../../src/run/outcomes/types.ts";
import type { FaultStep, PlanStep } from "../../src/faults/model/plan.ts";
import type { TriggerApi } from "../../src/faults/model/fault-target.ts";
import { PYTHON } from "../support/python.ts";
import { COMMAND } from "../unit/faults/situation.ts";

const SERVICE = { ...COMMAND, isService: true, survivesKill: true };
/** The versions that librdkafka sends. */
const VERSIONS: Partial<Record<TriggerApi, number>> = {
  Produce: 10,
  Fetch: 16,
  OffsetCommit: 9,
  OffsetFetch: 9,
  TxnOffsetCommit: 3,
};
const MAX_QUICK_MS = 10_000;

/** Returns a step for each outcome of these APIs that waits for no timeout. */
function stepsFor(apis: readonly TriggerApi[], traits: Partial<RequestTraits> = {}): FaultStep[] {
  return apis.flatMap((api) => {
    const request = {
      api,
      apiVersion: VERSIONS[api] ?? 1,
      acks: api === "Produce" ? -1 : null,
      isIdempotent: api === "Produce",
      isTransactional: false,
      hasSeveralPartitions: api === "OffsetCommit",
      timeoutMs: 0,
      ...traits,
    };
    return outcomesOf(request, SERVICE)
      .filter(({ estimatedMs }) => estimatedMs <= MAX_QUICK_MS)
      .map(({ step, at }) => ({ trigger: { operation: api, at }, ...step, pauseMs: 200 }));
  });
}

/** Aims the steps at the requests of a start. The application cannot be stopped twice at once. */
function atStartup(steps: readonly FaultStep[]): PlanStep[] {
  return steps.flatMap(({ trigger, ...step }) =>
    step.fault.kind.startsWith("application-")
      ? []
      : [
          { fault: { kind: "application-restart" } },
          { trigger: { ...trigger!, during: "startup" }, ...step },
        ],
  );
}

const TRANSACTIONAL = { isTransactional: true, applicationApis: ["JoinGroup", "TxnOffsetCommit"] };
const EXACTLY_ONCE: RunOptions = { guarantee: ["exactly-once"] };
const CASES: readonly [name: string, words: string, steps: PlanStep[], options?: RunOptions][] = [
  ["writes and fetches", "careful_pipeline", stepsFor(["Produce", "Fetch"])],
  ["classic heartbeats and commits", "careful_pipeline", stepsFor(["Heartbeat", "OffsetCommit"])],
  ["consumer group heartbeats", "careful_pipeline consumer", stepsFor(["ConsumerGroupHeartbeat"])],
  [
    "discovery",
    "careful_pipeline",
    atStartup(stepsFor(["ApiVersions", "Metadata", "FindCoordinator", "InitProducerId"])),
  ],
  ["joins", "careful_pipeline", atStartup(stepsFor(["JoinGroup", "SyncGroup"]))],
  [
    "offset lookups",
    "transactional_pipeline",
    atStartup(stepsFor(["OffsetFetch"], TRANSACTIONAL)),
    EXACTLY_ONCE,
  ],
  [
    "transactions",
    "transactional_pipeline",
    stepsFor(["AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"], TRANSACTIONAL),
    EXACTLY_ONCE,
  ],
];

test.for(CASES)(
  "a correct pipeline survives every quick outcome of its %s",
  { timeout: 20 * 60_000 },
  async ([, words, steps, options]) => {
    const { verdict, doubts, findings } = await run({
      command: [PYTHON, resolve("test/field/verdicts/apps.py"), ...words.split(" ")],
      topics: { orders: { partitions: 3 }, invoices: { partitions: 3 } },
      feed: "topic:orders",
      expect: ["topic:invoices"],
      plan: { version: 1, steps },
      ...options,
    });
    const errors = findings.filter(({ severity }) => severity === "error");
    expect({ verdict, doubts, errors }).toEqual({ verdict: "passed", doubts: [], errors: [] });
  },
);
