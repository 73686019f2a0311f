// The application of an experiment. It creates its topics, and writes to each with kafkajs until it is
// stopped. Its file of acknowledgements is what the lab holds the cluster to.
import { appendFileSync, openSync } from "node:fs";
import kafkajs from "kafkajs";
import { assert, must } from "../../../src/base/assert.ts";
import { delay, SystemClock } from "../../../src/base/clock.ts";
import { ignore } from "../../../src/base/ignore.ts";
import { Connection } from "../../../src/client/connection.ts";
import { REPLICAS, topicConfigOf } from "../../../src/lab/matrix/cells.ts";
import type { CellTopic } from "../../../src/lab/matrix/grid.ts";
import type { WriterAck } from "./observe.ts";
import { FLUSH_INTERVAL_MS, NODE_OF } from "./plan.ts";
import { APIS } from "../../../src/protocol/apis.ts";

/** The program's only argument, as JSON. */
export interface WriterJob {
  readonly topics: readonly CellTopic[];
  readonly ackFile: string;
}

const PAUSE_MS = 10;
/** Request and connection timeout. */
const TIMEOUT_MS = 1_500;
/** After this time without an ack, the client is replaced by one that bootstraps from another broker. */
const RENEWAL_MS = 2_000;
const SETUP_TIMEOUT_MS = 60_000;
const SAFE_DOWNGRADE = 2;

const clock = new SystemClock();
// The lab is our own program, so its argument needs no validation.
const job = JSON.parse(must(process.argv[2], "the job must be given")) as WriterJob;
/** The addresses of L, F1 and F2. */
const brokers = must(process.env["KAFKA_BOOTSTRAP_SERVERS"], "the run must name brokers").split(
  ",",
);
const ackFile = openSync(job.ackFile, "w");

await createTopics(job.topics);
await Promise.all(job.topics.map(write));

/** Uses our own client, because kafkajs cannot disable eligible leader replicas. */
async function createTopics(topics: readonly CellTopic[]): Promise<void> {
  const { hostname: host, port } = new URL(`kafka://${brokers[0]}`);
  const client = await Connection.open(
    { host, port: Number(port) },
    { clientId: "lab", timeoutMs: SETUP_TIMEOUT_MS },
  );
  const options = { timeoutMs: SETUP_TIMEOUT_MS, validateOnly: false };
  if (topics.some(({ config }) => !config.isElrEnabled)) {
    const feature = "eligible.leader.replicas.version";
    const update = {
      feature,
      maxVersionLevel: 0,
      allowDowngrade: false,
      upgradeType: SAFE_DOWNGRADE,
    };
    const request = { featureUpdates: [update], ...options };
    const { errorCode } = await client.send(APIS.updateFeatures, 2, request);
    assert(errorCode === 0, "eligible leader replicas must be disabled", () => ({ errorCode }));
  }
  const { topics: results } = await client.send(APIS.createTopics, 7, {
    topics: topics.map(({ name, config }) => ({
      name,
      numPartitions: -1,
      replicationFactor: -1,
      // List F2 before F1, so that an unclean election picks the most outdated replica.
      assignments: [{ partitionIndex: 0, brokerIds: [NODE_OF.L, NODE_OF.F2, NODE_OF.F1] }],
      configs: Object.entries(topicConfigOf(config, FLUSH_INTERVAL_MS)).map(([key, value]) => ({
        name: key,
        value,
      })),
    })),
    ...options,
  });
  const failure = results.find(({ errorCode }) => errorCode !== 0);
  assert(failure === undefined, "the topics must be created", () => ({ failure }));
  client.close();
}

/**
 * Produces 0, 1, 2, … without retries, which would create duplicates. kafkajs fetches metadata from the
 * broker it is connected to, which may be a deposed leader, so a stuck client is replaced.
 */
async function write({ name: topic, config: { acks } }: CellTopic): Promise<never> {
  let count = 0;
  let responder = "";
  for (let clientCount = 0; ; clientCount += 1) {
    const producer = new kafkajs.Kafka({
      brokers: [must(brokers[clientCount % brokers.length], "a broker address must exist")],
      logLevel: kafkajs.logLevel.NOTHING,
      requestTimeout: TIMEOUT_MS,
      connectionTimeout: TIMEOUT_MS,
      retry: { initialRetryTime: 50, maxRetryTime: 200, retries: 2 },
    }).producer({ retry: { retries: 0 }, metadataMaxAge: 1_000, allowAutoTopicCreation: false });
    const unsubscribe = producer.on(producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === "Produce") responder = payload.broker;
    });
    const isConnected = await producer.connect().then(
      () => true,
      () => false,
    );
    for (let lastAckMs = clock.nowMs(); isConnected && clock.nowMs() - lastAckMs < RENEWAL_MS;) {
      const value = String(count++);
      const record = { topic, acks: acks === "all" ? -1 : acks, timeout: TIMEOUT_MS };
      // A record without an ack may or may not be in the log.
      const [sent] = await producer
        .send({ messages: [{ partition: 0, value }], ...record })
        .catch(() => []);
      if (sent !== undefined) {
        const ackedBy = must(
          REPLICAS[brokers.indexOf(responder)],
          "a known broker must have responded",
        );
        const ack: WriterAck = {
          topic,
          value,
          offset: Number(sent.baseOffset),
          ackedMs: clock.wallMs(),
          ackedBy,
        };
        appendFileSync(ackFile, `${JSON.stringify(ack)}\n`);
        lastAckMs = clock.nowMs();
      }
      // L gets no pause, so that the fault follows an ack closely whenever it strikes.
      if (sent === undefined || responder !== brokers[0]) await delay(clock, PAUSE_MS);
    }
    unsubscribe();
    void producer.disconnect().catch(ignore);
    await delay(clock, PAUSE_MS);
  }
}
