import { test } from "vitest";
import { topicOverrides } from "../../../src/server/metadata/image.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { ALL_OFFSETS, expectEverywhere, fill, leaderOf, run } from "./support/three-brokers.ts";
import { PARTITION } from "./support/three-nodes.ts";

test(
  "a change of min.insync.replicas keeps the other copies of a partition that cannot commit",
  () =>
    run({ "min.insync.replicas": "3" }, async (world) => {
      await fill(world);
      const leader = leaderOf(world);
      for (const node of world.brokers) if (node !== leader) await node.stop();
      const admin = new TopicAdmin(world, "operator");
      const minIsr = () =>
        topicOverrides(world.reference.image, PARTITION.topic).get("min.insync.replicas");
      while (minIsr() !== "2") await admin.setConfig(PARTITION.topic, "min.insync.replicas", "2");
      leader.wipe();
      await leader.start();
      for (const node of world.brokers) world.start(node);
      await expectEverywhere(world, ALL_OFFSETS);
    }),
  60_000,
);
