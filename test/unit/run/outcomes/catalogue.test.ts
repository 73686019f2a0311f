import { readFileSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { SERVED_APIS } from "../../../../src/intercept/faults/apis.ts";
import { includesVersion } from "../../../../src/protocol/codec/schema.ts";
import { isRetriable } from "../../../../src/protocol/errors/kafka-error.ts";
import { CATALOGUE, outcomesOf } from "../../../../src/run/outcomes/catalogue.ts";
import type { RequestTraits } from "../../../../src/run/outcomes/types.ts";
import { parsePlan } from "../../../../src/faults/plan-schema.ts";
import type { TriggerApi } from "../../../../src/faults/model/fault-target.ts";
import type { Situation } from "../../../../src/faults/model/types.ts";
import { outcomesPage } from "../../../support/outcomes-page.ts";
import { COMMAND } from "../../faults/situation.ts";

const SERVICE: Situation = { ...COMMAND, isService: true, survivesKill: true };
const APIS = Object.keys(CATALOGUE) as TriggerApi[];
const schemaOf = (api: TriggerApi) => SERVED_APIS.find(({ name }) => name === api)!;

function outcomes(api: TriggerApi, traits: Partial<RequestTraits> = {}, situation = SERVICE) {
  const request = {
    api,
    apiVersion: schemaOf(api).maxVersion,
    acks: api === "Produce" ? -1 : null,
    isIdempotent: api === "Produce",
    isTransactional: false,
    hasSeveralPartitions: true,
    timeoutMs: 0,
    ...traits,
  };
  return outcomesOf(request, situation);
}

const names = (...args: Parameters<typeof outcomes>) => outcomes(...args).map(({ name }) => name);

/** The outcomes for each version of an API, in a classic application and in one with every newer feature. */
function variantsOf(api: TriggerApi) {
  const { minVersion, maxVersion } = schemaOf(api);
  const modern = {
    isTransactional: true,
    applicationApis: ["ConsumerGroupHeartbeat", "TxnOffsetCommit"],
  };
  return Array.from(
    { length: maxVersion - minVersion + 1 },
    (_, index) => minVersion + index,
  ).flatMap((apiVersion) =>
    [{}, modern].map((traits) => ({ apiVersion, all: outcomes(api, { apiVersion, ...traits }) })),
  );
}

describe.each(APIS)("the outcomes of %s", (api) => {
  const variants = variantsOf(api);

  test("are valid plan steps with unique names", () => {
    for (const { all } of variants) {
      const steps = all.map(({ step, at }) => ({ trigger: { operation: api, at }, ...step }));
      expect(parsePlan(api, { version: 1, steps }).steps).toEqual(steps);
      expect(new Set(all.map(({ name }) => name)).size).toBe(all.length);
    }
  });

  test("include at most three that wait for a client's timeout", () => {
    for (const { all } of variants)
      expect(all.filter(({ estimatedMs }) => estimatedMs >= 30_000).length).toBeLessThanOrEqual(3);
  });

  test("throttle only versions that have a throttle time", () => {
    const versions = schemaOf(api).response.fields["throttleTimeMs"]?.options.versions ?? "0+";
    const throttled = variants.filter(({ all }) => all.some(({ name }) => name === "throttled"));
    expect(throttled.filter(({ apiVersion }) => !includesVersion(versions, apiVersion))).toEqual(
      [],
    );
  });
});

describe("the catalogue", () => {
  const all = APIS.flatMap((api) => variantsOf(api).flatMap((variant) => variant.all));

  test("sends an error after the effect only if that error leaves the effect open", () => {
    const errors = all.flatMap(({ step: { fault } }) =>
      fault.kind === "error-after-effect" ? [fault.error] : [],
    );
    expect([...new Set(errors)].toSorted()).toEqual([
      "COORDINATOR_NOT_AVAILABLE",
      "NOT_COORDINATOR",
      "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
      "NOT_LEADER_OR_FOLLOWER",
      "REQUEST_TIMED_OUT",
    ]);
  });

  test("marks as fatal exactly the errors that clients neither retry nor rejoin after", () => {
    const wrong = all.filter(
      ({ step: { fault }, isFatal, group }) =>
        "error" in fault && isFatal === (isRetriable(fault.error) || group === "rebalance"),
    );
    expect(wrong).toEqual([]);
  });

  test("fails a write after its effect only with acks=all", () => {
    expect(names("Produce")).toContain("REQUEST_TIMED_OUT-after-effect");
    expect(names("Produce", { acks: 1 }).filter((name) => /^[A-Z_]+-after/.test(name))).toEqual([]);
    expect(names("Produce", { acks: 0 }).filter((name) => /^[A-Z]|response/.test(name))).toEqual(
      [],
    );
  });

  test("kills only a service whose input survives that", () => {
    const onProcess = (situation: Partial<Situation>) =>
      names("Produce", {}, { ...SERVICE, ...situation }).filter((name) =>
        name.startsWith("application"),
      );
    expect(onProcess({})).toHaveLength(3);
    expect(onProcess({ survivesKill: false })).toEqual(["application-shutdown"]);
    expect(onProcess(COMMAND)).toEqual([]);
  });

  test.for(["Produce", "OffsetCommit"] as const)(
    "moves the server of %s only to another broker",
    (api) => {
      const moves = (brokerCount: number) =>
        names(api, {}, { ...SERVICE, brokerCount }).filter((name) => name.endsWith("-moved"));
      expect([moves(1).length, moves(2).length]).toEqual([0, 1]);
    },
  );

  test("gives a commit the errors of its group protocol", () => {
    const errors = (applicationApis: string[]) =>
      names("OffsetCommit", { applicationApis }).filter((name) => /GENERATION|EPOCH/.test(name));
    expect(errors(["JoinGroup"])).toEqual(["ILLEGAL_GENERATION"]);
    expect(errors(["ConsumerGroupHeartbeat"])).toEqual(["STALE_MEMBER_EPOCH"]);
    expect(errors([])).toEqual([]);
  });

  test.for([
    [5, "ConsumerGroupHeartbeat", "ILLEGAL_GENERATION"],
    [6, "ConsumerGroupHeartbeat", "STALE_MEMBER_EPOCH"],
    [6, "JoinGroup", "ILLEGAL_GENERATION"],
  ] as const)("gives TxnOffsetCommit v%i after %s the error %s", ([apiVersion, api, error]) => {
    const all = names("TxnOffsetCommit", { apiVersion, applicationApis: [api] });
    expect(all.filter((name) => /GENERATION|MEMBER_EPOCH/.test(name))).toEqual([error]);
  });

  test("delays an EndTxn request only if it cannot end the next transaction", () => {
    expect(names("EndTxn", { apiVersion: 4 })).not.toContain("late-request");
    expect(names("EndTxn", { apiVersion: 5 })).toContain("late-request");
  });

  test.each([
    [1_000, 6_000],
    [0, 35_000],
    [2 ** 31 - 1, 125_000],
  ])("responds to a write with a timeout of %i ms after %i ms", (timeoutMs, delayMs) => {
    const late = outcomes("Produce", { timeoutMs }).find(({ name }) => name === "late-response");
    expect(late?.step.fault).toEqual({ kind: "delay-response", delayMs });
  });

  test("matches its reference page", () => {
    const path = "docs/reference/outcomes.md";
    if (process.env["UPDATE"] === "1") writeFileSync(path, outcomesPage());
    expect(readFileSync(path, "utf8")).toBe(outcomesPage());
  });
});
