import { describe, expect, test } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { CLOSE_CONNECTION, NO_RESPONSE } from "../../../../src/intercept/call.ts";
import { ANONYMOUS } from "../../../../src/server/security/principal.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { codecFor, joined } from "../../../../src/protocol/codec/codec.ts";
import { errorCode } from "../../../../src/protocol/errors/kafka-error.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../../../../src/protocol/header.ts";
import type { Encodable } from "../../../../src/protocol/codec/schema.ts";
import {
  type ApiHandler,
  handlerFor,
  type RequestContext,
} from "../../../../src/server/api/api-handler.ts";
import { Dispatcher } from "../../../../src/server/api/dispatch.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { apiVersionsHandler } from "../../../../src/server/api/handlers/18-api-versions.ts";
import type { RequestOutcome } from "../../../../src/server/network/connection.ts";
import { RecordingLogger } from "../support/recording-logger.ts";
import { PUBLIC } from "../../../../src/server/api/authorization.ts";

const CONNECTION = {
  connectionId: "c-1",
  clientHost: "10.0.0.7",
  listenerName: "PLAINTEXT",
};
const { apiVersions, heartbeat, produce, initProducerId } = APIS;

const software = { clientSoftwareName: "test-client", clientSoftwareVersion: "1.0" };

type HeartbeatFunction = Parameters<
  typeof handlerFor<typeof heartbeat.request, typeof heartbeat.response>
>[2];

function setUp(heartbeatFunction: HeartbeatFunction = () => ({ errorCode: 0 })) {
  const logger = new RecordingLogger();
  const others: ApiHandler[] = [
    handlerFor(heartbeat, PUBLIC, heartbeatFunction),
    handlerFor(produce, PUBLIC, () => NO_RESPONSE),
    handlerFor(initProducerId, PUBLIC, () => CLOSE_CONNECTION),
  ];
  const versions = apiVersionsHandler({
    handlers: others,
    supportedFeatures: [
      { name: "metadata.version", minVersion: 7, maxVersion: 30 },
      { name: "group.version", minVersion: 0, maxVersion: 0 },
    ],
    finalizedFeatures: () => ({
      epoch: 42,
      levels: new Map([
        ["metadata.version", 30],
        ["group.version", 0],
      ]),
    }),
    clusterId: "this-cluster",
    nodeId: 3,
  });
  const dispatcher = new Dispatcher([...others, versions], {
    clock: { nowMs: () => 0 },
    logger,
    authorizer: () => UNRESTRICTED,
  });
  const start = (frame: Buffer, onClose: (callback: () => void) => void = () => undefined) =>
    dispatcher.start(
      frame,
      { principal: ANONYMOUS, sasl: null, mute: () => undefined, ...CONNECTION },
      {
        onClose,
        onSending: () => undefined,
        onSent: () => undefined,
      },
    );
  return { logger, start };
}

/** Encodes a request as the connection delivers it, without the size prefix. */
function requestFrame(...args: Parameters<typeof encodeRequestFrame>): Buffer {
  return joined(encodeRequestFrame(...args)).subarray(4);
}

function heartbeatFrame(version = 4): Buffer {
  const client = { correlationId: 9, clientId: "me" };
  return requestFrame(heartbeat, version, client, {
    groupId: "g",
    generationId: 1,
    memberId: "m",
  });
}

/** Builds an ApiVersions request of any version, including unknown ones. */
function rawApiVersions(version: number, rest = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(8);
  header.writeInt16BE(apiVersions.key, 0);
  header.writeInt16BE(version, 2);
  header.writeInt32BE(77, 4);
  return Buffer.concat([header, rest]);
}

function requestVersions(
  start: (frame: Buffer) => RequestOutcome | Promise<RequestOutcome>,
  version: number,
  body: Encodable<typeof apiVersions.request>,
) {
  const client = { correlationId: 5, clientId: null };
  return versionsIn(start(requestFrame(apiVersions, version, client, body)), version, 5);
}

function versionsIn(
  outcome: RequestOutcome | Promise<RequestOutcome>,
  version: number,
  correlationId: number,
) {
  const bytes = bytesOf(outcome);
  expect(bytes.readInt32BE(0)).toBe(bytes.length - 4);
  // ApiVersions always uses response header v0: the body directly follows the correlation id.
  expect(bytes.readInt32BE(4)).toBe(correlationId);
  return codecFor(apiVersions.response, version).decode(bytes, 8);
}

function bytesOf(outcome: RequestOutcome | Promise<RequestOutcome>): Buffer {
  if (outcome instanceof Promise || outcome.kind !== "response")
    throw new Error("expected a synchronous response");
  return Buffer.concat(outcome.chunks);
}

describe("ApiVersions", () => {
  test("advertises the supported APIs, with Produce from v0 for old librdkafka (KAFKA-18659)", () => {
    const { start } = setUp();
    for (const version of [0, 1, 2, 3, 4, 5]) {
      const response = requestVersions(start, version, version >= 3 ? software : {});
      expect(response.errorCode).toBe(0);
      expect(response.apiKeys).toEqual([
        { apiKey: 0, minVersion: 0, maxVersion: 13 },
        { apiKey: 12, minVersion: 0, maxVersion: 4 },
        { apiKey: 18, minVersion: 0, maxVersion: 5 },
        { apiKey: 22, minVersion: 0, maxVersion: 5 },
      ]);
    }
  });

  test("lists features from v3, and those with min level 0 only from v4", () => {
    const { start } = setUp();
    expect(requestVersions(start, 2, {}).supportedFeatures).toEqual([]);
    const third = requestVersions(start, 3, software);
    expect(third.supportedFeatures.map(({ name }) => name)).toEqual(["metadata.version"]);
    expect(third.finalizedFeaturesEpoch).toBe(42);
    expect(third.finalizedFeatures).toEqual([
      { name: "metadata.version", maxVersionLevel: 30, minVersionLevel: 30 },
    ]);
    const fourth = requestVersions(start, 4, software);
    expect(fourth.supportedFeatures.map(({ name }) => name)).toEqual([
      "metadata.version",
      "group.version",
    ]);
  });

  test.each([6, 99, 32767, -1])(
    "responds to unsupported version %i in v0 without reading the body",
    (version) => {
      const { start, logger } = setUp();
      const response = versionsIn(start(rawApiVersions(version, Buffer.alloc(3, 0xff))), 0, 77);
      expect(response.errorCode).toBe(errorCode("UNSUPPORTED_VERSION"));
      expect(response.apiKeys).toEqual([{ apiKey: 18, minVersion: 0, maxVersion: 5 }]);
      expect(logger.lines).toEqual([]);
    },
  );

  test.each([
    ["", "1.0"],
    ["me", ""],
    ["-me", "1.0"],
    ["me", "1.0-"],
    ["my client", "1.0"],
  ])("rejects software name %j with version %j", (clientSoftwareName, clientSoftwareVersion) => {
    const { start } = setUp();
    const response = requestVersions(start, 3, { clientSoftwareName, clientSoftwareVersion });
    expect(response.errorCode).toBe(errorCode("INVALID_REQUEST"));
    expect(response.apiKeys).toEqual([]);
  });

  test.each([
    [{ clusterId: "this-cluster", nodeId: 3 }, "NONE"],
    [{ clusterId: null, nodeId: -1 }, "NONE"],
    [{ clusterId: "other", nodeId: -1 }, "REBOOTSTRAP_REQUIRED"],
    [{ clusterId: "this-cluster", nodeId: 4 }, "REBOOTSTRAP_REQUIRED"],
  ] as const)("v5 with expected target %j returns %s (KIP-1242)", (meant, error) => {
    const { start } = setUp();
    const response = requestVersions(start, 5, { ...software, ...meant });
    expect(response.errorCode).toBe(errorCode(error));
  });
});

describe("Dispatcher", () => {
  test("passes the request context to the handler and echoes the correlation id", () => {
    const seen: RequestContext[] = [];
    const { start } = setUp((_request, context) => {
      seen.push(context);
      return { errorCode: 27 };
    });
    const bytes = bytesOf(start(heartbeatFrame()));
    const { correlationId, bodyOffset } = decodeResponseHeader(bytes.subarray(4), heartbeat, 4);
    expect(correlationId).toBe(9);
    const body = codecFor(heartbeat.response, 4).decode(bytes.subarray(4), bodyOffset);
    expect(body.errorCode).toBe(27);
    expect(seen[0]).toMatchObject({ ...CONNECTION, apiVersion: 4, clientId: "me" });
  });

  test("waits for an asynchronous handler", async () => {
    const { start } = setUp(() => Promise.resolve({ errorCode: 0 }));
    expect((await start(heartbeatFrame())).kind).toBe("response");
  });

  test("lets a handler send no response or close the connection", () => {
    const { start } = setUp();
    const client = { correlationId: 1, clientId: null };
    const produced = requestFrame(produce, 9, client, {
      transactionalId: null,
      acks: 0,
      timeoutMs: 1,
      topicData: [],
    });
    const initialised = requestFrame(initProducerId, 0, client, {
      transactionalId: null,
      transactionTimeoutMs: 1,
    });
    expect(start(produced)).toEqual({ kind: "none" });
    expect(start(initialised)).toEqual({ kind: "close" });
  });
});

test("Dispatcher ignores trailing bytes after the body, as Kafka does (librdkafka sends some)", () => {
  const { start, logger } = setUp();
  const trailing = Buffer.concat([heartbeatFrame(), Buffer.from([1, 0, 0])]);
  expect(start(trailing)).toEqual(start(heartbeatFrame()));
  expect(logger.lines).toEqual([]);
});

describe("Dispatcher closes the connection and logs once", () => {
  const unknownApi = rawApiVersions(0);
  unknownApi.writeInt16BE(999, 0);
  const noClientNoTags = Buffer.from([0xff, 0xff, 0]);
  const unservedApi = rawApiVersions(2, noClientNoTags);
  unservedApi.writeInt16BE(36, 0);
  const oldProduce = rawApiVersions(2);
  oldProduce.writeInt16BE(0, 0);
  const unstable = rawApiVersions(6, noClientNoTags);
  unstable.writeInt16BE(22, 0);
  const truncated = heartbeatFrame().subarray(0, -3);

  test.each([
    ["an unknown API", unknownApi, "Unsupported API key 999"],
    ["a known but unsupported API", unservedApi, "Unsupported API key 36"],
    ["Produce below v3, although v0 is advertised", oldProduce, "Unsupported Produce version 2"],
    ["an unstable version", unstable, "Unsupported InitProducerId version 6"],
    ["a truncated body", truncated, "Heartbeat"],
    ["a truncated header", Buffer.from([0, 18, 0]), "header"],
    ["an empty frame", Buffer.alloc(0), "header"],
  ])("for %s", (_name, frame, mentioned) => {
    const { start, logger } = setUp();
    expect(start(frame)).toEqual({ kind: "close" });
    expect(logger.lines).toHaveLength(1);
    expect(logger.lines[0]).toMatchObject({ level: "warn", fields: CONNECTION });
    expect(logger.lines[0]!.message).toContain(mentioned);
  });

  test.each([
    [
      "throws",
      () => {
        throw new RangeError("a bug");
      },
    ],
    ["rejects", () => Promise.reject(new RangeError("a bug"))],
    ["returns a response that cannot be encoded", () => ({ errorCode: "x" }) as never],
    [
      "resolves to a response that cannot be encoded",
      () => Promise.resolve({ errorCode: "x" } as never),
    ],
  ])("for a handler that %s, and keeps serving", async (_name, heartbeatFunction) => {
    const { start, logger } = setUp(heartbeatFunction);
    expect(await start(heartbeatFrame())).toEqual({ kind: "close" });
    expect(logger.lines).toHaveLength(1);
    expect(logger.lines[0]).toMatchObject({
      level: "error",
      fields: { apiKey: 12, apiVersion: 4, clientId: "me" },
    });
    expect(
      (await start(requestFrame(apiVersions, 0, { correlationId: 1, clientId: null }, {}))).kind,
    ).toBe("response");
  });
});

describe("Dispatcher passes a failed assertion on to the process", () => {
  const error = new InvariantError("a bug");

  test("from a handler that throws", () => {
    const { start } = setUp(() => {
      throw error;
    });
    expect(() => start(heartbeatFrame())).toThrow(error);
  });

  test("from a handler that rejects", async () => {
    const { start } = setUp(() => Promise.reject(error));
    await expect(start(heartbeatFrame())).rejects.toBe(error);
  });
});
