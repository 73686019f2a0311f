import { expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import type { ConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/68-consumer-group-heartbeat.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { RetryingClient } from "../../../src/sim/clients/retrying-client.ts";
import { emptyCoverage } from "../../sim/workloads/groups/coverage.ts";
import { runGroupSeed } from "../../sim/workloads/groups/run.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

/** The first few seeds are normally enough. */
const MAX_SEED = 60;

test(
  "the groups workload reaches every situation that it aims for",
  { timeout: 600_000 },
  async () => {
    const offload = new InlineOffload();
    const missing = new Set(Object.keys(emptyCoverage()));
    for (let seed = 1; seed <= MAX_SEED && missing.size > 0; seed += 1) {
      const { findings, coverage } = await runGroupSeed({ seed, offload });
      expect(findings, `seed ${seed}`).toEqual([]);
      for (const [name, count] of Object.entries(coverage)) if (count > 0) missing.delete(name);
    }
    expect([...missing]).toEqual([]);
  },
);

test(
  "a static member that returns with topic names does not inherit its predecessor's regex",
  { timeout: 60_000 },
  async () => {
    const random = new SeededRandom("inherited regex");
    const world = threeNodes(random);
    const client = new RetryingClient(world.clientWorld("test"), "test");
    const heartbeat = (memberId: string, fields: Partial<ConsumerGroupHeartbeatRequest>) =>
      client.send({
        to: { kind: "group", key: "billing" },
        api: APIS.consumerGroupHeartbeat,
        version: 1,
        body: {
          groupId: "billing",
          instanceId: "pod-1",
          memberId,
          memberEpoch: 0,
          rebalanceTimeoutMs: 60_000,
          topicPartitions: [],
          ...fields,
        },
        errorOf: ({ errorCode }) => errorCode,
        expectedErrors: [],
      });
    await runScript(world, random, async () => {
      const byRegex = { subscribedTopicRegex: `${PARTITION.topic}.*` };
      while ((await heartbeat("old", byRegex)).assignment?.topicPartitions.length !== 1)
        await world.sleep(500);
      await heartbeat("old", { memberEpoch: -2 });
      const { assignment } = await heartbeat("new", { subscribedTopicNames: ["refunds"] });
      expect(assignment).toEqual({ topicPartitions: [] });
    });
  },
);
