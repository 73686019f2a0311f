import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { FaultSchedule } from "../../sim/cluster/faults.ts";
import { corruptSegmentsFault } from "../../sim/workloads/data/corrupt-segments.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { batch } from "../../unit/replica/support.ts";
import { checkReplicas, PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

/** A schedule that always makes the first choice: stop cleanly, and remove the time index. */
class FirstChoices extends FaultSchedule {
  override below(): number {
    return 0;
  }
}

test("the simulator corrupts a segment again before its time index is rebuilt", async () => {
  const random = new SeededRandom("corrupt segments twice");
  const config = {
    "log.flush.interval.messages": "1",
    "log.flush.offset.checkpoint.interval.ms": "100",
    "log.initial.task.delay.ms": "0",
  };
  const world = threeNodes(random, { config, mayLogErrors: true });
  const checks = checkReplicas(world);
  await runScript(world, random, async () => {
    const leader = must(world.partitionLeader(PARTITION), "the partition has a leader");
    const partition = world.replica(leader, PARTITION);
    if (!(partition instanceof LeaderPartition)) throw new Error("The partition is not open");
    for (let count = 0; count < 2; count += 1) {
      (partition.log as Log).rollSegment();
      await partition.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" }).acked;
    }
    // The fault corrupts only segments below the checkpointed recovery point.
    await world.sleep(1_000);
    const schedule = new FirstChoices(world, { faults: {} }, random);
    const fault = corruptSegmentsFault(PARTITION, checks, new TopicAdmin(world, "operator"));
    await Promise.all([fault(schedule), fault(schedule)]);
  });
  expect(world.result.events.filter((event) => /zeroed tail in .*0\.log/.test(event))).toHaveLength(
    2,
  );
}, 60_000);
