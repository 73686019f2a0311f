import { expect, test } from "vitest";
import { Pending } from "../../../../../../src/client/wait.ts";
import type { Admin } from "../../../../../../src/kit/targets/supervisor/admin/admin.ts";
import { borrowPartitions } from "../../../../../../src/kit/targets/supervisor/admin/rebalance.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../../../../../src/protocol/messages/internal/consumer-protocol.ts";
import { encodeValue } from "../../../../../../src/server/coordinator/versioned-record.ts";

const MEMBER_ID_REQUIRED = 79;
const PLAIN = subscriptionOf(0);
const OWNED = { ownedPartitions: [{ topic: "orders", partitions: [0, 1] }], generationId: 4 };

/** The partitions of the application's member and of the new one in a generation, or the new one's election as the leader. */
type Generation = [own: number[], lent: number[]] | "leader";

function subscriptionOf(version: number, fields: object = {}): Buffer {
  const fresh = { userData: null, ownedPartitions: [], generationId: -1, rackId: "a" };
  return encodeValue(version, consumerProtocolSubscription, {
    topics: ["orders"],
    ...fresh,
    ...fields,
  });
}

/** Returns a coordinator whose classic group has one member with two partitions, and then goes through `generations`. */
function groupOf(assignor: string, memberMetadata: Buffer, generations: Generation[]) {
  const seen = { metadata: [] as Buffer[], members: new Map([["app", [0, 1]]]) };
  let groupState = "Stable";
  const describe = () => {
    const members = Array.from(seen.members, ([memberId, partitions]) => ({
      memberId,
      memberMetadata,
      memberAssignment: encodeValue(0, consumerProtocolAssignment, {
        assignedPartitions: [{ topic: "orders", partitions }],
        userData: null,
      }),
    }));
    const group = { groupId: "billing", protocolType: "consumer", protocolData: assignor };
    const groups = [{ ...group, errorCode: 0, groupState, members }];
    // A cooperative member that has revoked a partition joins again.
    if (generations.length > 0 && seen.members.has("new")) groupState = "PreparingRebalance";
    return { groups };
  };
  const join = (memberId: string, metadata: Buffer) => {
    if (memberId === "") return { errorCode: MEMBER_ID_REQUIRED, memberId: "new" };
    seen.metadata.push(metadata);
    const generation = generations.shift()!;
    const [own, lent] = generation === "leader" ? [[], []] : generation;
    seen.members.set("app", own).set("new", lent);
    groupState = "CompletingRebalance";
    return { errorCode: 0, generationId: 5, leader: generation === "leader" ? "new" : "app" };
  };
  const send = (
    { name }: { name: string },
    _version: number,
    request: { memberId: string; protocols: { metadata: Buffer }[] },
  ) => {
    if (name === "DescribeGroups") return describe();
    if (name === "JoinGroup") return join(request.memberId, request.protocols[0]!.metadata);
    if (name === "LeaveGroup") seen.members.delete(request.memberId);
    groupState = "Stable";
    return { errorCode: 0 };
  };
  const coordinator = {
    node: { config: {} },
    send: (...args: Parameters<typeof send>) => Promise.resolve(send(...args)),
  };
  const withCoordinator = async (_goal: string, _key: object, attempt: (it: object) => unknown) => {
    for (let count = 0; count < 20; count += 1) {
      const result = await attempt(coordinator);
      if (!(result instanceof Pending)) return result;
    }
    throw new Error("The wait does not end.");
  };
  return { seen, admin: { withCoordinator, onAccepted: () => undefined } as unknown as Admin };
}

test.for<[string, Generation[], string[]]>([
  ["an eager assignor gives it one", [[[0], [1]]], ["orders-1"]],
  [
    "a cooperative one does so in the second rebalance",
    [
      [[0], []],
      [[0], [1]],
    ],
    ["orders-1"],
  ],
  ["the assignor moves none", [[[0, 1], []]], []],
  ["the group's leader has gone", ["leader"], []],
])("a new member reports its partitions and leaves when %s", async ([, generations, lent]) => {
  const { admin, seen } = groupOf("range", PLAIN, generations);
  expect(await borrowPartitions(admin, "billing")).toEqual(lent);
  expect([...seen.members.keys()]).toEqual(["app"]);
});

test.for<[string, string, Buffer, number]>([
  ["owned partitions", "range", subscriptionOf(3, OWNED), 3],
  ["a previous assignment", "sticky", subscriptionOf(2, { userData: Buffer.from("orders-0") }), 2],
  ["version 1 without its fields, as kafka-go's has", "range", Buffer.from(PLAIN).fill(1, 1, 2), 0],
])(
  "a new member keeps the version, and claims nothing, of a subscription with %s",
  async ([, assignor, metadata, version]) => {
    const { admin, seen } = groupOf(assignor, metadata, [[[0, 1], []]]);
    await borrowPartitions(admin, "billing");
    expect(seen.metadata).toEqual([subscriptionOf(version)]);
  },
);

test("no member joins a group whose assignor has user data of its own", async () => {
  const { admin, seen } = groupOf("stream", subscriptionOf(3, { userData: Buffer.from("id") }), []);
  await expect(borrowPartitions(admin, "billing")).rejects.toMatchObject({ code: "INVALID_STATE" });
  expect(seen.metadata).toEqual([]);
});
