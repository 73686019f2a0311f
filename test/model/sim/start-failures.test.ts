import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { createWorld, driveWorld } from "../../../src/sim/cluster/drive.ts";
import { DEFAULT_PLAN } from "../../../src/sim/cluster/plan.ts";

// Which failures to open a log directory the simulator reports as a crash.

test.for([
  { code: "ENOSPC", mayFailToStart: true, rules: [] },
  { code: "EIO", mayFailToStart: true, rules: [] },
  { code: "ENOSPC", mayFailToStart: false, rules: ["crash"] },
  // A directory that is still locked is a defect of the broker, not a fault of the disk.
  { code: "EBUSY", mayFailToStart: true, rules: ["crash"] },
] as const)(
  "a start that fails with $code reports $rules if mayFailToStart is $mayFailToStart",
  async ({ code, mayFailToStart, rules }) => {
    const random = new SeededRandom("start failure");
    const plan = { ...DEFAULT_PLAN, hasSecondDisk: false, mayFailToStart };
    const world = createWorld(plan, random, { offload: new InlineOffload() });
    const { findings, events } = await driveWorld(world, random, async () => {
      const node = world.node(1);
      world.start(node);
      must(node.process, "the node is starting").faults.setRules([
        { operations: ["create", "writev"], times: Infinity, fault: { kind: "error", code } },
      ]);
      await world.sleep(2_000);
    });
    expect(events.join("\n")).toContain("node 1 fails to start: DirectoryError");
    expect(findings.map(({ rule }) => rule)).toEqual(rules);
  },
);
