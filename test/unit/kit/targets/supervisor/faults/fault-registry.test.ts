import { expect, test } from "vitest";
import { ignore } from "../../../../../../src/base/ignore.ts";
import type { SupervisedNode } from "../../../../../../src/kit/targets/nodes/node.ts";
import type { FaultHistory } from "../../../../../../src/kit/targets/supervisor/faults/fault-history.ts";
import { FaultRegistry } from "../../../../../../src/kit/targets/supervisor/faults/fault-registry.ts";

type Create = Parameters<FaultRegistry["add"]>[0];

test("a delay does not take the blame for a disk's failure", async () => {
  const node = { id: 1, call: () => Promise.resolve(null) } as unknown as SupervisedNode;
  const registry = new FaultRegistry({ onHit: ignore } as unknown as FaultHistory, () => 0);
  for (const kind of ["error", "delay"]) {
    const create = (id: number) => ({
      nodes: [node],
      install: ignore,
      describe: (hits: number) => ({
        id,
        hits,
        kind: "disk",
        rule: { fault: { kind }, sticky: true },
      }),
    });
    const { id } = await registry.add(create as unknown as Create);
    registry.recordHit(id, node);
  }
  expect(node.diskHit).toEqual({ faultId: 1, isOfUser: false });
});
