import { describe, expect, test } from "vitest";
import { errorCode, errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import type { ElectLeadersResponse } from "../../../../../src/protocol/messages/43-elect-leaders.ts";
import type { AlterPartitionReassignmentsResponse } from "../../../../../src/protocol/messages/45-alter-partition-reassignments.ts";
import type { UnregisterBrokerResponse } from "../../../../../src/protocol/messages/64-unregister-broker.ts";
import type { UpdateFeaturesResponse } from "../../../../../src/protocol/messages/57-update-features.ts";
import { createPartitionsHandler } from "../../../../../src/server/api/handlers/37-create-partitions.ts";
import { electLeadersHandler } from "../../../../../src/server/api/handlers/43-elect-leaders.ts";
import { alterPartitionReassignmentsHandler } from "../../../../../src/server/api/handlers/45-alter-partition-reassignments.ts";
import { listPartitionReassignmentsHandler } from "../../../../../src/server/api/handlers/46-list-partition-reassignments.ts";
import { unregisterBrokerHandler } from "../../../../../src/server/api/handlers/64-unregister-broker.ts";
import { updateFeaturesHandler } from "../../../../../src/server/api/handlers/57-update-features.ts";
import { type ApiError, apiError } from "../../../../../src/server/controller/core/controller.ts";
import { clusterOf, topic, withTopics } from "../../controller/cluster-image.ts";
import { stubController, dryRunController } from "../../controller/fake-controller.ts";
import { call, FakeContext } from "./support.ts";

test.each([0, 1, 2, 3])(
  "CreatePartitions v%i forwards the request to the controller",
  async (version) => {
    const results = [{ name: "x", errorCode: 37, errorMessage: "why" }];
    const metadata = stubController({ throttleTimeMs: 0, results });
    const handler = createPartitionsHandler({ metadata });
    const topics = [{ name: "x", count: 5, assignments: [{ brokerIds: [1] }] }];
    const response = await call(handler, new FakeContext(version), {
      topics,
      timeoutMs: 12,
      validateOnly: true,
    });
    expect(metadata.requests).toEqual([
      { request: { topics, validateOnly: true, timeoutMs: 12 }, timeoutMs: 12 },
    ]);
    expect(response).toMatchObject({ results });
  },
);

test.each([0, 1])(
  "AlterPartitionReassignments v%i and ListPartitionReassignments are forwarded with their timeouts",
  async (version) => {
    const image = withTopics(clusterOf(1, 2), topic("x", { replicationFactor: 1 }));
    const [before] = image.topicsByName.get("x")!.partitions;
    const replicas = [...before!.replicas, before!.replicas.includes(1) ? 2 : 1];
    const send = async (partitions: { partitionIndex: number; replicas: number[] | null }[]) => {
      const metadata = dryRunController(image);
      const request = { timeoutMs: 77, topics: [{ name: "x", partitions }] };
      const handler = alterPartitionReassignmentsHandler({ metadata });
      const response = await call(handler, new FakeContext(version), request);
      expect(metadata.requests).toMatchObject([{ timeoutMs: 77, request }]);
      return (response as AlterPartitionReassignmentsResponse).responses[0]!.partitions;
    };
    expect(await send([{ partitionIndex: 0, replicas }])).toMatchObject([{ errorCode: 0 }]);
    const [rejected] = await send([{ partitionIndex: 0, replicas: null }]);
    expect(errorName(rejected!.errorCode)).toBe("NO_REASSIGNMENT_IN_PROGRESS");
    const metadata = { ...dryRunController(image), controllerId: 1, image };
    const handler = listPartitionReassignmentsHandler({ metadata });
    const listed = await call(handler, new FakeContext(0), { timeoutMs: 78, topics: null });
    expect(listed).toMatchObject({ errorCode: 0, topics: [] });
    expect(metadata.requests).toMatchObject([{ timeoutMs: 78 }]);
  },
);

test.each([
  [2, "NONE"],
  [9, "BROKER_ID_NOT_REGISTERED"],
])("UnregisterBroker for broker %i returns %s", async (brokerId, error) => {
  const metadata = dryRunController(clusterOf(1, 2));
  const response = await call(unregisterBrokerHandler({ metadata }), new FakeContext(0), {
    brokerId,
  });
  expect(errorName((response as UnregisterBrokerResponse).errorCode)).toBe(error);
});

describe("ElectLeaders", () => {
  async function send(version: number, electionType: number) {
    const handler = electLeadersHandler({
      metadata: dryRunController(withTopics(clusterOf(1), topic("x", { numPartitions: 2 }))),
    });
    const topicPartitions = [{ topic: "x", partitions: [0, 1] }];
    const request = { topicPartitions, timeoutMs: 1, electionType };
    const response = await call(handler, new FakeContext(version), request);
    return response as ElectLeadersResponse;
  }

  test.each([
    [0, 0],
    [1, 0],
    [2, 1],
  ])("v%i accepts election type %i", async (version, type) => {
    const { errorCode, replicaElectionResults } = await send(version, type);
    expect(errorCode).toBe(0);
    const errors = replicaElectionResults[0]!.partitionResult.map((each) =>
      errorName(each.errorCode),
    );
    expect(errors).toEqual(["ELECTION_NOT_NEEDED", "ELECTION_NOT_NEEDED"]);
  });

  test("rejects an unknown election type for every partition", async () => {
    const response = await send(2, 9);
    expect(errorName(response.errorCode)).toBe("INVALID_REQUEST");
    expect(response.replicaElectionResults[0]!.partitionResult).toEqual([
      { partitionId: 0, errorCode: 42, errorMessage: "Unknown election type 9" },
      { partitionId: 1, errorCode: 42, errorMessage: "Unknown election type 9" },
    ]);
  });
});

describe("UpdateFeatures", () => {
  async function send(
    version: number,
    update: { readonly allowDowngrade?: boolean; readonly upgradeType?: number },
    error: ApiError | null = null,
  ) {
    const metadata = stubController({
      throttleTimeMs: 0,
      errorCode: errorCode(error?.name ?? "NONE"),
      errorMessage: error?.message ?? null,
      results: [],
    });
    const handler = updateFeaturesHandler({ metadata });
    const response = await call(handler, new FakeContext(version), {
      featureUpdates: [{ feature: "f", maxVersionLevel: 3, allowDowngrade: false, ...update }],
    });
    return { requests: metadata.requests, response: response as UpdateFeaturesResponse };
  }

  test.each([
    [0, { allowDowngrade: false }, 1],
    [0, { allowDowngrade: true }, 2],
    [1, { upgradeType: 1 }, 1],
    [2, { upgradeType: 3 }, 3],
    [2, { upgradeType: 0 }, 0],
  ])("v%i maps %j to upgrade type %i", async (version, update, upgradeType) => {
    const { requests } = await send(version, update);
    const featureUpdates = [{ feature: "f", maxVersionLevel: 3, upgradeType }];
    expect(requests).toMatchObject([{ request: { featureUpdates } }]);
  });

  test.each([
    [1, [{ feature: "f", errorCode: 0, errorMessage: null }]],
    [2, []],
  ])("v%i returns per-feature results only before v2", async (version, results) => {
    const { response } = await send(version, {});
    expect(response).toMatchObject({ errorCode: 0, errorMessage: null, results });
  });

  test.each([0, 1, 2])("v%i fails the whole request if one feature fails", async (version) => {
    const { response } = await send(version, {}, apiError("INVALID_UPDATE_VERSION", "because"));
    expect(errorName(response.errorCode)).toBe("INVALID_UPDATE_VERSION");
    expect(response.errorMessage).toBe(
      "The update failed for all features since the following feature had an error: because",
    );
    expect(response.results).toEqual([]);
  });
});
