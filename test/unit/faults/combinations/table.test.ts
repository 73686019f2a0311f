import { expect, test } from "vitest";
import { configOf } from "../../../../src/run/engine/config/config.ts";
import { exploreConfigOf } from "../../../../src/run/engine/explore/config.ts";
import { FAULTS } from "../../../../src/faults/combinations/faults.ts";
import {
  COMBINATIONS,
  obstacleTo,
  reportedNameOf,
  STATE_NAMES,
} from "../../../../src/faults/combinations/table.ts";
import { parsePlan } from "../../../../src/faults/plan-schema.ts";

const PIPELINE = {
  command: ["app"],
  feed: "topic:orders",
  expect: ["topic:invoices"],
  report: "out",
};
const planOf = (step: object) => parsePlan("plan", { version: 1, steps: [step] });

test("each state with each fault is either a step or has a reason against it", () => {
  const names = STATE_NAMES.flatMap((state) =>
    Object.keys(FAULTS).map((fault) => `${state}/${fault}`),
  );
  const steps = names.map(reportedNameOf).filter((name) => COMBINATIONS.has(name));
  expect(steps).toEqual(names.filter((name) => obstacleTo(name) === null).map(reportedNameOf));
  expect(new Set(steps).size, "no two share a name").toBe(steps.length);
});

test.for([
  [
    "idle/write-error",
    "The fault write-error is impossible in the state idle: an idle application has no output.",
  ],
  ["asleep/kill", 'Unknown state "asleep" in "asleep/kill". The states are steady, waiting,'],
  ["idle/meteor", 'Unknown fault "meteor" in "idle/meteor". The faults are none, kill,'],
] as const)("%s is a usage error wherever it is named", ([name, message]) => {
  expect(() => configOf({ ...PIPELINE, faults: [name] })).toThrow(message);
  expect(() => configOf({ ...PIPELINE, skip: [name] })).toThrow(message);
  expect(() => exploreConfigOf({ ...PIPELINE, faults: [name] })).toThrow(message);
  expect(() => planOf({ scenario: name })).toThrow(message);
});

test("waiting/kill is application-crash wherever it is named", () => {
  const alias = "waiting/kill";
  const name = "application-crash";
  expect(configOf({ ...PIPELINE, faults: [alias] }).schedule).toMatchObject({ names: [name] });
  expect(configOf({ ...PIPELINE, skip: [alias] }).skip).toEqual([name]);
  expect(planOf({ scenario: alias }).steps).toEqual([{ scenario: name }]);
  expect(() => configOf({ ...PIPELINE, faults: [name], skip: [alias] })).toThrow(
    `--skip leaves out ${name}`,
  );
  expect(() => exploreConfigOf({ ...PIPELINE, faults: [alias], skip: [name] })).toThrow(
    `--skip leaves out ${name}`,
  );
});

test.for([{ durationMs: 1 }, { errorPath: [{ topic: "retries" }] }])(
  "only a state with a fault takes %j",
  (property) => {
    const step = { scenario: "retrying/sigterm", ...property };
    expect(planOf(step).steps).toEqual([step]);
    expect(() => planOf({ ...step, scenario: "lost-ack" })).toThrow(
      `Remove "${Object.keys(property).join()}"`,
    );
  },
);

test("only the state backlogged takes inputCount", () => {
  const step = { scenario: "backlog", inputCount: 5 };
  expect(planOf(step).steps).toEqual([step]);
  expect(() => planOf({ ...step, scenario: "idle/sigterm" })).toThrow('Remove "inputCount"');
});
