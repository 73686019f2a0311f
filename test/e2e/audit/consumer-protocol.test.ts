import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { request } from "../../compat/transactions/requests.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";
import {
  IDEMPOTENT,
  librdkafkaConsumer,
  librdkafkaProducer,
  PARTITIONS,
  type RecordingClient,
  TOPIC,
  waitForProgress,
} from "./clients.ts";
import { expectNoFindings, WAIT, withAdmin } from "./support.ts";

const CONSUMER_PROTOCOL = "group.protocol=consumer";

// The tests share a cluster. The first expects no findings, and the second causes some.
describe("a group with group.protocol=consumer", () => {
  let cluster: Cluster;
  let producer: RecordingClient;

  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      // The heartbeat interval keeps its default, because librdkafka also uses it as the request's timeout.
      config: { "offsets.topic.num.partitions": 1, "group.consumer.assignment.interval.ms": 0 },
      topics: { [TOPIC]: { partitions: PARTITIONS.length } },
      ...WAIT,
    });
    producer = librdkafkaProducer(cluster, IDEMPOTENT);
  });

  afterAll(async () => {
    await producer[Symbol.asyncDispose]();
    await cluster.close();
  });

  /** Returns the committed offset of each partition, or -1. */
  const committedOffsets = async (groupId: string): Promise<number[]> => {
    const [topic] = await withAdmin(cluster, (admin) =>
      admin.fetchOffsets({ groupId, topics: [TOPIC] }),
    );
    return PARTITIONS.map((index) =>
      Number(topic!.partitions.find(({ partition }) => partition === index)?.offset ?? -1),
    );
  };

  /** Waits until the group has committed a higher offset in each partition. */
  const waitForCommits = async (groupId: string): Promise<void> => {
    const earlier = await committedOffsets(groupId);
    await until(
      async () =>
        (await committedOffsets(groupId)).every((offset, index) => offset > earlier[index]!),
      `group ${groupId} has committed`,
    );
  };

  /**
   * Removes the group's members, as the end of their sessions would. An injected error would not fence
   * a member: if that heartbeat times out, the client never reads the error, and the next one succeeds.
   */
  const expelMembers = (groupId: string): Promise<void> =>
    retryUntilSuccess(async () => {
      const coordinator = await cluster.coordinatorOf({ group: groupId, ...WAIT });
      const { groups } = await request(coordinator, APIS.consumerGroupDescribe, 1, {
        groupIds: [groupId],
        includeAuthorizedOperations: false,
      });
      const members = groups[0]!.members.map(({ memberId }) => ({
        memberId,
        groupInstanceId: null,
        reason: null,
      }));
      expect(
        await request(coordinator, APIS.leaveGroup, 4, { groupId, memberId: "", members }),
      ).toMatchObject({ errorCode: 0, members: [{ errorCode: 0 }] });
    });

  test("survives the group faults without a finding", async () => {
    const group = "billing";
    await using consumer = librdkafkaConsumer(cluster, group, CONSUMER_PROTOCOL);
    await waitForProgress([consumer]);

    const loading = {
      api: "ConsumerGroupHeartbeat",
      action: "error",
      error: "COORDINATOR_LOAD_IN_PROGRESS",
    } as const;
    const otherFault = await cluster.injectRequestFault({ group: "other", ...loading });
    const fault = await cluster.injectRequestFault({ group, times: 1, ...loading });
    await fault.waitForHit(WAIT);
    expect(await otherFault.hits()).toBe(0);

    await expelMembers(group);
    // A commit shows that the consumer has joined again and has its offsets. librdkafka would not retry
    // an OffsetFetch that met the move below: https://github.com/confluentinc/librdkafka/issues/5586
    await waitForCommits(group);
    await cluster.moveCoordinator({ group, ...WAIT });
    const storm = await cluster.scenario("rebalance-storm", { group, ...WAIT });
    expect(storm.steps).toEqual(Array(2).fill(`Group "${group}" rebalanced.`));
    await waitForProgress([consumer]);
    expect(await cluster.scenario("coordinator-failover", { group, ...WAIT })).toMatchObject({
      metTraffic: true,
    });
    await waitForProgress([consumer]);
    await waitForCommits(group);
    await retryUntilSuccess(async () => {
      const { adminUrl } = await cluster.coordinatorOf({ group, ...WAIT });
      const metrics = await (await fetch(`${adminUrl}/metrics`)).text();
      expect(metrics).toContain(`kafka_consumergroup_members{consumergroup="${group}"} 1\n`);
      expect(metrics).toContain(`kafka_consumergroup_lag_sum{consumergroup="${group}"`);
    });
    await consumer.finish();
    expect(await cluster.requests({ api: "JoinGroup" })).toEqual([]);

    expectNoFindings(await cluster.audit(WAIT));
    // The audit sees what the consumer has fetched, and not what it has processed.
    for (const partition of PARTITIONS) {
      const records = consumer.records().filter((each) => each.partition === partition);
      const offsets = [...new Set(records.map(({ offset }) => offset))];
      expect(offsets).toEqual(offsets.map((_, index) => index));
    }
  });

  test("skips records that only another group has fetched, and revokes a partition in a rebalance", async () => {
    const group = "latecomers";
    await using other = librdkafkaConsumer(cluster, "shipping", CONSUMER_PROTOCOL);
    await waitForProgress([other]);
    const java = new KafkaTools({ bootstrap: cluster.bootstrapServers }).start(
      "kafka-verifiable-consumer",
      [
        "--topic",
        TOPIC,
        "--group-id",
        group,
        "--group-protocol",
        "consumer",
        "--reset-policy",
        "latest",
        "--verbose",
      ],
      cluster.dataDir,
    );
    onTestFinished(() => java.kill());
    const firstOffsetOf = (partition: number) =>
      java.named("record_data").find((record) => record["partition"] === partition)?.["offset"];
    await until(
      () => PARTITIONS.every((each) => firstOffsetOf(each) !== undefined),
      "Java has consumed",
    );
    await waitForCommits(group);

    expect(java.named("partitions_revoked")).toEqual([]);
    await cluster.rebalance(group, WAIT);
    await until(() => java.named("partitions_revoked").length > 0, "Java has revoked a partition");
    // Version 10 names the topic only by its id.
    expect(
      await cluster.requests({ api: "OffsetCommit", group, topic: TOPIC, limit: 1 }),
    ).toMatchObject([{ apiVersion: 10 }]);
    await java.stop();

    const { findings } = await cluster.audit(WAIT);
    expect(findings.toSorted((a, b) => a.partition! - b.partition!)).toMatchObject(
      PARTITIONS.map((partition) => ({
        kind: "skipped",
        group,
        partition,
        count: firstOffsetOf(partition),
      })),
    );
  });

  test("gets a warning of redelivery if it restarts without having committed", async () => {
    const config = [CONSUMER_PROTOCOL, "client.id=forgetful", "enable.auto.commit=false"];
    for (let run = 0; run < 2; run += 1) {
      await using consumer = librdkafkaConsumer(cluster, "forgetful", ...config);
      await waitForProgress([consumer]);
      await consumer.finish();
    }
    const { warnings } = await cluster.audit(WAIT);
    expect(warnings.find(({ code }) => code === "redelivery")?.clientIds).toContain("forgetful");
  });
});
