import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { TargetSession } from "../../../../src/faults/model/fault-target.ts";
import { OUTPUT } from "../combinations/support.ts";
import { FakeTarget } from "../fake-target.ts";
import { playStep } from "../play.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.for([
  { isAcksAll: false, coordinatorIds: [1], killed: 2 },
  { isAcksAll: false, coordinatorIds: [1, 2], killed: 3 },
  { isAcksAll: false, coordinatorIds: [1, 2, 3], killed: 2 },
  { isAcksAll: true, coordinatorIds: [2], killed: 2 },
])(
  "unreplicated-tail spares a coordinator whose crash would hide a loss: %j",
  async ({ isAcksAll, coordinatorIds, killed }) => {
    const target = new FakeTarget(["Produce", "Produce"]);
    target.overview = { ...target.overview, coordinatorIds };
    const fake = await target.open({ scenario: null, apis: [] });
    let leader = 2;
    const session: TargetSession = {
      ...fake,
      next: (query) => fake.next(query).then((write) => write && { ...write, leader, isAcksAll }),
      inject(fault) {
        if (fault.kind === "move-leader") leader = fault.to!;
        return fake.inject(fault);
      },
    };
    await playStep(
      { scenario: "unreplicated-tail" },
      { session, application: { ...target.application, output: OUTPUT }, log: () => undefined },
    );
    expect(target.calls).toContain(JSON.stringify({ kind: "kill", nodes: [killed] }));
  },
);
