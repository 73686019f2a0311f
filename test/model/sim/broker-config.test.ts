// Each test sets a broker config on three simulated nodes, and shows its effect. Time is virtual.
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

describe("broker configs", { timeout: 60_000 }, () => {
  test("an isolated broker is fenced after broker.session.timeout.ms", async () => {
    const random = new SeededRandom("session timeout");
    const world = threeNodes(random, { config: { "broker.session.timeout.ms": "20000" } });
    await runScript(world, random, async () => {
      // `world.leader` is the active controller, and `world.reference.image` the committed metadata.
      const broker = world.brokers.find((node) => node !== world.leader)!;
      const isFenced = () => world.reference.image.brokers.get(broker.id)!.isFenced;
      world.isolate(broker);
      // With the default of 9 seconds, the broker would be fenced by now.
      await world.sleep(15_000);
      expect(isFenced()).toBe(false);
      await world.sleep(6_000);
      expect(isFenced()).toBe(true);
    });
  });
});
