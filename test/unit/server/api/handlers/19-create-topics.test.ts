import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import type {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from "../../../../../src/protocol/messages/19-create-topics.ts";
import { createTopicsHandler } from "../../../../../src/server/api/handlers/19-create-topics.ts";
import { clusterOf, topic } from "../../controller/cluster-image.ts";
import { dryRunController } from "../../controller/fake-controller.ts";
import { call, FakeContext } from "./support.ts";

async function create(version: number, request: Partial<CreateTopicsRequest>) {
  const metadata = dryRunController(clusterOf(1));
  const handler = createTopicsHandler({ metadata });
  const response = await call(handler, new FakeContext(version), { topics: [], ...request });
  return { response: response as CreateTopicsResponse, requests: metadata.requests };
}

test.each([2, 3, 4, 5, 6, 7])("v%i returns a result for every topic", async (version) => {
  const wanted = topic("x", { numPartitions: 3, replicationFactor: 1 });
  const { response, requests } = await create(version, {
    topics: [wanted, topic("a b")],
    timeoutMs: 1234,
    validateOnly: true,
  });
  expect(requests).toMatchObject([{ request: { validateOnly: true }, timeoutMs: 1234 }]);
  const [created, rejected] = response.topics;
  expect(created).toMatchObject({
    name: "x",
    errorCode: 0,
    errorMessage: null,
    numPartitions: version >= 5 ? 3 : -1,
    replicationFactor: version >= 5 ? 1 : -1,
  });
  expect(created!.configs ?? []).toHaveLength(version >= 5 ? 37 : 0);
  expect(rejected).toMatchObject({ name: "a b", errorCode: 17, numPartitions: -1 });
});

test.each([6, 7])("v%i includes the topic id only from v7", async (version) => {
  const { response } = await create(version, { topics: [topic("x")] });
  expect(response.topics[0]!.topicId === ZERO_UUID).toBe(version < 7);
});
