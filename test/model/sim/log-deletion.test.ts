import { expect, test } from "vitest";
import { delay } from "../../../src/base/clock.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { batchOf, CLIENT, CONFIG } from "../../unit/storage/support/log-world.ts";
import { diskWorld, LOG_DIRECTORY } from "../../support/sim-world.ts";

const TOPICS = [
  "AAAAAAAAAAAAAAAAAAAAAQ",
  "AAAAAAAAAAAAAAAAAAAAAg",
] as readonly string[] as readonly Uuid[];

/**
 * Repeatedly deletes a topic and recreates it at once, at varying points of its log writer's
 * progress.
 */
async function deletions(seed: number): Promise<void> {
  const world = diskWorld(seed);
  const { run } = world;
  const dependencies = { ...world.startProcess(), random: new SeededRandom(seed) };
  const { timers } = dependencies;
  const options = { logDirs: [LOG_DIRECTORY], nodeId: 1, clusterId: null };
  const manager = await run(LogManager.open(dependencies, options));
  for (let round = 0; round < 10; round += 1) {
    const id = { topic: "topic", partitionIndex: 0, topicId: TOPICS[round % 2]! };
    const log = await run(manager.openLog(id, { ...CONFIG, flushMessages: 1 }));
    expect(log.logEndOffset).toBe(0);
    log.append(batchOf(1), CLIENT);
    const waitMs = (seed * 7 + round) % 3;
    await run(delay(timers, waitMs));
    await run(manager.deleteLog("topic", 0));
    expect(log.failure).toBeNull();
    expect(manager.directories[0]!.isOnline).toBe(true);
  }
  await run(manager.close(null));
}

test("pending writes of a deleted topic never reach the files of a new topic with the same name", async () => {
  for (let seed = 1; seed <= 40; seed += 1) {
    try {
      await deletions(seed);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
});
