import { ZERO_UUID } from "../../../src/base/ids.ts";
import { type Random, randomBelow, SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { call, errorCodes } from "./brokers.ts";
import { type LiveBroker, startBroker } from "./live-broker.ts";
import { pick } from "./mutate.ts";
import type { Tally } from "./tally.ts";

const CLIENTS = 12;
const TIMEOUT_MS = 10_000;
const TOPIC_RESOURCE = 2;

/** The partition that a request names. Its topic may not exist. */
interface Target {
  readonly broker: LiveBroker;
  readonly random: Random;
  readonly name: string;
  readonly partitionIndex: number;
}

type Send = (target: Target) => Promise<unknown>;

/**
 * Sends valid requests for the same few partitions concurrently, while their topics are deleted,
 * created again, reconfigured and moved between log directories. Each request must get a response,
 * and the broker must not fail an assertion or log an error. The seed does not fix the interleaving.
 */
export async function fuzzRaces(
  tally: Tally,
  options: { readonly seed: string; readonly count: number },
): Promise<void> {
  const broker = await startBroker((text) => tally.violation(text));
  const random = new SeededRandom(`${options.seed}/races`);
  let sentCount = 0;
  const runClient = async (): Promise<void> => {
    while (sentCount++ < options.count && tally.violations.length === 0) {
      const send = pick(random, randomBelow(random, 5) === 0 ? CHANGES : USES);
      const name = pick(random, ["a", "b"]);
      try {
        const response = await send({ broker, random, name, partitionIndex: pick(random, [0, 1]) });
        for (const code of errorCodes(response)) tally.outcome(errorName(code));
      } catch (error) {
        tally.violation(`a valid request failed: ${String(error)}`);
      }
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
  await broker.close();
}

const CONFIGS = [
  { name: "segment.ms", value: "1" },
  { name: "index.interval.bytes", value: "0" },
  { name: "flush.messages", value: "1" },
  { name: "cleanup.policy", value: "compact,delete" },
  { name: "compression.type", value: "gzip" },
  { name: "message.timestamp.type", value: "LogAppendTime" },
];

const createTopic: Send = ({ broker, random, name }) => {
  const configs = CONFIGS.filter(() => randomBelow(random, 2) === 0);
  const topics = [{ name, numPartitions: 2, replicationFactor: 1, assignments: [], configs }];
  return call(broker, APIS.createTopics, 7, { topics, timeoutMs: TIMEOUT_MS });
};

const deleteTopic: Send = ({ broker, name }) => {
  const topics = [{ name, topicId: ZERO_UUID }];
  return call(broker, APIS.deleteTopics, 6, { topics, timeoutMs: TIMEOUT_MS });
};

const alterConfig: Send = ({ broker, random, name }) => {
  const configs = [{ configOperation: randomBelow(random, 2), ...pick(random, CONFIGS) }];
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: name, configs }];
  return call(broker, APIS.incrementalAlterConfigs, 1, { resources, validateOnly: false });
};

const moveReplica: Send = ({ broker, random, name, partitionIndex }) => {
  const topics = [{ name, partitions: [partitionIndex] }];
  const dirs = [{ path: pick(random, broker.logDirs), topics }];
  return call(broker, APIS.alterReplicaLogDirs, 2, { dirs });
};

const deleteRecords: Send = ({ broker, random, name, partitionIndex }) => {
  const topics = [{ name, partitions: [{ partitionIndex, offset: randomBelow(random, 4) - 1 }] }];
  return call(broker, APIS.deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS });
};

const produce: Send = ({ broker, random, name, partitionIndex: index }) => {
  const records = buildBatch({
    timestampMs: Date.now() - randomBelow(random, 100),
    records: [{ key: random.bytes(1), value: random.bytes(100) }],
    compression: pick(random, ["none", "gzip"]),
  });
  return call(broker, APIS.produce, 9, {
    transactionalId: null,
    acks: pick(random, [1, -1]),
    timeoutMs: TIMEOUT_MS,
    topicData: [{ name, partitionData: [{ index, records }] }],
  });
};

const writeMarker: Send = ({ broker, name, partitionIndex }) => {
  const topics = [{ name, partitionIndexes: [partitionIndex] }];
  const marker = { producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, transactionResult: false };
  return call(broker, APIS.writeTxnMarkers, 1, { markers: [{ topics, ...marker }] });
};

const fetchRecords: Send = ({ broker, random, name, partitionIndex: partition }) => {
  const partitions = [{ partition, fetchOffset: randomBelow(random, 4), partitionMaxBytes: 4096 }];
  return call(broker, APIS.fetch, 12, {
    maxWaitMs: 5,
    minBytes: pick(random, [1, 4096]),
    isolationLevel: randomBelow(random, 2),
    topics: [{ topic: name, partitions }],
    forgottenTopicsData: [],
  });
};

const listOffsets: Send = ({ broker, random, name, partitionIndex }) => {
  const timestamp = pick(random, [-3n, -2n, -1n, 0n, BigInt(Date.now())]);
  return call(broker, APIS.listOffsets, 7, {
    replicaId: -1,
    isolationLevel: randomBelow(random, 2),
    topics: [{ name, partitions: [{ partitionIndex, timestamp }] }],
  });
};

const describeLogDirs: Send = ({ broker }) =>
  call(broker, APIS.describeLogDirs, 4, { topics: null });

// A repeated entry is picked more often.
const CHANGES = [
  createTopic,
  createTopic,
  deleteTopic,
  alterConfig,
  moveReplica,
  moveReplica,
  deleteRecords,
];
const USES = [produce, produce, writeMarker, fetchRecords, listOffsets, describeLogDirs];
