import { describe, expect, test } from "vitest";
import { checkHistory } from "../../../../src/sim/checker/check.ts";
import type { Operation } from "../../../../src/sim/checker/operation.ts";
import { ERROR_TYPES, describeCase } from "../../../../src/sim/checker/report.ts";
import type { Case, ErrorType } from "../../../../src/sim/checker/report.ts";
import { volume } from "../../../support/volume.ts";
import { runModel } from "./support/model.ts";
import type { ModelRun } from "./support/model.ts";
import { AnomalyInjector } from "./support/mutations.ts";

const STEPS = 600;
const runs = new Map<number, ModelRun>();

function runOf(seed: number): ModelRun {
  const run = runs.get(seed) ?? runModel(seed, STEPS);
  runs.set(seed, run);
  return run;
}

function casesOf(
  { retention }: Pick<ModelRun, "retention">,
  operations: readonly Operation[],
): Case[] {
  const options = { keys: retention, rebalancesAreLogged: true };
  return [...checkHistory(operations, options).cases.values()].flat();
}

const intolerable = (cases: readonly Case[]): string[] =>
  cases.filter(({ isTolerated }) => !isTolerated).map(describeCase);

describe("histories of a correct broker", () => {
  test("have only tolerated anomalies and no unseen records", () => {
    const types = new Set<ErrorType>();
    for (let seed = 1; seed <= volume(120); seed += 1) {
      const run = runOf(seed);
      const cases = casesOf(run, run.operations);
      expect(intolerable(cases), `seed ${seed}`).toEqual([]);
      for (const { type } of cases) types.add(type);
      expect(types, `seed ${seed}`).not.toContain("unseen");
    }
    // The histories do contain the anomalies that Kafka allows.
    expect([...types]).toEqual(expect.arrayContaining(["G1a", "int-send-skip", "G0", "G1c"]));
  });

  test("fail the check if information that explains their gaps is removed", () => {
    const omissions: Record<string, (run: ModelRun) => string[]> = {
      "retention and compaction": ({ operations }) =>
        intolerable(casesOf({ retention: new Map() }, operations)),
      rebalances: (run) =>
        intolerable(
          casesOf(
            run,
            run.operations.map((operation) => ({ ...operation, rebalancedKeys: [] })),
          ),
        ),
      "crashes and seeks": (run) =>
        intolerable(
          casesOf(
            run,
            run.operations.filter(({ kind }) => kind !== "crash" && kind !== "assign"),
          ),
        ),
      "unknown outcomes": (run) =>
        intolerable(
          casesOf(
            run,
            run.operations.map((operation) =>
              operation.outcome === "info" ? { ...operation, outcome: "ok" } : operation,
            ),
          ),
        ),
      "isolation levels": (run) =>
        intolerable(
          casesOf(
            run,
            run.operations.map((operation) =>
              operation.kind === "poll" ? { ...operation, isolation: "read_committed" } : operation,
            ),
          ),
        ),
    };
    for (const [omission, errorsOf] of Object.entries(omissions)) {
      const errors = Array.from({ length: 10 }, (_, seed) => errorsOf(runOf(seed + 1))).flat();
      expect(errors.length, omission).toBeGreaterThan(0);
    }
  });
});

describe("an anomaly planted in a correct history", () => {
  for (const type of ERROR_TYPES) {
    test(`is found: ${type}`, () => {
      for (let seed = 1; seed <= volume(40); seed += 1) {
        const run = runOf(seed);
        const injector = new AnomalyInjector(run, seed);
        const { fields, witness } = injector.plant[type]();
        const cases = casesOf(run, injector.operations);
        const found = cases.filter(
          (each) => each.type === type && each.operations.includes(witness),
        );
        expect(found, `seed ${seed}`).toContainEqual(expect.objectContaining(fields));
      }
    });
  }
});
