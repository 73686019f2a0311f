import { expect, test, vi } from "vitest";
import { Deadline } from "../../../../../../src/client/wait.ts";
import { Admin } from "../../../../../../src/kit/targets/supervisor/admin/admin.ts";
import { addPartitions } from "../../../../../../src/kit/targets/supervisor/admin/topic-changes.ts";
import { MAX_NEW_PARTITIONS } from "../../../../../../src/protocol/codec/limits.ts";
import { MAX_RECORDS_PER_REQUEST } from "../../../../../../src/server/controller/core/controller.ts";

const replicas = Array.from({ length: 20 }, (_, index) => index + 1);

test.for<[string, (admin: Admin) => Promise<unknown>]>([
  ["at most 10000 partitions", (admin) => addPartitions(admin, "orders", 10_001)],
  ["limit of 100000", (admin) => admin.createTopic("orders", { partitions: 10_000, replicas })],
])("rejects a request before it contacts a node: %s", async ([limit, call]) => {
  const takeSnapshot = vi.fn<() => Promise<never>>(() => Promise.reject(new Error("no cluster")));
  const admin = new Admin(takeSnapshot, new Deadline(new AbortController().signal));
  await expect(call(admin)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining(limit) as string,
  });
  expect(takeSnapshot).not.toHaveBeenCalled();
});

test("the kit allows as many new partitions as the controller", () => {
  expect(MAX_NEW_PARTITIONS).toBe(MAX_RECORDS_PER_REQUEST);
});
