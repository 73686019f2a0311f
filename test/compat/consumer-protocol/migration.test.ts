import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { START_TIMEOUT_MS, startNodes } from "../../support/clusters.ts";
import { CLIENTS } from "../../support/compatibility/clients.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { request } from "../transactions/requests.ts";
import { Application, PARTITION_COUNT } from "./application.ts";

const LIBRARIES = ["java", "librdkafka", "franz-go"] as const;

/** The member type in ConsumerGroupDescribe of a member that uses KIP-848 (KIP-1099). */
const CONSUMER_MEMBER = 1;

let cluster: Cluster;

beforeAll(async () => {
  const config = {
    "group.consumer.heartbeat.interval.ms": 200,
    "group.consumer.min.heartbeat.interval.ms": 200,
  };
  cluster = await startCluster({
    profile: "durable",
    nodes: 3,
    config,
    timeoutMs: START_TIMEOUT_MS,
  });
});

afterAll(() => cluster.close());

test("auto-committing consumers migrate to KIP-848 and back through coordinator failovers, and skip nothing", async () => {
  const group = "auto-commit";
  const { produced, processed } = await migrate(group, "cooperative-sticky", null);
  // A commit that meets a rebalance may fail, so a record may be processed twice.
  expect([...new Set(processed)]).toEqual(produced);
  const commits = await cluster.requests({ api: "OffsetCommit", group });
  for (const library of LIBRARIES) {
    const own = commits.filter((commit) => libraryOf(commit) === library);
    expect(
      own.map(({ errors }) => errors),
      library,
    ).toContainEqual([]);
    await verified(cluster, library, "consumerProtocol");
  }
});

test("transactional consumers migrate to KIP-848 and back through coordinator failovers, exactly once", async () => {
  const output = "copies";
  await cluster.createTopic(output);
  const { produced } = await migrate("transactional", "range", output);

  // `readTopic` needs a record at the end of the log, where there is a marker now.
  const kafka = kafkaClient(...cluster.brokers);
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  await producer.send({ topic: output, messages: [{ value: "end" }] });
  await producer.disconnect();
  const copies = (await readTopic(kafka, output)).map(({ value }) => value).sort();
  expect(copies).toEqual([...produced, "end"]);
  for (const library of LIBRARIES)
    await verified(cluster, library, "consumerProtocol", "transactions");
});

/**
 * Moves a running classic group to KIP-848 and back, one member at a time. Kills the coordinator of
 * the mixed group, and that of the migrated one.
 */
async function migrate(
  group: string,
  assignor: "range" | "cooperative-sticky",
  output: string | null,
) {
  await cluster.createTopic(group, { partitions: PARTITION_COUNT });
  await using application = new Application(cluster, group, output);
  const settle = async (): Promise<string[]> => {
    await application.untilBalanced();
    return expectProtocols(group, application);
  };
  const failOver = async (): Promise<void> => {
    const memberIds = await settle();
    const coordinator = await cluster.coordinatorOf({ group });
    await coordinator.kill();
    const killedMs = Date.now();
    await startNodes([coordinator]);
    await untilHeartbeats(group, application, killedMs);
    expect(await settle(), "the new coordinator knows the members").toEqual(memberIds);
    await cluster.waitUntilHealthy({ timeoutMs: START_TIMEOUT_MS });
  };

  for (const library of LIBRARIES) await application.deploy(library, assignor);
  await settle();
  await application.deploy("librdkafka", "consumer");
  await failOver();
  await application.deploy("java", "consumer");
  await application.deploy("franz-go", "consumer");
  await failOver();
  await application.deploy("librdkafka", assignor);
  await application.deploy("java", assignor);
  await settle();
  await application.deploy("franz-go", assignor);
  await settle();
  return await application.finish();
}

function migratedLibraries({ members }: Application) {
  return LIBRARIES.filter((library) => members.get(library)?.protocol === "consumer");
}

function libraryOf({ clientId }: { readonly clientId: string | null }) {
  return LIBRARIES.find((library) => CLIENTS[library].clientId.test(clientId ?? ""));
}

/**
 * Checks the group's type, and that no library has fallen back to the classic protocol. Returns the
 * ids of the members that use KIP-848.
 */
async function expectProtocols(group: string, application: Application): Promise<string[]> {
  const coordinator = await cluster.coordinatorOf({ group });
  const migrated = migratedLibraries(application);
  const listed = await request(coordinator, APIS.listGroups, 5, {
    statesFilter: [],
    typesFilter: [],
  });
  expect(listed.groups.find(({ groupId }) => groupId === group)?.groupType).toBe(
    migrated.length > 0 ? "consumer" : "classic",
  );
  const { groups } = await request(coordinator, APIS.consumerGroupDescribe, 1, {
    groupIds: [group],
    includeAuthorizedOperations: false,
  });
  const members = groups[0]!.members.filter(({ memberType }) => memberType === CONSUMER_MEMBER);
  expect(new Set(members.map(libraryOf))).toEqual(new Set(migrated));
  return members.map(({ memberId }) => memberId).sort();
}

/** Waits until every migrated member has sent a successful heartbeat after `sinceMs`. */
async function untilHeartbeats(
  group: string,
  application: Application,
  sinceMs: number,
): Promise<void> {
  await until(async () => {
    const senders = (await cluster.requests({ api: "ConsumerGroupHeartbeat", group }))
      .filter(({ timestampMs, errors }) => timestampMs > sinceMs && errors?.length === 0)
      .map(libraryOf);
    return migratedLibraries(application).every((library) => senders.includes(library));
  }, "the members have found the new coordinator");
}
