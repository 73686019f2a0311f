import { describe, expect, test, vi } from "vitest";
import type { CompressionType } from "../../../../../src/base/offload.ts";
import { TimerQueue } from "../../../../../src/base/timer-queue.ts";
import { type ErrorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../../../src/protocol/records/batch-builder.ts";
import { readBatchRecords } from "../../../../../src/protocol/records/record.ts";
import { BUILT_IN_CONFIG, resolveConfig } from "../../../../../src/server/config/config.ts";
import {
  configKey,
  GROUP_RESOURCE,
  type MetadataImage,
  topicOverrides,
} from "../../../../../src/server/metadata/image.ts";
import { InlineOffload } from "../../../../../src/server/process/offload.ts";
import {
  deadLetterWriter,
  type DeadLetterWriterDependencies,
  MAX_BATCHES_IN_FLIGHT,
} from "../../../../../src/server/share/dead-letters/writer.ts";
import { Retries, RETRY_TIMEOUT_MS } from "../../../../../src/server/share/retries.ts";
import { ManualClock, WALL_ORIGIN_MS } from "../../../../support/manual-clock.ts";
import { clusterOf, DEFAULTS, topic, withTopics } from "../../controller/cluster-image.ts";
import { MemoryLog } from "../../coordinator/support/memory-log.ts";

const ENABLE = "errors.deadletterqueue.group.enable";
const AUTO_CREATE = { "errors.deadletterqueue.auto.create.topics.enable": "true" };
const CLUSTER = withTopics(clusterOf(1, 2), topic("orders", { numPartitions: 40 }));
const KEY = {
  groupId: "workers",
  topicId: CLUSTER.topicsByName.get("orders")!.topicId,
  partitionIndex: 3,
};
const offload = new InlineOffload();

interface Options {
  readonly name?: string;
  /** The dead-letter topic's configs, or null if it does not exist. */
  readonly configs?: Record<string, string> | null;
  readonly broker?: Record<string, string>;
  readonly copies?: boolean;
}

/** The dead-letter topic has two partitions, and broker n + 1 leads partition n. */
function setUp({ name = "dlq.orders", configs = {}, broker = {}, copies = true }: Options = {}) {
  const group = new Map([
    ["errors.deadletterqueue.topic.name", name],
    ["errors.deadletterqueue.copy.record.enable", String(copies)],
  ]);
  const existing = topic(name, {
    assignments: [0, 1].map((index) => ({ partitionIndex: index, brokerIds: [index + 1] })),
    configs: Object.entries({ [ENABLE]: "true", ...configs }).map(([key, value]) => ({
      name: key,
      value,
    })),
  });
  let topics = configs === null ? CLUSTER : withTopics(CLUSTER, existing);
  const image = (): MetadataImage => ({
    ...topics,
    configs: new Map([...topics.configs, [configKey(GROUP_RESOURCE, KEY.groupId), group]]),
  });
  const given = Object.entries(broker).map(([key, value]) => ({ key, value, where: "test" }));
  const clock = new ManualClock();
  const log = new MemoryLog();
  const send = vi.fn<DeadLetterWriterDependencies["send"]>().mockResolvedValue();
  const writer = deadLetterWriter({
    clock,
    offload,
    image,
    send,
    config: resolveConfig([...BUILT_IN_CONFIG, ...given]).config,
    topicConfigs: DEFAULTS.topicConfigs,
    retries: new Retries(clock, new TimerQueue(clock)),
    logOf: () => ({
      logEndOffset: log.endOffset,
      read: ({ offset, maxBytes }) => log.read(offset, maxBytes),
    }),
    createTopic: (created) => {
      topics = withTopics(topics, created);
      return Promise.resolve({ errorCode: 0, errorMessage: null });
    },
  });
  const sent = () =>
    Promise.all(send.mock.calls.map(([, { batch }]) => readBatchRecords(batch, 0, offload, 1e7)));
  return {
    clock,
    image,
    log,
    send,
    sent,
    writer,
    write: (firstOffset: number, lastOffset = firstOffset, key = KEY) =>
      writer(key, { firstOffset, lastOffset, deliveryCount: 1, cause: "rejected" }),
    produce: (values: string[], compression: CompressionType = "none") => {
      const headers = [{ key: "trace", value: null }];
      const records = values.map((value) => ({
        key: Buffer.from("key"),
        value: Buffer.from(value),
        headers,
      }));
      log.append(buildBatch({ records, compression, timestampMs: 1 }));
    },
    /** Returns the values of each batch that was sent. */
    values: async () =>
      (await sent()).map((records) => records.map(({ value }) => value?.toString() ?? null)),
  };
}

describe("a dead letter", () => {
  test.each([
    ["rejected", "Offset rejected by client."],
    ["delivery-limit", "Offset delivery count exceeded the threshold."],
  ] as const)(
    "for the cause %s has Kafka's partition, timestamp and headers",
    async (cause, message) => {
      const { image, produce, send, sent, writer } = setUp();
      produce(["a", "b"]);
      await writer(KEY, { firstOffset: 1, lastOffset: 1, deliveryCount: 5, cause });
      const { topicId } = image().topicsByName.get("dlq.orders")!;
      expect(send.mock.calls).toMatchObject([[2, { topicId, partitionIndex: 1 }]]);
      const { key, value, timestamp, headers } = (await sent())[0]![0]!;
      expect([String(key), String(value), timestamp]).toEqual(["key", "b", WALL_ORIGIN_MS]);
      expect(headers.map((header) => [header.key, String(header.value)])).toEqual([
        ["__dlq.errors.topic", "orders"],
        ["__dlq.errors.partition", "3"],
        ["__dlq.errors.offset", "1"],
        ["__dlq.errors.group", "workers"],
        ["__dlq.errors.delivery.count", "5"],
        ["__dlq.errors.message", message],
      ]);
    },
  );

  test("has neither key nor value unless the group copies records", async () => {
    const { produce, sent, write } = setUp({ copies: false });
    produce(["a"]);
    await write(0);
    expect(await sent()).toMatchObject([[{ key: null, value: null }]]);
  });

  test("has only its headers if its record is gone or unreadable", async () => {
    const { log, produce, values, write } = setUp();
    produce(["a"]);
    log.compactedEnd = 2;
    produce(["c"], "gzip");
    await write(0, 3);
    log.readError = new KafkaError("OFFSET_OUT_OF_RANGE");
    await write(0);
    expect(await values()).toEqual([["a", null, "c", null], [null]]);
  });

  test("has only its headers if its record, or its decompressed batch, exceeds max.message.bytes", async () => {
    const { produce, values, write } = setUp({ configs: { "max.message.bytes": "2000" } });
    produce(["x".repeat(1_900), "b"]);
    produce(["x".repeat(2_000), "d"], "gzip");
    await write(0, 3);
    expect(await values()).toEqual([[null, "b", null, null]]);
  });
});

describe("the dead-letter topic", () => {
  test.each<[Options, string]>([
    [{ name: "", configs: null }, "has no dead-letter topic"],
    [{ name: "orders-dlq" }, "must start with dlq."],
    [
      { name: "__dlq", broker: { "errors.deadletterqueue.topic.name.prefix": "" } },
      "must not start with __",
    ],
    [{ configs: { [ENABLE]: "false" }, broker: AUTO_CREATE }, `does not have ${ENABLE}=true`],
    [{ configs: null }, "does not exist"],
    [{ name: "orders-dlq", configs: null, broker: AUTO_CREATE }, "must start with dlq."],
  ])("is rejected with %j", async (options, message) => {
    const { send, write } = setUp(options);
    await expect(write(0)).rejects.toThrow(message);
    expect(send).not.toHaveBeenCalled();
  });

  test("is created with Kafka's configs, under any name if there is no prefix", async () => {
    const broker = { ...AUTO_CREATE, "errors.deadletterqueue.topic.name.prefix": "" };
    const { image, send, write } = setUp({ name: "failed", configs: null, broker });
    await write(0);
    expect(Object.fromEntries(topicOverrides(image(), "failed"))).toEqual({
      [ENABLE]: "true",
      "message.timestamp.type": "CreateTime",
    });
    expect(send).toHaveBeenCalledOnce();
  });
});

describe("writes", () => {
  test("of one tick share a batch, in the order of their offsets, and read each source batch once", async () => {
    const { log, produce, values, write } = setUp();
    produce(["a", "b", "c"], "lz4");
    produce(["d"]);
    const read = vi.spyOn(log, "read");
    await Promise.all([write(2, 3), write(0)]);
    expect(await values()).toEqual([["a", "c", "d"]]);
    expect(read).toHaveBeenCalledTimes(2);
  });

  test("are split at max.message.bytes, and a retry repeats only the batch that failed", async () => {
    const { clock, produce, send, values, write } = setUp({
      configs: { "max.message.bytes": "1000" },
    });
    const [a, b, c] = ["a", "b", "c"].map((letter) => letter.repeat(200));
    produce([a!, b!, c!]);
    send.mockResolvedValueOnce().mockRejectedValueOnce(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
    await Promise.all([write(0, 2), clock.advance(10)]);
    expect(await values()).toEqual([[a, b], [c], [c]]);
  });

  test.each<[ErrorName, boolean]>([
    ["NOT_ENOUGH_REPLICAS", false],
    ["NETWORK_EXCEPTION", true],
  ])(
    "give up after %s (with retries: %s), and later ones succeed",
    async (errorName, isRetried) => {
      const { clock, send, write } = setUp({ copies: false });
      send.mockRejectedValue(new KafkaError(errorName));
      await Promise.all([
        expect(write(0)).rejects.toMatchObject({ errorName }),
        clock.advance(RETRY_TIMEOUT_MS + 1_000),
      ]);
      expect(send.mock.calls.length > 1).toBe(isRetried);
      send.mockResolvedValue();
      await expect(write(1)).resolves.toBeUndefined();
    },
  );

  test("keep a limited number of batches in memory", async () => {
    const { clock, send, write } = setUp();
    const acknowledged = Promise.withResolvers<undefined>();
    send.mockReturnValue(acknowledged.promise);
    const writes = Array.from({ length: 40 }, (_, partitionIndex) =>
      write(0, 0, { ...KEY, partitionIndex }),
    );
    await clock.advance(0);
    expect(send).toHaveBeenCalledTimes(MAX_BATCHES_IN_FLIGHT);
    acknowledged.resolve(undefined);
    await Promise.all(writes);
    expect(send).toHaveBeenCalledTimes(40);
  });
});
