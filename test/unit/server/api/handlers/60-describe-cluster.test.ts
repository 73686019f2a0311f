import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../../../src/base/random.ts";
import { errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import type {
  DescribeClusterRequest,
  DescribeClusterResponse,
} from "../../../../../src/protocol/messages/60-describe-cluster.ts";
import { describeClusterHandler } from "../../../../../src/server/api/handlers/60-describe-cluster.ts";
import type { ControllerChoice } from "../../../../../src/server/metadata/image-queries.ts";
import { registerBroker } from "../../../../../src/server/controller/broker-registration.ts";
import { clusterOf, runOperations, registration } from "../../controller/cluster-image.ts";
import { call, FakeContext } from "./support.ts";

/** Brokers 1 and 2 are active, and broker 3 is fenced. */
const IMAGE = runOperations(clusterOf(2, 1), (image) =>
  registerBroker(image, registration(3, { rack: "r" }), image.offset + 1),
);

async function send(
  version: number,
  request: Partial<DescribeClusterRequest> = {},
  listenerName = "PLAINTEXT",
  choice: Partial<ControllerChoice> = {},
) {
  const handler = describeClusterHandler({
    metadata: { image: IMAGE },
    clusterId: "cluster",
    controllerChoice: {
      nodeId: 1,
      random: new SeededRandom(1),
      namesRandomController: false,
      ...choice,
    },
  });
  const context = Object.assign(new FakeContext(version), { listenerName });
  const fields = {
    includeClusterAuthorizedOperations: false,
    includeFencedBrokers: false,
    ...request,
  };
  return (await call(handler, context, fields)) as DescribeClusterResponse;
}

describe("DescribeCluster", () => {
  test.each([0, 1, 2])(
    "v%i lists the unfenced brokers with their addresses on the client's listener",
    async (version) => {
      const response = await send(version, {}, "OUTSIDE");
      expect(response).toMatchObject({
        errorCode: 0,
        errorMessage: null,
        clusterId: "cluster",
        brokers: [
          { brokerId: 1, host: "example.com", port: 19091, rack: null },
          { brokerId: 2, host: "example.com", port: 19092, rack: null },
        ],
        clusterAuthorizedOperations: -(2 ** 31),
      });
    },
  );

  test("reports a reachable broker as the controller, preferring this one", async () => {
    expect((await send(2, {}, "PLAINTEXT", { nodeId: 2 })).controllerId).toBe(2);
    expect([1, 2]).toContain((await send(2, {}, "PLAINTEXT", { nodeId: 3 })).controllerId);
  });

  test("with namesRandomController, reports a random reachable broker as the controller", async () => {
    const choice = { random: new SeededRandom(1), namesRandomController: true };
    const responses = await Promise.all(
      Array.from({ length: 20 }, () => send(2, {}, "PLAINTEXT", choice)),
    );
    expect(new Set(responses.map(({ controllerId }) => controllerId))).toEqual(new Set([1, 2]));
    expect((await send(2, {}, "ABSENT")).controllerId).toBe(-1);
  });

  test("includes fenced brokers on request (KIP-1073)", async () => {
    const { brokers } = await send(2, { includeFencedBrokers: true });
    expect(brokers.map(({ brokerId, isFenced, rack }) => [brokerId, isFenced, rack])).toEqual([
      [1, false, null],
      [2, false, null],
      [3, true, "r"],
    ]);
  });

  test("returns authorized operations on request", async () => {
    const response = await send(1, { includeClusterAuthorizedOperations: true });
    expect(response.clusterAuthorizedOperations).toBe(0b1_1111_1010_0000);
  });

  test.each([
    [1, 2, "MISMATCHED_ENDPOINT_TYPE"],
    [2, 7, "UNSUPPORTED_ENDPOINT_TYPE"],
  ])("v%i rejects endpoint type %i with %s", async (version, endpointType, error) => {
    const response = await send(version, { endpointType });
    expect(errorName(response.errorCode)).toBe(error);
    expect(response.brokers).toEqual([]);
  });
});
