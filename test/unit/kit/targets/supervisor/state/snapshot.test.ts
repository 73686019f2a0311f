import { expect, test } from "vitest";
import { Blocked, Pending } from "../../../../../../src/client/wait.ts";
import type { NodeState } from "../../../../../../src/kit/control/api/types.ts";
import type { SupervisedNode } from "../../../../../../src/kit/targets/nodes/node.ts";
import { Snapshot } from "../../../../../../src/kit/targets/supervisor/state/snapshot.ts";
import type { NodeView } from "../../../../../../src/server/process/parent.ts";

const ORDERS = { topic: "orders", partition: 0, leader: 1, replicas: [1, 2], isr: [1, 2], elr: [] };
const CONTROLLER_ID = 3;

interface Situation {
  readonly states?: Readonly<Record<number, NodeState>>;
  readonly views?: Readonly<Record<number, Partial<NodeView>>>;
  readonly isolatedId?: number;
  readonly strandedBrokerIds?: readonly number[];
  /** Makes the brokers controllers too. All nodes report these voters. */
  readonly voterIds?: readonly number[];
}

/** Returns a snapshot of two brokers and a controller, which are healthy apart from `situation`. */
function snapshotOf(situation: Situation): Promise<Snapshot> {
  const { states = {}, views = {}, isolatedId, strandedBrokerIds = [], voterIds } = situation;
  const ids = [1, 2, CONTROLLER_ID];
  const healthy = {
    offset: 9,
    controllerId: CONTROLLER_ID,
    voterIds,
    brokers: [],
    partitions: [ORDERS],
    failedChecks: [],
  };
  const nodes = ids.map((id) => ({
    id,
    state: states[id] ?? "running",
    isBroker: id !== CONTROLLER_ID,
    isController: id === CONTROLLER_ID || voterIds !== undefined,
    describeState: () => `Node ${id} is ${states[id]}.`,
    view: () => Promise.resolve({ ...healthy, ...views[id] }),
  }));
  const links = ids
    .filter((id) => isolatedId !== undefined && id !== isolatedId)
    .map((to) => ({ from: isolatedId!, to, isBlocked: true, latencyMs: 0 }));
  const loss = { formerVoterIds: [], strandedBrokerIds };
  return Snapshot.take(nodes as unknown as SupervisedNode[], links, { loss });
}

function kindOf(result: unknown): string {
  if (result instanceof Blocked) return "blocked";
  return result instanceof Pending ? "pending" : "ready";
}

test.for<[string, Situation, string]>([
  ["is cut off, and knows that it leads", { isolatedId: 1 }, "ready"],
  [
    "is cut off, and lacks the topic",
    { isolatedId: 1, views: { 1: { offset: 8, partitions: [] } } },
    "pending",
  ],
  ["is dead", { states: { 1: "killed" } }, "pending"],
  ["is dead, like the other replica", { states: { 1: "killed", 2: "stopped" } }, "blocked"],
  ["is dead, like the controller", { states: { 1: "killed", 3: "killed" } }, "blocked"],
  ["is dead, while the controller starts", { states: { 1: "killed", 3: "starting" } }, "pending"],
])("the wait for a leader that %s", async ([, situation, kind]) => {
  const snapshot = await snapshotOf(situation);
  expect([snapshot.findLeader(ORDERS), snapshot.checkTopic("orders")].map(kindOf)).toEqual([
    kind,
    kind,
  ]);
});

test.for<[string, Situation, number, boolean]>([
  ["the follower is dead", { states: { 2: "killed" } }, 1, true],
  ["the follower is dead", { states: { 2: "killed" } }, 2, false],
  ["the follower is cut off", { isolatedId: 2 }, 2, false],
  ["the follower is starting", { states: { 2: "starting" } }, 3, true],
  ["the leader is cut off, and will be replaced", { isolatedId: 1 }, 2, true],
  ["the ISR cannot shrink", { states: { 2: "killed", 3: "killed" } }, 1, false],
  ["only the controller is dead", { states: { 3: "killed" } }, 2, true],
])(
  "if %s (%j), a partition with min ISR %d can commit: %s",
  async ([, situation, minIsr, canCommit]) => {
    expect((await snapshotOf(situation)).checkCanCommit(ORDERS, minIsr) === null).toBe(canCommit);
  },
);

test("a cluster is not healthy while a broker does not follow the active controller", async () => {
  expect((await snapshotOf({})).problems()).toEqual([]);
  expect((await snapshotOf({ views: { 2: { controllerId: null } } })).problems()).toEqual([
    "Node 2 does not follow the active controller.",
  ]);
});

test.for<[NodeState, string]>([
  ["running", "blocked"],
  ["starting", "pending"],
  ["killed", "pending"],
])(
  "while a broker of a wiped quorum is %s, the wait for a new topic is %s",
  async ([state, kind]) => {
    const snapshot = await snapshotOf({ states: { 2: state }, strandedBrokerIds: [2] });
    expect(kindOf(snapshot.checkTopic("payments"))).toBe(kind);
    expect(kindOf(snapshot.checkHealthy())).toBe("blocked");
  },
);

test("a controller that was removed from the voters does not count toward the quorum", async () => {
  const states = { 1: "killed", 2: "killed" } as const;
  const shrunk = await snapshotOf({ states, voterIds: [CONTROLLER_ID] });
  expect(kindOf(shrunk.checkTopic("payments"))).toBe("pending");
  expect(shrunk.controller?.id).toBe(CONTROLLER_ID);
  expect(shrunk.quorumProblems()).toEqual([]);

  const lost = await snapshotOf({ states: { 1: "killed" }, voterIds: [1, CONTROLLER_ID] });
  expect(kindOf(lost.checkTopic("payments"))).toBe("blocked");
  expect(lost.quorumProblems()[0]).toContain("an election needs 2 of the nodes 1, 3.");
});

test.for([
  [false, "pending"],
  [true, "ready"],
] as const)(
  "the wait for a follower with old metadata, if its metadata log has failed: %s",
  async ([hasMetadataLogFailed, kind]) => {
    const stale = { offset: 8, partitions: [{ ...ORDERS, leader: 2 }], hasMetadataLogFailed };
    const snapshot = await snapshotOf({ views: { 2: stale } });
    expect(kindOf(snapshot.findLeader(ORDERS))).toBe(kind);
  },
);
