import { describe, expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import { errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import type { AddRaftVoterResponse } from "../../../../../src/protocol/messages/80-add-raft-voter.ts";
import type { RemoveRaftVoterResponse } from "../../../../../src/protocol/messages/81-remove-raft-voter.ts";
import { addRaftVoterHandler } from "../../../../../src/server/api/handlers/80-add-raft-voter.ts";
import { removeRaftVoterHandler } from "../../../../../src/server/api/handlers/81-remove-raft-voter.ts";
import { uuid } from "../../controller/cluster-image.ts";
import { stubController } from "../../controller/fake-controller.ts";
import { call, FakeContext } from "./support.ts";

const DONE = { throttleTimeMs: 0, errorCode: 0, errorMessage: null };
const VOTER = {
  clusterId: "ours",
  timeoutMs: 700,
  voterId: 4,
  voterDirectoryId: uuid(),
  listeners: [{ name: "CONTROLLER", host: "127.0.0.1", port: 9094 }],
};

async function add(over: Partial<typeof VOTER> & { clusterId?: string | null }, version = 1) {
  const metadata = stubController(DONE);
  const handler = addRaftVoterHandler({ metadata, clusterId: "ours" });
  const response = await call(handler, new FakeContext(version), { ...VOTER, ...over });
  return { ...(response as AddRaftVoterResponse), requests: metadata.requests };
}

describe("AddRaftVoter", () => {
  test.each([
    [0, "ours"],
    [1, null],
  ])(
    "v%i forwards the request to the active controller with the client's timeout",
    async (version, id) => {
      const { requests, errorCode } = await add(
        { clusterId: id } as Partial<typeof VOTER>,
        version,
      );
      expect(errorCode).toBe(0);
      expect(requests).toMatchObject([{ request: { ...VOTER, clusterId: id }, timeoutMs: 700 }]);
    },
  );

  test.each([
    [{ clusterId: "another" }, "INCONSISTENT_CLUSTER_ID"],
    [{ voterId: -1 }, "INVALID_REQUEST"],
    [{ voterDirectoryId: ZERO_UUID }, "INVALID_REQUEST"],
    [{ listeners: [] }, "INVALID_REQUEST"],
  ])("rejects %j locally with %s", async (over, error) => {
    const { requests, errorCode } = await add(over);
    expect(errorName(errorCode)).toBe(error);
    expect(requests).toEqual([]);
  });
});

test.each([
  ["ours", 4, "NONE"],
  [null, 4, "NONE"],
  ["another", 4, "INCONSISTENT_CLUSTER_ID"],
  ["ours", -4, "INVALID_REQUEST"],
])("RemoveRaftVoter for cluster %s and voter %i returns %s", async (clusterId, voterId, error) => {
  const metadata = stubController(DONE);
  const handler = removeRaftVoterHandler({ metadata, clusterId: "ours" });
  const request = { clusterId, voterId, voterDirectoryId: uuid() };
  const response = await call(handler, new FakeContext(0), request);
  expect(errorName((response as RemoveRaftVoterResponse).errorCode)).toBe(error);
  expect(metadata.requests).toHaveLength(error === "NONE" ? 1 : 0);
});
