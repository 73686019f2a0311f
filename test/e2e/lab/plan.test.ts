import { expect, test } from "vitest";
import { VARIANTS } from "../../../src/lab/matrix/cells.ts";
import { groupsOf, selectCells } from "../../../src/lab/matrix/grid.ts";
import { experimentOf, planOf, REAL_CELLS } from "./plan.ts";
import type { FaultStep } from "../../../src/faults/model/plan.ts";
import { parsePlan } from "../../../src/faults/plan-schema.ts";
import { type Profile, PROFILES } from "../../../src/server/config/profiles.ts";

function stepsOf(name: string, profile: Profile = "durable", seed = 1): readonly FaultStep[] {
  const cells = selectCells([name]);
  const { steps } = planOf(experimentOf({ group: groupsOf(cells)[0]!, seed, profile }, cells));
  // The first and last steps only wait.
  return steps.slice(1, -1) as FaultStep[];
}

test.for(PROFILES)("every variant of every cell is a valid plan with the %s profile", (profile) => {
  for (const group of groupsOf(REAL_CELLS)) {
    for (let seed = 1; seed <= VARIANTS[group.kind].length; seed += 1) {
      const plan = planOf(experimentOf({ group, seed, profile }, REAL_CELLS));
      expect(parsePlan("plan", JSON.parse(JSON.stringify(plan)))).toEqual(plan);
    }
  }
});

test("removes F2 and then F1 from the ISR, and lets only the stalest follower return", () => {
  const cell = "min-isr=1,flush=never,only-leader-in-sync,unclean-election/crash-all";
  expect(stepsOf(cell, "durable", 3)).toMatchObject([
    { fault: { groups: [[1], [3]] }, until: { isr: [1, 2] }, keep: true },
    { fault: { groups: [[1], [2]] }, until: { isr: [1] }, keep: true },
    { fault: { groups: [[1], [2, 3]] }, keep: true },
    { fault: { kind: "kill", nodes: ["all"] }, keep: true },
    { fault: { kind: "heal" }, keep: true },
    { fault: { kind: "start", nodes: [4, 3] }, until: { leader: 3 }, keep: false },
  ]);
});

test.for<[string, Profile, boolean]>([
  ["acks=1,flush=never/zombie-leader", "durable", true],
  ["acks=1,flush=never/zombie-leader", "kafka", false],
  ["acks=1,flush=never/leader-pause", "kafka", true],
  ["min-isr=1,flush=never,only-leader-in-sync/zombie-leader", "durable", false],
])("%s with the %s profile waits for writes on a new leader: %s", ([cell, profile, waits]) => {
  expect(JSON.stringify(stepsOf(cell, profile)).includes("newRecords")).toBe(waits);
});
