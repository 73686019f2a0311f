import { expect, test } from "vitest";
import { type QuotaEntity, quotaEntityKey } from "../../../../src/server/metadata/image.ts";
import { MAX_BUCKETS, QuotaManager } from "../../../../src/server/quota/manager.ts";

const KEY = "producer_byte_rate";
const user = (entityName: string | null) => ({ entityType: "user", entityName });
const client = (entityName: string | null) => ({ entityType: "client-id", entityName });

function quotasOf(...quotas: (readonly [QuotaEntity, number, key?: string])[]) {
  return new Map(
    quotas.map(([entity, limit, key = KEY]) => [
      quotaEntityKey(entity),
      { entity, values: new Map([[key, limit]]) },
    ]),
  );
}

/** Creates a manager whose buckets have a capacity equal to their quota, on a paused clock. */
function managerOf(...quotas: Parameters<typeof quotasOf>): QuotaManager {
  const manager = new QuotaManager({ nowMs: () => 0 }, KEY, { burstMs: 1000, maxThrottleMs: 5000 });
  manager.update(quotasOf(...quotas));
  return manager;
}

/** The order of precedence in Kafka's documentation, and the clients that share each quota. */
const LEVELS = [
  { level: 1, entity: [user("alice"), client("app")], user: "alice", clientId: "app" },
  { level: 2, entity: [user("alice"), client(null)], user: "alice", clientId: "app" },
  { level: 3, entity: [user("alice")], user: "alice", clientId: "" },
  { level: 4, entity: [user(null), client("app")], user: "alice", clientId: "app" },
  { level: 5, entity: [client(null), user(null)], user: "alice", clientId: "app" },
  { level: 6, entity: [user(null)], user: "alice", clientId: "" },
  { level: 7, entity: [client("app")], user: "", clientId: "app" },
  { level: 8, entity: [client(null)], user: "", clientId: "app" },
];

test.each(LEVELS)(
  "level $level takes precedence over all later ones",
  ({ level, user, clientId }) => {
    const quotas = LEVELS.slice(level - 1).map((each) => [each.entity, each.level] as const);
    expect(managerOf(...quotas).bucketOf("alice", "app")).toMatchObject({
      user,
      clientId,
      capacity: level,
    });
  },
);

test("ignores the quotas of other clients and of other keys", () => {
  const manager = managerOf(
    [[user("bob")], 1],
    [[user("alice"), client("other")], 1],
    [[user("alice")], 1, "consumer_byte_rate"],
  );
  expect(manager.bucketOf("alice", "app")).toBeNull();
});

test("a user's clients share its quota, and each user gets the default quota for itself", () => {
  const manager = managerOf([[user(null)], 100]);
  manager.bucketOf("alice", "one")!.record(300);
  expect(manager.bucketOf("alice", "two")!.throttleMs()).toBe(2000);
  expect(manager.bucketOf("bob", "one")!.throttleMs()).toBe(0);
});

test("limits the throttle time, keeps it when another quota changes, and ends it when its own does", () => {
  const manager = managerOf([[user(null)], 100]);
  manager.bucketOf("alice", "app")!.record(1e9);
  manager.update(quotasOf([[user(null)], 100], [[user("bob")], 1]));
  expect(manager.bucketOf("alice", "app")!.throttleMs()).toBe(5000);
  manager.update(quotasOf([[user(null)], 1]));
  expect(manager.bucketOf("alice", "app")!.throttleMs()).toBe(0);
  manager.update(quotasOf());
  expect(manager.activeBuckets()).toEqual([]);
});

test("bounds the number and size of buckets, and keeps those in use", () => {
  const manager = managerOf([[client(null)], 100]);
  const busy = manager.bucketOf("alice", "busy");
  for (let index = 0; index < 2 * MAX_BUCKETS; index += 1) {
    manager.bucketOf("alice", `client-${index}`);
    if (index % 1000 === 0) expect(manager.bucketOf("alice", "busy")).toBe(busy);
  }
  expect(manager.activeBuckets().length).toBe(MAX_BUCKETS);
  expect(manager.bucketOf("alice", "x".repeat(32_767))!.clientId).toHaveLength(256);
});
