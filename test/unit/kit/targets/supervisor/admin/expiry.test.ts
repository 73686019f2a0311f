import { expect, test } from "vitest";
import { groupsAt } from "../../../../../../src/kit/targets/supervisor/admin/expiry.ts";

function request(port: number, group: string, memberId?: string) {
  return { groups: [group], sender: { port, acks: null, timeoutMs: 0, memberId } };
}

test("groupsAt finds a group whose member has only looked up its new coordinator from these ports", () => {
  const requests = [
    request(1, "billing", "member-1"),
    request(2, "billing"),
    request(2, "without-members"),
    request(3, "shipping", "member-2"),
  ];
  expect(groupsAt([2], requests)).toEqual(["billing"]);
});
