import { type Uuid, ZERO_UUID } from "../../../src/base/ids.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { planMessage, type StructPlan, type TypePlan } from "../../../src/protocol/codec/plan.ts";
import type { Encodable, Message } from "../../../src/protocol/codec/schema.ts";
import { batchOf, produce, produceRequest } from "./batch-cases.ts";
import { boundaries, INT64_BOUNDARIES, type Probe, type Topic } from "./probe.ts";

// Each case is a valid request in which one field has a boundary value. The fields come from the
// request's schema, so none can be forgotten. The versions together include every field.

const UNKNOWN_ID = "unknownAAAAAAAAAAAAAAA" as Uuid;

/** A copy of a value in which the field at `path` is `shown`. */
interface Variant {
  readonly path: string;
  readonly shown: string;
  readonly value: unknown;
}

export async function probeRequests(probe: Probe): Promise<void> {
  await probeProduce(probe);
  await probeReads(probe);
  await probeOffsetCommit(probe);
  await probeDeleteRecords(probe);
  for (const producerId of INT64_BOUNDARIES) {
    const body = { transactionalId: null, transactionTimeoutMs: 1, producerId, producerEpoch: 0 };
    let errorCode: number;
    // Kafka returns COORDINATOR_LOAD_IN_PROGRESS until it has a block of producer ids.
    do ({ errorCode } = await probe.request(APIS.initProducerId, 4, body));
    while (errorCode === 14);
    probe.record(`InitProducerId v4 producerId=${producerId}`, { errorCode });
  }
}

async function probeProduce(probe: Probe): Promise<void> {
  const topic = await probe.createTopic("produce");
  for (const version of [3, 12, 13]) {
    for (const [name, body] of cases(APIS.produce, version, produceRequest(topic, batchOf()))) {
      // A request with acks=0 gets no response, and Kafka never responds to null records.
      if (body.acks === 0 || name.endsWith(".records=null")) continue;
      probe.record(name, await produce(probe, topic, body, version));
    }
  }
}

async function probeReads(probe: Probe): Promise<void> {
  const topic = await topicWithRecords(probe, "read");
  const { name, topicId } = topic;
  const partition = { partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 };
  const fetch = {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topic: name, topicId, partitions: [partition] }],
    forgottenTopicsData: [{ topic: "other", topicId: UNKNOWN_ID, partitions: [0] }],
  };
  for (const version of [4, 12, 18]) {
    const valid = version < 7 ? { ...fetch, forgottenTopicsData: [] } : fetch;
    for (const [label, body] of cases(APIS.fetch, version, valid)) {
      probe.record(label, await probe.send(APIS.fetch, version, body));
    }
  }
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: -1n }] }];
  for (const version of [1, 7, 11]) {
    const valid = { replicaId: -1, isolationLevel: 0, topics };
    for (const [label, body] of cases(APIS.listOffsets, version, valid)) {
      probe.record(label, await probe.send(APIS.listOffsets, version, body));
    }
  }
}

async function probeOffsetCommit(probe: Probe): Promise<void> {
  const { name, topicId } = await probe.createTopic("commit");
  await probe.awaitCoordinator();
  const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "m" }];
  const valid = { groupId: "group", memberId: "", topics: [{ name, topicId, partitions }] };
  const reset = {
    ...valid,
    topics: [{ name, topicId, partitions: [{ ...partitions[0]!, committedOffset: 5 }] }],
  };
  for (const version of [2, 9, 10]) {
    for (const [label, body] of cases(APIS.offsetCommit, version, valid)) {
      await probe.request(APIS.offsetCommit, 9, reset);
      const response = await probe.send(APIS.offsetCommit, version, body);
      const query = {
        groupId: body.groupId,
        topics: [{ name, partitionIndexes: [0] }],
        groups: [],
      };
      probe.record(label, { response, stored: await probe.send(APIS.offsetFetch, 7, query) });
    }
  }
}

async function probeDeleteRecords(probe: Probe): Promise<void> {
  for (const version of [0, 2]) {
    const topic = await topicWithRecords(probe, `delete-v${version}`);
    const partitions = [{ partitionIndex: 0, offset: 0 }];
    const valid = { topics: [{ name: topic.name, partitions }], timeoutMs: 60_000 };
    // Offset -1 deletes everything, so it goes last.
    const all = cases(APIS.deleteRecords, version, valid);
    const isLast = ([name]: [string, unknown]) => Number(name.endsWith(".offset=-1"));
    for (const [name, body] of all.sort((a, b) => isLast(a) - isLast(b))) {
      const response = await probe.send(APIS.deleteRecords, version, body);
      probe.record(name, { response, start: (await probe.listOffset(topic, -2n)).offset });
    }
  }
}

/** Creates a topic with three records, each in its own batch. */
async function topicWithRecords(probe: Probe, name: string): Promise<Topic> {
  const topic = await probe.createTopic(name);
  for (const baseTimestamp of [2n, 4n, 3n]) {
    await produce(probe, topic, produceRequest(topic, batchOf({ baseTimestamp }, [{}])));
  }
  return topic;
}

/** Returns the name and request of every case that derives from a valid request. */
function cases<Req extends Message>(
  api: Api<Req>,
  version: number,
  valid: Encodable<Req>,
): [string, Encodable<Req>][] {
  return structVariants(planMessage(api.request, version, "shipped"), valid).map(
    ({ path, shown, value }) => [
      `${api.name} v${version} ${path.slice(1)}=${shown}`,
      value as Encodable<Req>,
    ],
  );
}

function structVariants(plan: StructPlan, valid: unknown): Variant[] {
  const struct = (valid ?? {}) as Record<string, unknown>;
  return [...plan.ordinary, ...plan.tagged].flatMap(({ name, type, isNullable }) =>
    [...variants(type, struct[name]), ...(isNullable ? [leaf(null)] : [])].map(
      ({ path, shown, value }) => ({
        path: `.${name}${path}`,
        shown,
        value: { ...struct, [name]: value },
      }),
    ),
  );
}

function variants(type: TypePlan, valid: unknown): Variant[] {
  switch (type.kind) {
    case "struct":
      return structVariants(type, valid);
    case "array": {
      const inner = variants(type.element, (valid as unknown[])[0]);
      return [leaf([], "[]"), ...inner.map((each) => ({ ...each, value: [each.value] }))];
    }
    case "string":
      return [0, 4096, 4097].map((length) => leaf("x".repeat(length), `${length} characters`));
    case "bytes":
      return [leaf(Buffer.alloc(0), "empty")];
    case "uuid":
      return [leaf(ZERO_UUID, "zero"), leaf(UNKNOWN_ID, "unknown")];
    default:
      return integers(type.kind).map((value) => leaf(value));
  }
}

function integers(kind: string): readonly (number | bigint)[] {
  if (kind === "int8") return boundaries(8);
  if (kind === "int16") return boundaries(16);
  if (kind === "int32") return boundaries(32);
  if (kind.toLowerCase().endsWith("int64")) return INT64_BOUNDARIES;
  throw new Error(`There are no boundary values for the type ${kind}`);
}

function leaf(value: unknown, shown = String(value)): Variant {
  return { path: "", shown, value };
}
