import { expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { runDataSeed } from "../../sim/workloads/data/run.ts";

const offload = new InlineOffload();

const PARTITION = { topic: "orders", partitionIndex: 0 };

/**
 * Makes every operation on the segments of this one log fail. The rest of the log directory keeps
 * working.
 */
function failLogAccess({ process, options }: ClusterNode): void {
  const path = `${options.logDirectory}/${PARTITION.topic}-${PARTITION.partitionIndex}/*.log`;
  process!.faults.setRules([{ path, times: Infinity, fault: { kind: "error", code: "EUCLEAN" } }]);
}

test(
  "a leader that cannot open its log resigns in favor of an eligible leader replica",
  { timeout: 120_000 },
  async () => {
    const result = await runDataSeed({
      seed: 3,
      offload,
      plan: (drawn) => ({
        ...drawn,
        isElrEnabled: true,
        hasSecondDisk: false,
        nodes: Array.from({ length: 6 }, (_, index) => {
          return { nodeId: index + 1, isBroker: index < 3, isController: index >= 3 };
        }),
      }),
      script: async ({ world }) => {
        await world.sleep(5_000);
        const last = world.partitionLeader(PARTITION)!;
        const others = world.brokers.filter((node) => node !== last);
        for (const node of [...others, last]) await node.stop();
        world.start(last);
        failLogAccess(last);
        await until(
          world,
          () => world.partitionLeader(PARTITION) === last,
          "the former leader is elected again",
        );
        for (const node of others) world.start(node);
        const isLedByOther = (): boolean => others.includes(world.partitionLeader(PARTITION)!);
        await until(world, isLedByOther, "another broker is the leader");
        last.kill();
        world.start(last);
      },
    });
    expect(result.findings).toEqual([]);
  },
);
