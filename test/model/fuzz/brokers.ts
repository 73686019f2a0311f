import { must } from "../../../src/base/assert.ts";
import { type Random, randomBelow, SeededRandom } from "../../../src/base/random.ts";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { type Api, APIS, requestHeaderVersion } from "../../../src/protocol/apis.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import {
  decodeResponseHeader,
  encodeRequestFrame,
  encodeRequestHeader,
} from "../../../src/protocol/header.ts";
import { requestHeader } from "../../../src/protocol/messages/internal/headers.ts";
import { planMessage, type StructPlan } from "../../../src/protocol/codec/plan.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import type { Encodable, Infer, Message } from "../../../src/protocol/codec/schema.ts";
import { includesVersion } from "../../../src/protocol/codec/schema.ts";
import { Writer } from "../../../src/protocol/codec/writer.ts";
import { groupName } from "./codecs.ts";
import { type LiveBroker, startBroker } from "./live-broker.ts";
import { growth, heldMemory, mib } from "./memory.ts";
import { mutate, pick } from "./mutate.ts";
import { findSites, type Site } from "./sites.ts";
import type { Tally } from "./tally.ts";
import type { Group, Vector } from "./vectors.ts";
import { Wire } from "./wire.ts";
import { type Fields, ground, newWorld, TOPIC, TRANSACTIONAL_ID, type World } from "./world.ts";

const CONNECTIONS = 16;
/**
 * A request without a response after this time counts as parked (a long poll, for example), and its
 * connection is dropped.
 */
const PARKED_MS = 250;
/** Timeout of the valid requests that the fuzzer uses for setup and health checks. */
const HEALTH_TIMEOUT_MS = 30_000;
/**
 * One in this many requests is sent unmutated, to create the state that mutated requests then act
 * on.
 */
const VALID_SHARE = 4;
/** One in this many requests gets a wrong size prefix. */
const WRONG_SIZE_SHARE = 64;
/** One in this many requests has its header mutated. */
const HEADER_SHARE = 16;
/** Time for groups to expire: longer than the broker's group.max.session.timeout.ms. */
const QUIET_MS = 1_500;
const DELETED_AT_ONCE = 50;
const MANY_PARTITIONS = 16;
/** Max partitions that one request may create, as in Kafka. */
const MAX_PARTITIONS = 10_000;
const PRODUCE_KEY = APIS.produce.key;

/** A request that is ready to be sent. */
interface FuzzRequest {
  readonly group: Group;
  readonly frame: Buffer;
  readonly sizeError: number;
  readonly correlationId: number;
  /** Whether the request is unmutated. */
  readonly isValid: boolean;
  /**
   * Whether the header is unmutated, in which case the response must decode with this API and
   * version.
   */
  readonly isHeaderValid: boolean;
}

/**
 * Sends `count` mostly mutated requests to an in-process broker, covering every API and version
 * that it advertises. The broker may return an error, close the connection or not respond. It must
 * not crash, log an error, send an undecodable response or leak memory.
 */
export async function fuzzBroker(
  groups: readonly Group[],
  tally: Tally,
  options: { readonly seed: string; readonly count: number },
): Promise<void> {
  const bugs = new Set<string>();
  const broker = await startBroker((text) => bugs.add(text));
  try {
    const served = await servedGroups(broker, groups);
    const fuzzer = new BrokerFuzzer(broker, served, tally, options.seed);
    const half = Math.ceil(options.count / 2);
    // The first half warms up the broker's per-group, per-producer and per-topic state.
    await fuzzer.run(0, half);
    await fuzzer.settle();
    const before = await heldMemory();
    await fuzzer.run(half, options.count);
    await fuzzer.settle();
    const after = await heldMemory();
    const held = [before, after].map(({ totalBytes }) => mib(totalBytes));
    console.log(`broker: retained ${held[0]} after the first half, ${held[1]} after the second`);
    const grown = growth(before, after);
    if (grown !== null) {
      tally.violation(`the broker's retained memory grew by more than 10%: ${grown}`);
    }
  } finally {
    await broker.close();
    for (const text of bugs) tally.violation(text);
  }
}

class BrokerFuzzer {
  readonly #broker: LiveBroker;
  readonly #groups: readonly Group[];
  readonly #tally: Tally;
  readonly #seed: string;
  readonly #world = newWorld();

  constructor(broker: LiveBroker, groups: readonly Group[], tally: Tally, seed: string) {
    this.#broker = broker;
    this.#groups = groups;
    this.#tally = tally;
    this.#seed = seed;
  }

  /** Sends the requests `[start, end)` over several concurrent connections. */
  async run(start: number, end: number): Promise<void> {
    await this.#prepare();
    let next = start;
    const work = async (): Promise<void> => {
      let wire = await Wire.open(this.#broker.port);
      while (next < end) {
        const index = next++;
        const isDone = await this.#send(wire, index);
        if (!isDone || wire.isClosed) {
          await wire.close();
          wire = await Wire.open(this.#broker.port);
        }
      }
      await wire.close();
    };
    await Promise.all(Array.from({ length: CONNECTIONS }, work));
  }

  /**
   * Checks that the broker still works, then deletes the topics that the requests created and waits
   * for groups and transactional ids to expire.
   */
  async settle(): Promise<void> {
    await this.#prepare();
    await checkHealth(this.#broker, this.#world);
    const { topics } = await call(this.#broker, APIS.metadata, 12, {
      topics: null,
      includeTopicAuthorizedOperations: false,
    });
    const names = topics.map(({ name }) => name ?? "").filter((name) => name.startsWith("made-"));
    for (let start = 0; start < names.length; start += DELETED_AT_ONCE) {
      const some = names.slice(start, start + DELETED_AT_ONCE);
      await call(this.#broker, APIS.deleteTopics, 6, {
        topics: some.map((name) => ({ name, topicId: ZERO_UUID })),
        timeoutMs: HEALTH_TIMEOUT_MS,
      });
    }
    await new Promise((resolve) => setTimeout(resolve, QUIET_MS));
  }

  /**
   * Creates __transaction_state and the test topic, which a mutated request may have deleted, and
   * looks up the test topic's id.
   */
  async #prepare(): Promise<void> {
    const lookup = { key: TRANSACTIONAL_ID, keyType: 1, coordinatorKeys: [] };
    await call(this.#broker, APIS.findCoordinator, 3, lookup);
    await call(this.#broker, APIS.createTopics, 7, {
      topics: [
        { name: TOPIC, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] },
      ],
      timeoutMs: 10_000,
    });
    const { topics } = await call(this.#broker, APIS.metadata, 12, {
      topics: [{ name: TOPIC, topicId: ZERO_UUID }],
      includeTopicAuthorizedOperations: false,
    });
    const topic = must(topics[0], "the response must list the topic");
    if (topic.errorCode !== 0)
      throw new Error(`Failed to look up the test topic: ${errorName(topic.errorCode)}`);
    this.#world.topicId = topic.topicId;
  }

  /**
   * Sends request number `index` and checks the response. Returns whether the connection can be
   * reused.
   */
  async #send(wire: Wire, index: number): Promise<boolean> {
    const request = this.#makeRequest(index);
    const reply = await wire.send(request.frame, PARKED_MS, request.sizeError);
    const name = groupName(request.group);
    // With an intact size and header, the request reaches the body decoder.
    if (request.isHeaderValid && request.sizeError === 0) this.#tally.pastHeader += 1;
    if (reply.kind !== "frame") {
      this.#tally.outcome(reply.kind);
      if (reply.kind === "closed" && request.isValid && request.group.api.key !== PRODUCE_KEY) {
        const hex = request.frame.toString("hex");
        this.#tally.violation(`request ${index}: a valid ${name} closed the connection\n  ${hex}`);
      }
      return false;
    }
    this.#tally.outcome("responded");
    if (!request.isHeaderValid || request.sizeError !== 0) return false;
    try {
      this.#learn(request, reply.frame);
    } catch (error) {
      this.#tally.violation(
        `request ${index}: the response to ${name} cannot be decoded: ${String(error)}\n  ` +
          `${request.frame.toString("hex")}\n  ${reply.frame.toString("hex")}`,
      );
    }
    return true;
  }

  #makeRequest(index: number): FuzzRequest {
    const random = new SeededRandom(`${this.#seed}/broker/${index}`);
    const group = must(this.#groups[index % this.#groups.length], "the index must be in range");
    const vector = this.#makeVector(random, group, index);
    const isValid = randomBelow(random, VALID_SHARE) === 0;
    const isHeaderHit = !isValid && randomBelow(random, HEADER_SHARE) === 0;
    const sizeError =
      !isValid && randomBelow(random, WRONG_SIZE_SHARE) === 0
        ? pick(random, [1, -1, -(2 ** 31)])
        : 0;
    const request = {
      group,
      correlationId: index,
      sizeError,
      isValid,
      isHeaderValid: !isHeaderHit,
    };
    if (isValid) {
      this.#tally.frame(groupName(group), ["none"]);
      return { ...request, frame: vector.bytes };
    }
    const sites = isHeaderHit ? vector.headerSites : vector.bodySites;
    const donor = pick(random, group.vectors);
    const mutated = mutate(
      random,
      { bytes: vector.bytes, sites },
      { bytes: donor.bytes, sites: donor.bodySites },
    );
    this.#tally.frame(groupName(group), mutated.kinds);
    if (isHeaderHit) return { ...request, frame: mutated.bytes };
    const body = mutated.bytes.subarray(Math.min(vector.bodyOffset, mutated.bytes.length));
    const frame = Buffer.concat([vector.bytes.subarray(0, vector.bodyOffset), body]);
    if (isLargeValidCreate(group, frame, vector.bodyOffset))
      return { ...request, frame: vector.bytes };
    return { ...request, frame };
  }

  /**
   * Picks a golden request and rewrites it to refer to this broker's topics, groups and producers.
   */
  #makeVector(random: Random, { api, version, vectors }: Group, index: number): Vector {
    const client = { correlationId: index, clientId: "fuzz" };
    const golden = pick(random, vectors);
    const writer = new Writer();
    encodeRequestHeader(writer, api, version, client);
    const bodyOffset = writer.length;
    const body = this.#groundedBody(random, api, version, golden);
    const bytes = Buffer.concat([...writer.finish(), body]);
    const headerSites: Site[] = [];
    const bodySites: Site[] = [];
    findSites(bytes, planOf(requestHeader, requestHeaderVersion(api, version)), 0, headerSites);
    findSites(bytes, planOf(api.request, version), bodyOffset, bodySites);
    return { bytes, bodyOffset, headerSites, bodySites };
  }

  #groundedBody(random: Random, api: Api, version: number, golden: Vector): Buffer {
    const codec = codecFor(api.request, version);
    const value = codec.decode(golden.bytes, golden.bodyOffset) as Fields;
    return codec.encode(ground(planOf(api.request, version), value, this.#world, random, api.key));
  }

  /**
   * Decodes a response and remembers member and producer ids, so that later requests reach deeper
   * code.
   */
  #learn({ group: { api, version }, correlationId }: FuzzRequest, frame: Buffer): void {
    const header = decodeResponseHeader(frame, api, version);
    if (header.correlationId !== correlationId)
      throw new Error("the response has the wrong correlation id");
    const value = codecFor(api.response, version).decode(frame, header.bodyOffset) as Fields;
    for (const code of errorCodes(value)) this.#tally.outcome(errorName(code));
    if (api.key === APIS.joinGroup.key && typeof value["memberId"] === "string") {
      this.#world.memberId = value["memberId"];
      this.#world.generationId = Number(value["generationId"]);
    }
    if (api.key === APIS.initProducerId.key && value["errorCode"] === 0) {
      this.#world.producerId = Number(value["producerId"]);
      this.#world.producerEpoch = Number(value["producerEpoch"]);
      this.#world.sequence = 0;
    }
    if (api.key === APIS.initProducerId.key || api.key === APIS.endTxn.key) {
      const producerId = Number(value["producerId"]);
      const producerEpoch = Number(value["producerEpoch"]);
      // An idempotent producer always gets epoch 0.
      if (producerEpoch > 0) this.#world.transactional = { producerId, producerEpoch };
    }
  }
}

/** Yields all error codes in a decoded response, at any depth. */
export function* errorCodes(value: unknown): Generator<number> {
  if (typeof value !== "object" || value === null || Buffer.isBuffer(value)) return;
  for (const [name, field] of Object.entries(value)) {
    if (name === "errorCode") yield Number(field);
    else yield* errorCodes(field);
  }
}

/**
 * Whether the frame is a valid CreateTopics request for many partitions. The broker would just take
 * a long time to create them, so such mutations are skipped. Requests above the limit are still
 * sent.
 */
function isLargeValidCreate({ api, version }: Group, frame: Buffer, bodyOffset: number): boolean {
  if (api.key !== APIS.createTopics.key) return false;
  try {
    const { topics } = codecFor(APIS.createTopics.request, version).decodePrefix(frame, bodyOffset);
    return topics.some(
      ({ numPartitions, assignments }) =>
        (numPartitions > MANY_PARTITIONS && numPartitions <= MAX_PARTITIONS) ||
        assignments.length > MANY_PARTITIONS,
    );
  } catch {
    // The broker will reject it too.
    return false;
  }
}

const plans = new Map<string, StructPlan>();

function planOf(message: Message, version: number): StructPlan {
  const key = `${message.name} ${version}`;
  const plan = plans.get(key) ?? planMessage(message, version, "shipped");
  plans.set(key, plan);
  return plan;
}

/**
 * Returns the request vector groups for the APIs and versions that the broker advertises. Throws if
 * any has no vectors.
 */
async function servedGroups(
  broker: LiveBroker,
  groups: readonly Group[],
): Promise<readonly Group[]> {
  const { apiKeys } = await call(broker, APIS.apiVersions, 3, {
    clientSoftwareName: "fuzz",
    clientSoftwareVersion: "1",
  });
  const advertised = groups.filter(({ api, version, isRequest }) =>
    apiKeys.some(
      ({ apiKey, minVersion, maxVersion }) =>
        isRequest && apiKey === api.key && version >= minVersion && version <= maxVersion,
    ),
  );
  // Skip UnregisterBroker, which would remove the broker from its cluster.
  const served = advertised.filter(({ api }) => api.key !== APIS.unregisterBroker.key);
  for (const { apiKey, minVersion, maxVersion } of apiKeys) {
    if (apiKey === APIS.unregisterBroker.key) continue;
    for (let version = minVersion; version <= maxVersion; version += 1) {
      const known = Object.values(APIS).find(({ key }) => key === apiKey);
      const isDecodable = known !== undefined && includesVersion(known.request.versions, version);
      // Produce is advertised from version 0 but served only from version 3 (KAFKA-18659).
      if (!isDecodable && apiKey === PRODUCE_KEY && version < 3) continue;
      if (!served.some((group) => group.api.key === apiKey && group.version === version)) {
        throw new Error(`No vectors for the advertised API ${apiKey} version ${version}`);
      }
    }
  }
  const names = new Set(served.map(({ api }) => api.name));
  console.log(`broker: serves ${names.size} APIs in ${served.length} versions`);
  return served;
}

/** Checks that a record can be produced and fetched back. */
async function checkHealth(broker: LiveBroker, world: World): Promise<void> {
  const value = Buffer.from(`alive-${(world.counter += 1)}`);
  const records = buildBatch({ timestampMs: 1_700_000_000_000, records: [{ key: null, value }] });
  const topicData = [{ name: TOPIC, partitionData: [{ index: 1, records }] }];
  const produced = await call(broker, APIS.produce, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 10_000,
    topicData,
  });
  const ack = must(
    produced.responses[0]?.partitionResponses[0],
    "the response must list the partition",
  );
  if (ack.errorCode !== 0)
    throw new Error(`The health check's produce failed: ${errorName(ack.errorCode)}`);
  const partition = {
    partition: 1,
    fetchOffset: ack.baseOffset,
    partitionMaxBytes: 1_000_000,
  };
  const fetched = await call(broker, APIS.fetch, 12, {
    maxWaitMs: 5000,
    minBytes: 1,
    topics: [{ topic: TOPIC, partitions: [partition] }],
    forgottenTopicsData: [],
  });
  const found = fetched.responses[0]?.partitions[0]?.records;
  if (found === undefined || found === null || !found.includes(value)) {
    throw new Error("The health check's acked record was not fetched");
  }
}

export async function call<Req extends Message, Res extends Message>(
  broker: LiveBroker,
  api: Api<Req, Res>,
  version: number,
  body: Encodable<Req>,
): Promise<Infer<Res>> {
  const wire = await Wire.open(broker.port);
  try {
    const client = { correlationId: 1, clientId: "fuzz-health" };
    const frame = Buffer.concat(encodeRequestFrame(api, version, client, body)).subarray(4);
    const reply = await wire.send(frame, HEALTH_TIMEOUT_MS);
    if (reply.kind !== "frame") throw new Error(`${api.name} v${version}: ${reply.kind}`);
    const { bodyOffset } = decodeResponseHeader(reply.frame, api, version);
    return codecFor(api.response, version).decode(reply.frame, bodyOffset);
  } finally {
    await wire.close();
  }
}
