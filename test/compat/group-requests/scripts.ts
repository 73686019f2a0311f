import type { ScriptedGroup } from "./scripted-group.ts";

/** The `group.consumer.max.size` of both brokers. */
export const MAX_GROUP_SIZE = 4;

const GARBAGE = Buffer.from("00037fffffff", "hex");

/** The requests that both brokers receive, by group id. The topic `orders` has four partitions. */
export const SCRIPTS: Record<string, (group: ScriptedGroup) => Promise<void>> = {
  async validation(group) {
    for (const blank of ["", " ", "\u0001"]) {
      for (const field of ["groupId", "memberId", "instanceId", "rackId", "serverAssignor"]) {
        await group.join("a", { [field]: blank });
      }
    }
    for (const memberEpoch of [-3, -2, -1, 1]) await group.heartbeat("a", { memberEpoch });
    await group.join("a", { rebalanceTimeoutMs: -1 });
    await group.join("a", { topicPartitions: null });
    await group.join("a", { subscribedTopicNames: null });
    await group.report("a", [0], { memberEpoch: 0, rebalanceTimeoutMs: 1 });
    for (const subscribedTopicRegex of ["(", "[a", "(?=a)", "a{1001}", "*", String.raw`(a)\1`]) {
      await group.join("a", { subscribedTopicRegex });
    }
    await group.describe();
  },

  async subscriptions(group) {
    await group.join("a", { subscribedTopicNames: [], rackId: "rack" });
    await group.describe();
    await group.heartbeat("a", { subscribedTopicNames: ["missing", "", "not a name"] });
    await group.heartbeat("a", { subscribedTopicNames: ["orders", "orders"] });
    await group.report("a", [-1, 0, 0, 2 ** 31 - 1]);
    await group.heartbeat("a", { rackId: "other" });
    await group.heartbeat("a", { serverAssignor: "uniform" });
    await group.join("b", {
      subscribedTopicNames: [],
      serverAssignor: null,
      rebalanceTimeoutMs: -2,
    });
    await group.describe();
    await group.heartbeat("a", { subscribedTopicNames: [] });
    await group.report("a", []);
    await group.describe();
  },

  async reconciliation(group) {
    await group.join("a");
    await group.report("a", [0, 1, 2, 3]);
    await group.join("b");
    await group.describe();
    await group.heartbeat("a");
    await group.report("a", [0, 1, 2]);
    await group.heartbeat("b");
    await group.describe();
    await group.report("a", [0, 1]);
    await group.heartbeat("b");
    await group.describe();
    await group.heartbeat("a", { memberEpoch: -1 });
    await group.describe();
    await group.heartbeat("a");
    await group.heartbeat("b");
    await group.commit("b", group.epochOf("b"));
  },

  async fencing(group) {
    const { memberEpoch } = await group.join("a");
    await group.join("b");
    await group.report("a", [0, 1]);
    await group.heartbeat("a", { memberEpoch });
    await group.report("a", [0, 1, 2], { memberEpoch });
    await group.report("a", [0], { memberEpoch });
    await group.report("a", [0], { memberEpoch: 100 });
    await group.heartbeat("unknown", { memberEpoch: -1 });
    await group.join("a");
    await group.describe();
  },

  async "rebalance-timeout"(group) {
    await group.join("a", { rebalanceTimeoutMs: 1 });
    await group.join("b");
    await group.heartbeat("a");
    await group.awaitGroupEpoch(group.epochOf("b") + 1);
    await group.heartbeat("a");
    await group.heartbeat("b");
  },

  async static(group) {
    const instanceId = "one";
    await group.join("a", { instanceId });
    await group.join("a", { instanceId });
    await group.join("b", { instanceId });
    await group.heartbeat("b", { instanceId });
    await group.heartbeat("a", { instanceId: "unknown" });
    await group.heartbeat("b", { instanceId, memberEpoch: -2 });
    await group.heartbeat("a", { instanceId, memberEpoch: -2 });
    await group.describe();
    await group.heartbeat("a", { instanceId });
    await group.commit("a", group.epochOf("a"));
    await group.join("b", { instanceId });
    await group.heartbeat("a", { instanceId });
    await group.commit("b", 1);
    await group.join("c", { instanceId: "two" });
    await group.remove("b", "two");
    await group.remove("", "unknown");
    await group.remove("", "two");
    await group.heartbeat("b", { instanceId, memberEpoch: -2 });
    await group.describe();
  },

  async "static-assignor"(group) {
    const instanceId = "one";
    await group.join("a", { instanceId, serverAssignor: null });
    await group.heartbeat("a", { instanceId, memberEpoch: -2 });
    await group.join("b", { instanceId, serverAssignor: "uniform" });
    await group.heartbeat("b", { instanceId, memberEpoch: -2 });
    await group.join("c", { instanceId, serverAssignor: "range" });
    await group.describe();
  },

  async "static-in-full-group"(group) {
    for (let index = 0; index <= MAX_GROUP_SIZE; index += 1) {
      await group.join(`m${index}`, { instanceId: `i${index}` });
    }
    await group.join("a", { instanceId: "i0" });
    await group.heartbeat("m0", { instanceId: "i0", memberEpoch: -2 });
    await group.join("a", { instanceId: "i0" });
    await group.describe();
  },

  async regex(group) {
    const subscription = { subscribedTopicNames: null, subscribedTopicRegex: "(?i)ORD.*" };
    await group.join("a", subscription);
    await group.awaitGroupEpoch(group.epochOf("a") + 1);
    await group.heartbeat("a");
    await group.delete();
    await group.join("b", subscription);
    await group.heartbeat("a", { subscribedTopicRegex: "" });
    await group.report("a", []);
    await group.heartbeat("b");
    await group.describe();
  },

  async offsets(group) {
    await group.commit("a", 1);
    await group.commit("", -1);
    await group.join("a");
    await group.join("b");
    await group.report("a", [0, 1]);
    await group.heartbeat("b");
    for (const memberId of ["a", "b", "unknown", ""]) {
      for (const epoch of [-1, 0, 1, 2, 3, 4]) {
        await group.commit(memberId, epoch, 0);
        await group.commit(memberId, epoch, 3);
        await group.commit(memberId, epoch, 0, 8);
        await group.fetchOffsets(memberId, epoch);
      }
    }
    await group.fetchOffsets();
  },

  async deletion(group) {
    await group.delete();
    await group.join("a");
    await group.commit("a", group.epochOf("a"), 3);
    await group.delete();
    await group.heartbeat("a", { memberEpoch: -1 });
    await group.commit("", -1);
    await group.describe();
    await group.delete();
    await group.fetchOffsets();
    await group.describe();
  },

  async migration(group) {
    await group.joinClassic();
    await group.heartbeat("a");
    await group.describe();
    await group.join("a");
    await group.describe();
    await group.pollClassic();
    await group.joinClassic();
    await group.pollClassic();
    await group.heartbeat("a");
    await group.describe();
    await group.heartbeat("a", { memberEpoch: -1 });
    await group.describe();
    await group.pollClassic();
    await group.joinClassic();
    await group.join("b", { instanceId: "classic" });
    await group.pollClassic();
    await group.describe();
  },

  async "offline-migration"(group) {
    await group.join("a");
    await group.commit("a", group.epochOf("a"));
    await group.heartbeat("a", { memberEpoch: -1 });
    await group.joinClassic();
    await group.describe();
    await group.remove("", "classic");
    await group.join("a");
    await group.fetchOffsets();
  },

  async mixed(group) {
    await group.join("a");
    await group.joinClassic({ protocolType: "connect" });
    await group.joinClassic({ metadata: GARBAGE });
    await group.joinClassic();
    await group.pollClassic();
    await group.report("a", [2, 3]);
    await group.pollClassic();
    await group.joinClassic();
    await group.describe();
  },

  async "other-protocol"(group) {
    await group.joinClassic({ protocolType: "connect" });
    await group.join("a");
    await group.pollClassic();
  },

  async "malformed-assignment"(group) {
    await group.joinClassic({ assignment: GARBAGE });
    await group.join("a");
    await group.pollClassic();
  },
};
