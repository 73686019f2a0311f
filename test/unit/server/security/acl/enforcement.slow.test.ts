import { beforeEach, describe, expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import { APIS } from "../../../../../src/protocol/apis.ts";
import { errorCode } from "../../../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../../../src/protocol/records/batch-builder.ts";
import { ANY } from "../../../../../src/server/security/acl/binding.ts";
import { ANY_ACL } from "../../../../../src/kit/targets/security/acls.ts";
import { allow, errorsIn, grant, revokeAll } from "../../../../support/acls/clients.ts";
import { BATCH, TRANSACTIONAL_BATCH } from "../../../../support/acls/requests.ts";
import { type AclBroker, startAclBroker, stateOf } from "./support.ts";

const TOPIC_DENIED = "TOPIC_AUTHORIZATION_FAILED";
const TRANSACTION_DENIED = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
const DENIED_FETCH = {
  responses: [
    {
      partitions: [
        { errorCode: errorCode(TOPIC_DENIED), highWatermark: -1, records: Buffer.alloc(0) },
      ],
    },
  ],
};

let broker: AclBroker;
let admin: AclBroker["admin"];
let alice: AclBroker["alice"];
let send: AclBroker["send"];

beforeEach(async () => {
  // Without verification, only the ACL keeps a transactional batch out of the log.
  broker = await startAclBroker({ "transaction.partition.verification.enable": "false" });
  ({ admin, alice, send } = broker);
});

describe("CVE-2018-17196: a crafted Produce does not escape the ACL on the transactional id", () => {
  const produce = async (transactionalId: string | null, ...batches: Buffer[]) => {
    const topicData = batches.map((records, at) => ({
      name: ["orders", "secret"][at]!,
      partitionData: [{ index: 0, records }],
    }));
    return errorsIn(
      await alice.request(APIS.produce, 9, {
        transactionalId,
        topicData,
        acks: -1,
        timeoutMs: 1000,
      }),
    );
  };
  const marker = buildBatch({
    records: [{ key: Buffer.alloc(4), value: Buffer.alloc(6) }],
    timestampMs: 0,
    producerId: 7000,
    producerEpoch: 0,
    isControl: true,
  });

  test.each([
    ["before a plain batch", "secret", [TRANSACTIONAL_BATCH, BATCH], TRANSACTION_DENIED],
    ["after a plain batch", "secret", [BATCH, TRANSACTIONAL_BATCH], TRANSACTION_DENIED],
    ["without a transactional id", null, [BATCH, TRANSACTIONAL_BATCH], TRANSACTION_DENIED],
    [
      "as the second batch of a partition",
      "secret",
      [Buffer.concat([BATCH, TRANSACTIONAL_BATCH])],
      "INVALID_RECORD",
    ],
    ["as a marker without the transactional flag", null, [marker], "INVALID_RECORD"],
  ])("%s", async (_name, transactionalId, batches, error) => {
    await grant(
      admin,
      allow("alice", "Write Topic"),
      allow("alice", "Write TransactionalId", "orders"),
    );
    const before = await stateOf(broker);
    expect(await produce(transactionalId, ...batches)).toEqual(batches.map(() => error));
    expect(await stateOf(broker)).toEqual(before);
    expect(await produce("orders", TRANSACTIONAL_BATCH)).toEqual([]);
  });
});

describe("CVE-2018-1288: a client cannot pose as a follower", () => {
  test.each([4, 14, 15, 18])(
    "Fetch v%i with a replica id needs more than Read",
    async (version) => {
      await grant(admin, allow("alice", "Read Topic"));
      const fetch = { api: APIS.fetch, values: { replicaId: 2 } };
      expect(await broker.requests.send(alice, fetch, version, ["orders"])).toMatchObject(
        DENIED_FETCH,
      );
    },
  );

  test("the debugging replica id does not bypass Read", async () => {
    expect(await send(alice, "fetch", ["orders"], { replicaId: -2 })).toMatchObject(DENIED_FETCH);
  });
});

describe("Fetch", () => {
  beforeEach(() => grant(admin, allow("alice", "Read Topic", "orders")));

  test("a session notices a revocation, and a new grant", async () => {
    const { sessionId } = await send(alice, "fetch", ["orders"], { sessionEpoch: 0 });
    const next = (sessionEpoch: number) => send(alice, "fetch", [], { sessionId, sessionEpoch });
    await revokeAll(admin);
    expect(await next(1)).toMatchObject(DENIED_FETCH);
    await grant(admin, allow("alice", "Read Topic", "orders"));
    expect(await next(2)).toMatchObject({
      responses: [{ partitions: [{ errorCode: 0, highWatermark: 1 }] }],
    });
  });

  test("a waiting request gets no record that was written after a revocation", async () => {
    const waiting = send(alice.raw, "fetch", ["orders"], {
      fetchOffset: 1,
      minBytes: 1,
      maxWaitMs: 60_000,
    });
    await broker.sleep(1000);
    await revokeAll(admin);
    await send(admin, "produce", ["orders"]);
    expect(await broker.run(waiting)).toMatchObject(DENIED_FETCH);
  });

  test("another principal can neither continue nor close a session", async () => {
    const { sessionId } = await send(admin, "fetch", ["secret"], { sessionEpoch: 0 });
    const next = { sessionId, sessionEpoch: 1 };
    expect(errorsIn(await send(alice, "fetch", [], next))).toEqual(["FETCH_SESSION_ID_NOT_FOUND"]);
    await send(alice, "fetch", [], { sessionId, sessionEpoch: -1 });
    expect(await send(admin, "fetch", [], next)).toMatchObject({ errorCode: 0, sessionId });
  });
});

describe("topics", () => {
  test.each(["Create Topic", "Create Cluster"] as const)(
    "auto-creation needs %s",
    async (right) => {
      const request = async () =>
        errorsIn(await send(alice, "metadata", ["new"], { topicId: ZERO_UUID }));
      await grant(admin, allow("alice", "Write Topic"));
      expect(await request()).toEqual([TOPIC_DENIED]);
      expect(broker.image().topicsByName.has("new")).toBe(false);
      await grant(admin, allow("alice", right, "new"));
      expect(await request()).toEqual([]);
    },
  );

  test("the next page's cursor does not reveal a denied topic", async () => {
    await grant(admin, allow("alice", "Describe Topic", "orders"));
    const page = await send(alice, "describeTopicPartitions", [], { responsePartitionLimit: 1 });
    expect(page).toMatchObject({ topics: [{ name: "orders" }], nextCursor: null });
  });

  test("a group's offsets and a transaction's partitions omit denied topics", async () => {
    await grant(
      admin,
      allow("alice", "Describe Group"),
      allow("alice", "Describe TransactionalId"),
      allow("alice", "Describe Topic", "orders"),
    );
    const both = ["orders", "secret"];
    await send(admin, "offsetCommit", both, { memberId: "" });
    const producer = await admin.request(APIS.initProducerId, 2, {
      transactionalId: "orders",
      transactionTimeoutMs: 60_000,
    });
    await send(admin, "addPartitionsToTxn", both, producer);
    expect(
      await alice.request(APIS.offsetFetch, 7, { groupId: "orders", topics: null, groups: [] }),
    ).toMatchObject({ topics: [{ name: "orders" }] });
    expect(await send(alice, "describeTransactions", ["orders"])).toMatchObject({
      transactionStates: [{ topics: [{ topic: "orders" }] }],
    });
  });
});

describe("KIP-848 groups", () => {
  const JOIN = { groupId: "g", memberId: "m", rebalanceTimeoutMs: 60_000, topicPartitions: [] };
  beforeEach(() =>
    grant(admin, allow("alice", "Read Group"), allow("alice", "Read Topic", "orders")),
  );

  test("a regular expression matches only the topics that the member may describe", async () => {
    const request = { ...JOIN, subscribedTopicRegex: ".*" };
    const { memberEpoch } = await send(alice, "consumerGroupHeartbeat", [], request);
    await broker.sleep(5000);
    expect(
      await send(alice, "consumerGroupHeartbeat", [], { ...request, memberEpoch }),
    ).toMatchObject({
      assignment: { topicPartitions: [{ topicId: broker.requests.topicIds.get("orders") }] },
    });
  });

  test("a group that is assigned a denied topic is not described", async () => {
    await send(admin, "consumerGroupHeartbeat", ["orders", "secret"], JOIN);
    expect(await send(alice, "consumerGroupDescribe", ["g"])).toMatchObject({
      groups: [{ errorCode: errorCode(TOPIC_DENIED), members: [] }],
    });
  });
});

test("denials are logged at a limited rate", async () => {
  await send(
    alice,
    "listOffsets",
    Array.from({ length: 1000 }, (_, index) => `t${index}`),
    { timestamp: -1n },
  );
  const denials = broker.logger.lines.filter(({ message }) => message.startsWith("Denied"));
  expect(denials).toHaveLength(10);
  expect(denials[0]!.message).toContain('Denied operation Describe on Topic "t0" to "User:alice"');
});

describe("managing ACLs", () => {
  const acl = allow("alice", "Read Topic");

  test.each([
    { resourceName: "" },
    { resourceType: 4 },
    { resourceType: ANY },
    { resourcePatternType: 2 },
    { principal: "alice" },
    { host: "" },
    { operation: 99 },
    { permissionType: 0 },
  ])("rejects an ACL with %j, and creates the others once", async (change) => {
    const creations = [acl, { ...acl, ...change }, acl];
    const { results } = await admin.request(APIS.createAcls, 3, { creations });
    expect(results.map(errorsIn)).toEqual([[], ["INVALID_REQUEST"], []]);
    expect(broker.image().acls.size).toBe(1);
  });

  test.each(["127.0.0.0/8", "2001:db8::/32", "a/b"])(
    "rejects the host %s, as Kafka does before metadata version 4.4-IV1",
    async (host) => {
      const creations = [acl, { ...acl, host }];
      const { results } = await admin.request(APIS.createAcls, 3, { creations });
      expect(results.map(errorsIn)).toEqual([[], ["UNSUPPORTED_VERSION"]]);
      expect(broker.image().acls.size).toBe(1);
    },
  );

  test("reports a deleted ACL for each valid filter that matches it", async () => {
    await grant(admin, acl);
    const filters = [ANY_ACL, { ...ANY_ACL, operation: 0 }, ANY_ACL];
    const { filterResults } = await admin.request(APIS.deleteAcls, 3, { filters });
    expect(filterResults.map(({ matchingAcls }) => matchingAcls.length)).toEqual([1, 0, 1]);
    expect(errorsIn(filterResults)).toEqual(["INVALID_REQUEST"]);
  });

  test("rejects a request for more than 10,000 ACLs as a whole", async () => {
    const creations = Array.from({ length: 10_001 }, (_, index) =>
      allow(`u${index}`, "Read Topic"),
    );
    await grant(admin, ...creations.slice(0, 101).map((each) => ({ ...each, host: "127.0.0.2" })));
    const filters = Array.from({ length: 100 }, () => ANY_ACL);
    const responses = [
      await admin.request(APIS.createAcls, 3, { creations }),
      await admin.request(APIS.deleteAcls, 3, { filters }),
    ];
    expect(new Set(errorsIn(responses))).toEqual(new Set(["POLICY_VIOLATION"]));
    expect(broker.image().acls.size).toBe(101);
  });

  test("fails with SECURITY_DISABLED without an authorizer", async () => {
    const open = await startAclBroker({ "authorizer.class.name": "" });
    for (const api of ["describeAcls", "createAcls", "deleteAcls"] as const) {
      const response = await open.send(open.alice, api, ["x"], {
        creations: [acl],
        filters: [ANY_ACL],
      });
      expect(errorsIn(response)).toEqual(["SECURITY_DISABLED"]);
    }
  });

  test.each([
    ["authorizer.class.name", "kafka.security.authorizer.AclAuthorizer", "StandardAuthorizer"],
    ["super.users", "User:admin;bob", "User:alice"],
  ])("a broker with %s=%s does not start", async (key, value, remedy) => {
    await expect(startAclBroker({ [key]: value })).rejects.toThrow(remedy);
  });
});
