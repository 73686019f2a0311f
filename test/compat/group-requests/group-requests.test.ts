import { cp, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BrokerProcess } from "../../support/broker-process.ts";
import { killProcessesIn } from "../../support/child-processes.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { KafkaTools, tableRows } from "../../support/kafka-tools.ts";
import { moveTopic } from "../../support/move-topic.ts";
import { Probe, type Topic } from "../boundaries/probe.ts";
import { describeGroups, ScriptedGroup, TIMEOUT_MS } from "./scripted-group.ts";
import { MAX_GROUP_SIZE, SCRIPTS } from "./scripts.ts";

const CONFIG = {
  "offsets.topic.num.partitions": 1,
  "offsets.topic.replication.factor": 1,
  "offsets.commit.timeout.ms": TIMEOUT_MS,
  "group.initial.rebalance.delay.ms": 0,
  "group.consumer.assignment.interval.ms": 0,
  "group.consumer.max.size": MAX_GROUP_SIZE,
  "group.consumer.session.timeout.ms": TIMEOUT_MS,
  "group.consumer.max.session.timeout.ms": TIMEOUT_MS,
};

/** A broker that has run the scripts. */
interface Side {
  readonly port: number;
  readonly probe: Probe;
  readonly topic: Topic;
}

let folder: string;
let kafkaProcess: KafkaProcess;
let holdfastProcess: BrokerProcess;
let kafka: Side;
let holdfast: Side;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  [kafkaProcess, holdfastProcess] = await Promise.all([
    KafkaProcess.create({
      folder: join(folder, "kafka"),
      // An assignor that runs in the background would make the responses depend on timing.
      properties: { ...CONFIG, "group.consumer.assignor.offload.enable": "false" },
    }),
    startHoldfast(),
  ]);
  [kafka, holdfast] = await Promise.all([runScripts(kafkaProcess), runScripts(holdfastProcess)]);
});

afterAll(async () => {
  await killProcessesIn(folder);
  await rm(folder, { recursive: true });
});

function startHoldfast(): Promise<BrokerProcess> {
  const overrides = { ...CONFIG, "holdfast.profile": "kafka" };
  return BrokerProcess.start({ dataDirectory: join(folder, "holdfast"), overrides });
}

async function runScripts({ port }: { readonly port: number }): Promise<Side> {
  const probe = new Probe(port);
  const topic = await probe.createTopic("orders", {}, 4);
  await probe.awaitCoordinator();
  for (const [groupId, script] of Object.entries(SCRIPTS)) {
    await script(new ScriptedGroup(probe, topic, groupId));
  }
  return { port, probe, topic };
}

test.each(Object.keys(SCRIPTS))("%s: the responses are the same as Kafka's", (groupId) => {
  const steps = [...kafka.probe.outcomes.keys()].filter((step) => step.startsWith(`${groupId} `));
  const differences = steps
    .map((step) => ({
      step,
      kafka: kafka.probe.outcomes.get(step),
      holdfast: holdfast.probe.outcomes.get(step),
    }))
    .filter((outcomes) => outcomes.kafka !== outcomes.holdfast);
  expect(steps).not.toEqual([]);
  expect(differences).toEqual([]);
});

test.each([
  "--list --type consumer --state",
  "--describe --group reconciliation --verbose --offsets",
  "--describe --group fencing --verbose --members",
])("kafka-consumer-groups %s prints the same as for Kafka", async (line) => {
  const [expected, actual] = await Promise.all(
    [kafka, holdfast].map(async ({ port }) => {
      const tools = new KafkaTools({ bootstrap: `127.0.0.1:${port}` });
      return new Set(tableRows(await tools.run("kafka-consumer-groups", line.split(" ")), "GROUP"));
    }),
  );
  expect(expected!.size).toBeGreaterThan(1);
  expect(actual).toEqual(expected);
});

describe("after the brokers swap their __consumer_offsets partitions", () => {
  let written: unknown[];

  /** Omits the assignments: they refer to topics by id, and the other cluster has other ids. */
  async function groupsOf(probe: Probe): Promise<unknown> {
    return (await describeGroups(probe, Object.keys(SCRIPTS))).map((group) => ({
      ...group,
      members: group.members.map((member) => ({
        ...member,
        assignment: null,
        targetAssignment: null,
      })),
    }));
  }

  async function moveOffsets(from: string, to: string): Promise<void> {
    const topic = "__consumer_offsets";
    const metadata = await readFile(join(to, `${topic}-0`, "partition.metadata"), "utf8");
    const topicId = /topic_id: (\S+)/.exec(metadata)![1]!;
    await moveTopic({ from, to, topic, partition: 0, topicId, isClean: true });
  }

  beforeAll(async () => {
    written = [await groupsOf(holdfast.probe), await groupsOf(kafka.probe)];
    await Promise.all([kafkaProcess.stop(), holdfastProcess.stop()]);
    await cp(kafkaProcess.logDirectory, join(folder, "copy"), { recursive: true });
    await moveOffsets(join(folder, "holdfast"), kafkaProcess.logDirectory);
    await moveOffsets(join(folder, "copy"), join(folder, "holdfast"));
    [holdfastProcess] = await Promise.all([startHoldfast(), kafkaProcess.start()]);
  });

  /** Asserts that the broker at `port` has the groups of `writer`, and can continue one of them. */
  async function expectLoaded(port: number, writer: Side, groups: unknown): Promise<void> {
    const probe = new Probe(port);
    await probe.awaitCoordinator();
    expect(await groupsOf(probe)).toEqual(groups);
    // A member's previous epoch is valid only with partitions of its stored assignment.
    const [described] = await describeGroups(probe, ["offsets"]);
    const previous = { memberEpoch: described!.groupEpoch - 1 };
    const group = new ScriptedGroup(probe, writer.topic, "offsets");
    expect((await group.report("a", [0, 1, 2], previous)).errorMessage).toContain(
      "smaller member epoch",
    );
    expect((await group.report("a", [0, 1], previous)).errorCode).toBe(0);
    const { assignment } = await group.report("a", []);
    expect(new Set(assignment?.topicPartitions[0]?.partitions)).toEqual(new Set([0, 1]));
  }

  test("Kafka continues the groups that Holdfast wrote", async () => {
    await expectLoaded(kafkaProcess.port, holdfast, written[0]);
  });

  test("Holdfast continues the groups that Kafka wrote", async () => {
    await expectLoaded(holdfastProcess.port, kafka, written[1]);
  });
});
