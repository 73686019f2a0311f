// Which configs lose acknowledged records under which failure? In each test, several writers produce
// to a topic each. Node 1 leads all these topics, nodes 2 and 3 follow, and node 4 is the controller.
//
// `onKafka` is what Kafka does with a writer's acknowledged records: it "keeps" them all, it "loses"
// some, or a "race" decides. Holdfast's durable profile is safer than Kafka. `unless` names the
// assumption that can prevent the loss there, and that its audit must then report.
import { describe } from "vitest";
import { cluster, isApacheKafka, test } from "./experiment.js";

const MIN_ISR_1 = { "min.insync.replicas": 1 };
const MIN_ISR_2 = { "min.insync.replicas": 2 };
const UNCLEAN = { "unclean.leader.election.enable": true };
const NO_POWER_LOSS = "Apache Kafka cannot lose power here: a killed JVM keeps its page cache";

const leader = cluster.node(1);

describe("all replicas are in sync", () => {
  // A record is lost only if the crash comes between its acknowledgement and its replication.
  test("the leader is killed", async ({ experiment }) => {
    await experiment.start([
      { acks: 0, onKafka: "race", unless: "failover" },
      { acks: 1, producers: 10, onKafka: "race", unless: "failover" },
      { acks: "all", onKafka: "keeps" },
    ]);
    await leader.kill();
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  // Clients still reach the old leader. When it rejoins, it truncates what it has accepted alone.
  test("the leader is isolated from all nodes", async ({ experiment }) => {
    await experiment.start([
      { acks: 1, onKafka: "loses", unless: "failover" },
      { acks: "all", onKafka: "keeps" },
    ]);
    await cluster.isolate(leader);
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  // The followers move to a new leader, and the old leader does not learn of it.
  test("the leader cannot reach the controller", async ({ experiment }) => {
    await experiment.start([
      { acks: 1, onKafka: "loses", unless: "failover" },
      { acks: "all", onKafka: "keeps" },
    ]);
    await cluster.partitionNetwork([1], [4]);
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  // A follower that lags by 5 seconds is still in sync, so it can become the leader. It fetches
  // again only once the last response has arrived, and the kill comes before that.
  test("the followers are slow, and the leader is killed", async ({ experiment }) => {
    await experiment.start([
      { acks: 1, onKafka: "loses", unless: "failover" },
      { acks: "all", onKafka: "keeps" },
    ]);
    await cluster.degrade({ from: 1, to: 2, latencyMs: 5000 });
    await cluster.degrade({ from: 1, to: 3, latencyMs: 5000 });
    await experiment.waitForWrites(20, { acks: 1 });
    await leader.kill();
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  // Kafka acknowledges before it fsyncs, also with flush.ms.
  test("all nodes lose power", async ({ experiment, skip }) => {
    skip(isApacheKafka, NO_POWER_LOSS);
    await experiment.start([
      { acks: "all", config: MIN_ISR_2, onKafka: "loses", unless: "fsync" },
      {
        acks: "all",
        config: { ...MIN_ISR_2, "flush.ms": 1000 },
        onKafka: "loses",
        unless: "fsync",
      },
    ]);
    await cluster.powerOff();
    await experiment.recoverAndCheck();
  });
});

// With min.insync.replicas=1, which is Kafka's default, acks=all now means one copy.
describe("the leader is the last in-sync replica", () => {
  // The copy survives, but an unclean election does not wait for it.
  const ELECTION_CASES = [
    { acks: "all", config: UNCLEAN, onKafka: "loses", unless: "min-isr" },
    { acks: "all", config: { ...MIN_ISR_1, ...UNCLEAN }, onKafka: "loses" },
    { acks: "all", config: MIN_ISR_1, onKafka: "keeps" },
    { acks: "all", config: { ...MIN_ISR_2, ...UNCLEAN }, onKafka: "keeps" },
  ];

  test("the leader is killed", async ({ experiment }) => {
    await experiment.start(ELECTION_CASES);
    await shrinkIsrToLeader(experiment);
    await leader.kill();
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  // The scenario of Aphyr's analysis.
  test("the leader is isolated from all nodes", async ({ experiment }) => {
    await experiment.start(ELECTION_CASES);
    await shrinkIsrToLeader(experiment);
    await cluster.isolate(leader);
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  test("the leader loses power", async ({ experiment, skip }) => {
    skip(isApacheKafka, NO_POWER_LOSS);
    await experiment.start([
      { acks: "all", onKafka: "loses", unless: "min-isr" },
      { acks: "all", config: MIN_ISR_1, onKafka: "loses", unless: "fsync" },
      { acks: "all", config: MIN_ISR_2, onKafka: "keeps" },
    ]);
    await shrinkIsrToLeader(experiment);
    await leader.powerOff();
    await experiment.waitUntilDeposed(leader);
    await experiment.recoverAndCheck();
  });

  test("the leader loses its disk", async ({ experiment }) => {
    await experiment.start([
      { acks: "all", onKafka: "loses", unless: "min-isr" },
      { acks: "all", config: MIN_ISR_1, onKafka: "loses" },
      { acks: "all", config: MIN_ISR_2, onKafka: "keeps" },
    ]);
    await shrinkIsrToLeader(experiment);
    await leader.wipeDisk();
    await experiment.waitUntilDeposed(leader);
    // Kafka elects the empty replica. The durable profile leaves that partition offline instead.
    await experiment.recoverAndCheck({ forceElections: cluster.profile !== "kafka" });
  });
});

/** Disconnects the followers until they have left the ISR, and lets the leader accept writes alone. */
async function shrinkIsrToLeader(experiment) {
  await cluster.partitionNetwork([1], [2, 3]);
  await experiment.waitForIsr({ size: 1 });
  await experiment.waitForWrites(100);
}
