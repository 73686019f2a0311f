import { expect, test } from "vitest";
import { topicsReadWithoutGroup } from "../../../../../../src/kit/targets/supervisor/admin/overview.ts";

function request(api: string, topic: string, ...groups: string[]) {
  return { api, groups, topics: [{ topic, partitions: [0] }] };
}

test("a topic is read without a group unless a group looks up or commits its offsets", () => {
  const requests = [
    request("OffsetFetch", "orders", "billing"),
    request("Fetch", "orders"),
    request("Produce", "invoices"),
    request("Fetch", "prices"),
    request("ListOffsets", "billing-table"),
  ];
  expect(topicsReadWithoutGroup(requests)).toEqual(["prices", "billing-table"]);
});
