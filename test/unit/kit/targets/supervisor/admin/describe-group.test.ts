import { expect, test } from "vitest";
import { ClusterError } from "../../../../../../src/client/errors.ts";
import type { Coordinator } from "../../../../../../src/kit/targets/supervisor/admin/admin.ts";
import { describeGroup } from "../../../../../../src/kit/targets/supervisor/admin/describe-group.ts";

test("a group does not exist on a broker that lacks share groups, such as Kafka 3.9", async () => {
  const responses: Record<string, unknown> = {
    DescribeGroups: { groups: [{ errorCode: 0, groupState: "Dead", members: [] }] },
    ConsumerGroupDescribe: { groups: [] },
  };
  const send = ({ name }: { name: string }) =>
    name in responses
      ? Promise.resolve(responses[name])
      : Promise.reject(new ClusterError("INVALID_STATE", `the broker does not support ${name}`));
  const group = await describeGroup({ send } as unknown as Coordinator, "billing");
  expect(group).toMatchObject({ kind: "classic", groupState: "Dead" });
});
