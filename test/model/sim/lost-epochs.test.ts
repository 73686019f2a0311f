import { test } from "vitest";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { EPOCH_CHECKPOINT, offsetFileName } from "../../../src/storage/format/file-names.ts";
import { expectEverywhere, leaderOf, logOf, run, writeSegment } from "./support/three-brokers.ts";

test.each([
  { loss: "its last batch", losesEpochs: false },
  { loss: "its last batch and its leader epochs", losesEpochs: true },
])(
  "no follower truncates to match a leader that has lost $loss",
  { timeout: 60_000 },
  ({ losesEpochs }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      await writeSegment(world, ["a"]);
      const first = leaderOf(world);
      await first.stop();
      await first.start();
      await until(world, isInSync, "the first leader is in sync");
      const leader = leaderOf(world);
      const followers = world.brokers.filter((node) => node !== leader);
      // The followers crash before they learn that the only batch of this epoch is committed.
      await writeSegment(world, ["b"]);
      for (const node of followers) node.kill();
      await world.sleep(20_000);
      const { directory } = logOf(world, leader);
      await leader.stop();
      leader.powerOff();
      const { durable } = leader.disk;
      const file = await durable.open(`${directory}/${offsetFileName(1, ".log")}`);
      await file.writev([Buffer.alloc(64)], 0);
      await file.close();
      if (losesEpochs) await durable.remove(`${directory}/${EPOCH_CHECKPOINT}`);
      await leader.start();
      await world.sleep(2_000);
      for (const node of followers) world.start(node);
      await expectEverywhere(world, [0, 1]);
    }),
);
