import { gzipSync } from "node:zlib";
import { crc32c } from "../../../src/base/crc32c.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import type { Encodable } from "../../../src/protocol/codec/schema.ts";
import { boundaries, CLOSED, INT64_BOUNDARIES, type Probe, type Topic } from "./probe.ts";

// Each case produces a valid batch in which one field has a boundary value, or one attribute bit is
// flipped. The batches are encoded here, because the broker's builder cannot write invalid ones.

const T0 = 1_700_000_000_000n;
const NO_TIME_LIMIT = { "message.timestamp.after.max.ms": String(2n ** 63n - 1n) };

/** The fields of a batch header in wire order, with their sizes in bits. */
const HEADER_BITS = {
  baseOffset: 64,
  length: 32,
  leaderEpoch: 32,
  magic: 8,
  crc: 32,
  attributes: 16,
  lastOffsetDelta: 32,
  baseTimestamp: 64,
  maxTimestamp: 64,
  producerId: 64,
  producerEpoch: 16,
  baseSequence: 32,
  recordCount: 32,
} as const;

/** The numeric fields of a record with one header, with their sizes in bits. */
const RECORD_BITS = {
  length: 32,
  attributes: 8,
  timestampDelta: 64,
  offsetDelta: 32,
  keyLength: 32,
  valueLength: 32,
  headerCount: 32,
  headerKeyLength: 32,
  headerValueLength: 32,
} as const;

type Header = Partial<Record<keyof typeof HEADER_BITS, bigint>>;
type RecordFields = Partial<Record<keyof typeof RECORD_BITS, bigint>>;
type ProduceBody = Encodable<typeof APIS.produce.request>;

export async function probeBatches(probe: Probe): Promise<void> {
  const topic = await probe.createTopic("batches");
  await produce(probe, topic, produceRequest(topic, batchOf()));
  let producerId = 1000n;
  for (const [codec, attributes] of [["plain", 0n] as const, ["gzip", 1n] as const]) {
    const run = async (name: string, header: Header, record: RecordFields = {}) => {
      const batch = batchOf({ attributes, ...header }, [{}, record], codec === "gzip");
      probe.record(`batch ${codec} ${name}`, await produceAndFetch(probe, topic, batch));
    };
    for (const [field, value] of fieldValues(HEADER_BITS)) {
      if (field === "attributes" || field === "producerId") continue;
      await run(`${field}=${value}`, { [field]: value });
      if (field !== "producerEpoch" && field !== "baseSequence") continue;
      producerId += 1n;
      const producer = { producerId, producerEpoch: 0n, baseSequence: 0n };
      await run(`idempotent ${field}=${value}`, { ...producer, [field]: value });
    }
    for (let bit = 0n; bit < 16n; bit += 1n) {
      await run(`attribute bit ${bit}`, { attributes: attributes ^ (1n << bit) });
    }
    for (const id of [5n, 6n, 7n]) await run(`codec id ${id}`, { attributes: id });
    for (const [field, value] of fieldValues(RECORD_BITS)) {
      await run(`record.${field}=${value}`, {}, { [field]: value });
    }
  }
  const stamped = await probe.createTopic("stamped", { "message.timestamp.type": "LogAppendTime" });
  const request = produceRequest(stamped, batchOf({ attributes: 8n }));
  probe.record("batch LogAppendTime topic attribute bit 3", await produce(probe, stamped, request));
  await probeRecordLimit(probe);
  await probeProducerIds(probe);
  await probeTimestamps(probe, "plain");
  await probeTimestamps(probe, "gzip");
}

/** Produces records of 12 bytes to topics whose max.decompressed.message.bytes is 11 or 12. */
async function probeRecordLimit(probe: Probe): Promise<void> {
  for (const limit of ["11", "12"]) {
    const config = { "max.decompressed.message.bytes": limit };
    const topic = await probe.createTopic(`record-limit-${limit}`, config);
    for (const [codec, attributes] of [["plain", 0n] as const, ["gzip", 1n] as const]) {
      const batch = batchOf({ attributes }, [{}, {}], codec === "gzip");
      probe.record(`record limit ${limit} ${codec}`, await produceAndFetch(probe, topic, batch));
    }
  }
}

/** Checks that neighboring producer ids have separate sequence numbers. */
async function probeProducerIds(probe: Probe): Promise<void> {
  const topic = await probe.createTopic("producers", NO_TIME_LIMIT);
  const steps = { first: 0n, retry: 0n, gap: 5n, next: 2n };
  for (const [step, baseSequence] of Object.entries(steps)) {
    for (const producerId of INT64_BOUNDARIES) {
      const baseTimestamp = step === "next" ? producerId : T0;
      const header = { producerId, producerEpoch: 0n, baseSequence, baseTimestamp };
      const outcome = await produceAndFetch(probe, topic, batchOf(header));
      probe.record(`batch producerId=${producerId} ${step}`, outcome);
    }
  }
  const { topics } = await probe.request(APIS.describeProducers, 0, {
    topics: [{ name: topic.name, partitionIndexes: [0] }],
  });
  for (const producer of topics[0]!.partitions[0]!.activeProducers) {
    probe.record(`DescribeProducers ${producer.producerId}`, producer);
  }
}

/** Stores a record with each boundary timestamp, and looks each one up. */
async function probeTimestamps(probe: Probe, codec: "plain" | "gzip"): Promise<void> {
  const topic = await probe.createTopic(`timestamps-${codec}`, NO_TIME_LIMIT);
  const attributes = codec === "gzip" ? 1n : 0n;
  for (const timestamp of INT64_BOUNDARIES) {
    // The base timestamp and the delta add up to the timestamp, in some cases by overflowing.
    const header = { attributes, baseTimestamp: -(2n ** 62n), maxTimestamp: timestamp };
    const record = { timestampDelta: BigInt.asIntN(64, timestamp + 2n ** 62n) };
    const stored = await produceAndFetch(probe, topic, batchOf(header, [record], codec === "gzip"));
    probe.record(`timestamp ${codec} ${timestamp} produce`, stored);
    probe.record(`timestamp ${codec} ${timestamp} max`, await probe.listOffset(topic, -3n));
  }
  for (const timestamp of INT64_BOUNDARIES) {
    probe.record(`timestamp ${codec} ${timestamp} find`, await probe.listOffset(topic, timestamp));
  }
}

export function produceRequest({ name, topicId }: Topic, records: Buffer): ProduceBody {
  const topicData = [{ name, topicId, partitionData: [{ index: 0, records }] }];
  return { acks: -1, timeoutMs: 60_000, topicData };
}

/**
 * Sends a Produce request. Offsets in the result are relative to the previous log end offset, so
 * that one difference does not affect all later cases.
 */
export async function produce(probe: Probe, topic: Topic, body: ProduceBody, version = 12) {
  const { offset: start } = await probe.listOffset(topic, -1n);
  const response = await probe.send(APIS.produce, version, body);
  const appended = (await probe.listOffset(topic, -1n)).offset - start;
  if (response === CLOSED) return { response, appended };
  for (const partition of response.responses.flatMap((each) => each.partitionResponses)) {
    if (partition.baseOffset < 0) continue;
    const relative = partition.baseOffset - start;
    Object.assign(partition, { baseOffset: relative < 0 ? "earlier" : relative });
  }
  return { response, appended };
}

/** Produces a batch. If it was appended, the result includes its stored bytes after the base offset. */
async function produceAndFetch(probe: Probe, topic: Topic, batch: Buffer): Promise<object> {
  const outcome = await produce(probe, topic, produceRequest(topic, batch));
  if (outcome.appended === 0) return outcome;
  const fetchOffset = (await probe.listOffset(topic, -1n)).offset - outcome.appended;
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }];
  const { responses } = await probe.request(APIS.fetch, 12, {
    maxWaitMs: 0,
    minBytes: 0,
    topics: [{ topic: topic.name, topicId: topic.topicId, partitions }],
    forgottenTopicsData: [],
  });
  return { ...outcome, stored: responses[0]!.partitions[0]!.records?.subarray(8) };
}

/** Encodes a batch that is valid except for the given fields. */
export function batchOf(
  header: Header = {},
  records: readonly RecordFields[] = [{}, {}],
  isGzip = false,
): Buffer {
  const plain = Buffer.concat(records.map(encodeRecord));
  const body = isGzip ? gzipSync(plain) : plain;
  const fields: Required<Header> = {
    baseOffset: 0n,
    length: BigInt(49 + body.length),
    leaderEpoch: -1n,
    magic: 2n,
    crc: 0n,
    attributes: 0n,
    lastOffsetDelta: BigInt(records.length - 1),
    baseTimestamp: T0,
    maxTimestamp: header.baseTimestamp ?? T0,
    producerId: -1n,
    producerEpoch: -1n,
    baseSequence: -1n,
    recordCount: BigInt(records.length),
    ...header,
  };
  const encoded = Object.entries(HEADER_BITS).map(([name, bits]) =>
    fixed(fields[name as keyof Header], bits),
  );
  const batch = Buffer.concat([...encoded, body]);
  if (header.crc === undefined) batch.writeUInt32BE(crc32c(batch, 21), 17);
  return batch;
}

function encodeRecord(record: RecordFields, index: number): Buffer {
  const oneByte = (length = 1n) => Buffer.concat([varint(length), Buffer.from("x")]);
  const body = Buffer.concat([
    fixed(record.attributes ?? 0n, 8),
    varint(record.timestampDelta ?? 0n),
    varint(record.offsetDelta ?? BigInt(index)),
    oneByte(record.keyLength),
    oneByte(record.valueLength),
    varint(record.headerCount ?? 1n),
    oneByte(record.headerKeyLength),
    oneByte(record.headerValueLength),
  ]);
  return Buffer.concat([varint(record.length ?? BigInt(body.length)), body]);
}

function fixed(value: bigint, bits: number): Buffer {
  const hex = BigInt.asUintN(bits, value).toString(16);
  return Buffer.from(hex.padStart(bits / 4, "0"), "hex");
}

function varint(value: bigint): Buffer {
  const bytes: number[] = [];
  let raw = (value << 1n) ^ (value >> 63n);
  for (; raw >= 0x80n; raw >>= 7n) bytes.push(Number(raw & 0x7fn) | 0x80);
  return Buffer.from([...bytes, Number(raw)]);
}

function fieldValues(sizes: Readonly<Record<string, 8 | 16 | 32 | 64>>): [string, bigint][] {
  return Object.entries(sizes).flatMap(([field, bits]) =>
    (bits === 64 ? INT64_BOUNDARIES : boundaries(bits).map(BigInt)).map(
      (value): [string, bigint] => [field, value],
    ),
  );
}
