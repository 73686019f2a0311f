// Scenarios in which an operator changes a topic or a broker that is in use.
import { must } from "../../base/assert.ts";
import { isInternalTopic } from "../../protocol/topic-names.ts";
import type { Removal } from "../model/application.ts";
import {
  attractCoordinators,
  FETCHES,
  forServices,
  partitionOf,
  rebalance,
  WRITES,
} from "../steps/steps.ts";
import type { ClusterOverview, HeldRequest, TopicOverview } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun } from "../model/types.ts";

/** How long clients work with a changed cluster before the next change. */
const WORK_MS = 500;
/** How long a consumer may take to be assigned a new partition: a few heartbeats, and a rebalance. */
const DISCOVERY_MS = 15_000;
/** How long to wait for inputs. While the application is behind, the feed sends only two per second. */
const INPUT_WAIT_MS = 10_000;
/** Enough for two instances with a fetch at each of three brokers. */
const MAX_DISCONNECTS = 6;
const FETCHES_AND_LOOKUPS = ["Fetch", "ListOffsets"] as const;
const TRUNCATED_COUNT = 2;
/** A few inputs for each partition. */
const FEW_INPUTS = Array.from({ length: 9 }, () => null);

export const REASSIGNMENT: Scenario = {
  description: "The partition is reassigned to replicas that do not include its leader, and back.",
  estimatedMs: 1_500,
  apis: [...WRITES, ...FETCHES],
  needs: ["admin"],
  isDefault: forServices,
  appliesTo: ({ brokerCount }) => brokerCount > 1,
  async play(run, request) {
    const { topic, partition, leader } = request;
    const overview = await run.overview();
    const spare = overview.brokerIds.filter((id) => !request.replicas.includes(id)).slice(0, 1);
    const replicas = [...spare, ...request.replicas.filter((id) => id !== leader)];
    const { minInsyncReplicas } = topicOf(overview, topic);
    if (replicas.length < Math.min(minInsyncReplicas, request.replicas.length)) {
      run.skip(`${partitionOf(request)} would have too few replicas without node ${leader}.`);
      return;
    }
    await run.inject({ kind: "reassign", topic, partition, replicas });
    run.log(
      `${partitionOf(request)} was reassigned from node ${leader} to ${replicas.join(", ")}.`,
    );
    await run.allowTraffic(WORK_MS);
  },
};

export const ADDED_INPUT_PARTITION: Scenario = {
  description:
    "A topic that the application reads gets another partition, which has records before a consumer finds it.",
  estimatedMs: 6_000,
  apis: FETCHES,
  needs: ["requests", "admin"],
  isDefault: ({ hasTopicFeed }) => hasTopicFeed,
  isQuick: true,
  stage: "irreversible",
  async play(run, first) {
    const { topic } = (await fetchOfInput(run, first)) ?? first;
    const overview = await run.overview();
    if (overview.groups.length === 0) {
      run.skip(`Topic ${topic} got no partition, because no consumer group subscribes to it.`);
      return;
    }
    // Offset lookups are held from before the partition exists until it has input, so no consumer can find it empty.
    await run.next(FETCHES_AND_LOOKUPS, 0, { topic });
    const partition = await addPartition(run, overview, topic);
    if (partition === null) return;
    await disconnectConsumers(run, topic);
    // Other clients refresh their metadata when they compute an assignment.
    const rebalanceAll = async (): Promise<void> => {
      for (const group of overview.groups) await rebalance(run, group, { keepsHolding: true });
    };
    const [isFound] = await Promise.all([feedAtLookup(run, topic, partition), rebalanceAll()]);
    if (isFound) return;
    // If the change has stopped the consumers, it has hit, and a replay needs this step.
    if ((await run.next(FETCHES, undefined, { topic })) === null)
      run.log(`No consumer fetches from topic ${topic} any more.`);
    else
      run.skip(
        `No consumer noticed the new partition ${topic}-${partition} within ${DISCOVERY_MS / 1000} s, so it got no input. ` +
          "With auto.offset.reset=latest, a consumer skips all that is written there until it does. " +
          "To test that, lower the client's metadata.max.age.ms.",
      );
  },
};

export const ADDED_OUTPUT_PARTITION: Scenario = {
  description: "A topic that the application writes gets another partition, and its leaders move.",
  estimatedMs: 1_500,
  apis: WRITES,
  needs: ["admin"],
  async play(run, { topic }) {
    const overview = await run.overview();
    if ((await addPartition(run, overview, topic)) === null) return;
    await run.allowTraffic();
    await moveEachLeader(run, topicOf(overview, topic));
    await run.allowTraffic(WORK_MS);
  },
};

export const NEW_BROKER_ADDRESS: Scenario = {
  description: "A broker that is a leader and a coordinator restarts at another address.",
  estimatedMs: 6_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["admin", "processes"],
  appliesTo: ({ brokerCount, hasFixedAddresses }) => brokerCount > 1 && !hasFixedAddresses,
  async play(run) {
    const overview = await run.overview();
    // It is always the same broker, so that the other bootstrap addresses stay valid.
    const [node, other] = overview.brokerIds.toReversed();
    if (node === undefined || other === undefined) {
      run.skip("The application could not find the only broker at another address.");
      return;
    }
    const attractClients = async (): Promise<void> => {
      for (const { name: topic, replicas } of overview.topics) {
        const partition = replicas.findIndex((ids) => ids.includes(node));
        if (partition >= 0 && !isInternalTopic(topic))
          await run.inject({ kind: "move-leader", topic, partition, to: node });
      }
      await attractCoordinators(run, overview.groups, node);
    };
    await run.allowTraffic();
    await attractClients();
    await run.allowTraffic(WORK_MS);
    await run.inject({ kind: "change-address", node });
    run.log(`Node ${node} restarted with another port. Its old port rejects connections.`);
    await run.waitUntilHealthy();
    await attractClients();
    await run.allowTraffic(WORK_MS);
  },
};

export const TRUNCATION: Scenario = {
  description:
    "An unclean election removes records that a consumer has read, and new records take their offsets.",
  estimatedMs: 15_000,
  apis: FETCHES,
  needs: ["admin", "processes", "application"],
  // Clients without KIP-320 always skip records here, which a topic without unclean elections never asks of them.
  isExplored: ({ allowsUncleanElection }) => allowsUncleanElection,
  appliesTo: ({ brokerCount, hasTopicFeed }) => brokerCount > 2 && hasTopicFeed,
  async play(run, first) {
    const { feed } = run;
    const fetch = await fetchOfInput(run, first);
    const follower = fetch?.replicas.find((id) => id !== fetch.leader);
    if (feed === null || fetch === null || follower === undefined) {
      run.skip("The application does not read a replicated topic that the feed writes.");
      return;
    }
    const { topic, partition, leader } = fetch;
    await run.allowTraffic();
    // The third broker is needed for the controller quorum, and must not have the records.
    await run.inject({
      kind: "configure-topic",
      topic,
      config: { "min.insync.replicas": "1", "unclean.leader.election.enable": "false" },
    });
    await run.inject({ kind: "reassign", topic, partition, replicas: [leader, follower] });
    const replicatedCount = feed.inputCount(partition);
    await run.inject({ kind: "stop", nodes: [follower] });
    await feed.waitForInputs(
      partition,
      feed.inputCount(partition) + TRUNCATED_COUNT,
      INPUT_WAIT_MS,
    );
    run.log(
      `Node ${follower} stopped, and node ${leader} took inputs to ${partitionOf(fetch)} alone.`,
    );
    // The application has delivered all that is about to be lost, so no accepted id goes missing with it.
    await feed.whileDrained(async () => {
      await run.next(FETCHES, 0);
      await run.inject({ kind: "stop", nodes: [leader] });
      await run.inject({ kind: "start", nodes: [follower], wait: false });
      await run.inject({ kind: "elect-unclean", topic, partition });
    });
    run.log(`Node ${leader} stopped, and node ${follower} was elected without those inputs.`);
    // Fetches stay held until the consumer's position is within the log again.
    const count = feed.inputCount(partition);
    await feed.waitForInputs(partition, 2 * count - replicatedCount + 1, 2 * INPUT_WAIT_MS);
    run.log("New inputs took their offsets.");
  },
};

export const RETENTION = removing(
  "records",
  "Retention passes the position of a consumer that is behind.",
  (topic) =>
    `The records of topic ${topic} were deleted, including some that no consumer had fetched.`,
);

export const RECREATED_TOPIC = removing(
  "topic",
  "The input topic is deleted and created again, so its offsets start at zero.",
  (topic) => `Topic ${topic} was deleted and created again.`,
);

/** Defines a scenario that removes input under a consumer. The input that follows is there before the consumer notices. */
function removing(
  removal: Removal,
  description: string,
  sentence: (topic: string) => string,
): Scenario {
  return {
    description,
    apis: FETCHES,
    needs: ["requests", "admin"],
    isOnInput: true,
    appliesTo: ({ hasTopicFeed }) => hasTopicFeed,
    stage: "irreversible",
    async play(run, first) {
      const { feed } = run;
      const fetch = await fetchOfInput(run, first);
      if (feed === null || fetch === null) {
        run.skip("The application does not read a topic that the feed writes.");
        return;
      }
      const { topic } = fetch;
      await run.allowTraffic();
      // A consumer notices a new topic only if its position is beyond the inputs that are there at first.
      for (const { topic: name, partition } of await run.partitions())
        if (name === topic && feed.inputCount(partition) > 0)
          await feed.waitForInputs(partition, FEW_INPUTS.length + 1, INPUT_WAIT_MS);
      await feed.whileDrained(async () => {
        await run.next(FETCHES, undefined, { topic });
        // The first inputs complete the fetches that already wait at the brokers.
        await feed.send(FEW_INPUTS);
        await feed.send(FEW_INPUTS);
        await feed.remove(removal);
        run.log(sentence(topic));
        await feed.send(FEW_INPUTS);
        // No client could notice a new topic that has grown past its position, so the feed waits for the reset.
        await run.next(["ListOffsets"], DISCOVERY_MS, { topic });
        await run.allowTraffic(WORK_MS);
      });
    },
  };
}

/** Returns a held fetch from the feed's topic, or null if there is none. */
async function fetchOfInput(run: ScenarioRun, first: HeldRequest): Promise<HeldRequest | null> {
  const topic = run.feed?.topic ?? undefined;
  if (topic === undefined) return null;
  return topic === first.topic ? first : run.next(FETCHES, undefined, { topic });
}

/**
 * Feeds a new partition while a consumer's lookup of its offset is held, and resolves with whether there was a lookup.
 * Feeding it any earlier would make a correct consumer that refreshes its metadata every five minutes look stalled.
 */
async function feedAtLookup(run: ScenarioRun, topic: string, partition: number): Promise<boolean> {
  const lookup = await run.next(["ListOffsets"], DISCOVERY_MS, { topic, partition });
  if (lookup !== null && run.feed?.topic === topic) {
    run.feed.usePartitions(partition + 1);
    if (await run.feed.waitForInputs(partition, 1, INPUT_WAIT_MS))
      run.log("The feed wrote to it before a consumer had looked up where to start.");
    else
      run.skip(
        `No input went to the new partition ${topic}-${partition} in time. Use more keys or a higher rate.`,
      );
  }
  await run.allowTraffic();
  return lookup !== null;
}

/** Returns the index of the new partition, or null if no operator would add one. */
async function addPartition(
  run: ScenarioRun,
  overview: ClusterOverview,
  topic: string,
): Promise<number | null> {
  const { replicas, isCompacted } = topicOf(overview, topic);
  if (isCompacted || keepsStateByPartition(run, overview)) {
    run.skip(`Topic ${topic} got no partition, because state depends on its partition count.`);
    return null;
  }
  await run.inject({ kind: "add-partitions", topic });
  run.log(`Partition ${topic}-${replicas.length} was added.`);
  return replicas.length;
}

/**
 * Whether the application restores state from a topic beside the input of its group. Such a changelog must have as many
 * partitions as the input, and so must a repartition topic of Kafka Streams, which the group itself reads.
 */
function keepsStateByPartition(run: ScenarioRun, overview: ClusterOverview): boolean {
  // A group that stores its offsets elsewhere never looks up those of its input.
  // The reader of a sink may be a driver.
  const known = [run.feed?.topic, ...(run.output?.topics ?? [])];
  const hasTable = overview.topicsReadWithoutGroup.some((topic) => !known.includes(topic));
  return (
    (overview.groups.length > 0 && hasTable) ||
    overview.topics.some(({ name }) => name.endsWith("-repartition"))
  );
}

/**
 * Closes the connections of a topic's held fetches, which makes a Java consumer refresh its metadata. A leader
 * move need not, because the response names the new leader (KIP-951). Offset lookups stay held.
 */
async function disconnectConsumers(run: ScenarioRun, topic: string): Promise<void> {
  for (let count = 0; count < MAX_DISCONNECTS; count += 1) {
    const request = await run.next(FETCHES_AND_LOOKUPS, WORK_MS, { topic });
    if (request?.api !== "Fetch") return;
    await run.failRequest(request, { action: "drop-request" });
  }
}

/** Moves the leaders of a topic one after another, which makes its producers refresh their metadata. */
async function moveEachLeader(
  run: ScenarioRun,
  { name: topic, replicas }: TopicOverview,
): Promise<void> {
  for (const [partition, { length }] of replicas.entries())
    if (length > 1) await run.inject({ kind: "move-leader", topic, partition });
}

function topicOf({ topics }: ClusterOverview, topic: string): TopicOverview {
  return must(
    topics.find(({ name }) => name === topic),
    "the topic must exist",
  );
}
