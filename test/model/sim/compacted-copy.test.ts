import { expect, test } from "vitest";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { offsetFileName } from "../../../src/storage/format/file-names.ts";
import {
  expectEverywhere,
  leaderOf,
  logOf,
  offsetsOn,
  run,
  write,
  writeSegment,
} from "./support/three-brokers.ts";
import { PARTITION } from "./support/three-nodes.ts";

const COMPACTED = { "cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "0" };

test.each([
  { start: "compacted away", logStartOffset: 0, offsets: [0, 4, 5] },
  { start: "deleted", logStartOffset: 2, offsets: [4, 5] },
])(
  "a copy of a compacted log finds a divergence at an epoch start that was $start",
  { timeout: 60_000 },
  ({ logStartOffset, offsets }) =>
    run(COMPACTED, async (world) => {
      await write(world, ["key"]);
      const diverged = leaderOf(world);
      const others = world.brokers.filter((node) => node !== diverged);
      // Offsets 1 and 2 reach only this log, because the followers are not notified.
      const log = logOf(world, diverged);
      log.setListener({ onAdvance: () => undefined, onFailure: () => undefined });
      await world.sleep(500);
      for (const key of "ab") write(world, [key]).catch(() => undefined);
      await log.flush();
      diverged.kill();
      await world.sleep(15_000);
      const original = leaderOf(world);
      expect(logOf(world, original).logEndOffset).toBe(1);
      await write(world, ["hot", "hot", "hot", "hot"]);
      await writeSegment(world, ["last"]);
      await world.sleep(5_000);
      await logOf(world, original).advanceLogStartOffset(logStartOffset);
      expect(await offsetsOn(world, original)).toEqual(offsets);

      const copy = others.find((node) => node !== original)!;
      await copy.stop();
      copy.wipe();
      await copy.start();
      await until(world, () => world.partition(PARTITION)!.isr.includes(copy.id), "it has copied");
      await original.stop();
      for (const node of [diverged, original]) await node.start();
      await until(world, isInSync, "all replicas are in sync");
      expect(leaderOf(world).id).toBe(copy.id);
      expect(await offsetsOn(world, diverged)).toEqual(offsets);
    }),
);

test.each(["compact", "delete"])(
  "a copy of a compacted log keeps its start offset when it loses its first segment, with cleanup.policy=%s",
  { timeout: 60_000 },
  (policy) =>
    run(COMPACTED, async (world) => {
      await write(world, ["hot", "hot", "hot"]);
      await writeSegment(world, ["second"]);
      await world.sleep(5_000);
      const copy = world.brokers.find((node) => node !== leaderOf(world))!;
      await copy.stop();
      copy.wipe();
      await copy.start();
      await expectEverywhere(world, [2, 3]);
      await writeSegment(world, ["last"]);
      await new TopicAdmin(world, "admin").setConfig(PARTITION.topic, "cleanup.policy", policy);

      const { directory } = logOf(world, copy);
      await copy.stop();
      copy.powerOff();
      await copy.disk.durable.remove(`${directory}/${offsetFileName(0, ".log")}`);
      await copy.start();
      await expectEverywhere(world, [2, 3, 4]);
      expect(logOf(world, copy).logStartOffset).toBe(0);
    }),
);
