import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { randomBelow, randomUuid, SeededRandom } from "../../../src/base/random.ts";
import {
  AUTHORIZER_KEYS,
  STANDARD_AUTHORIZER,
} from "../../../src/server/config/keys-authorizer.ts";
import { createAuthorizer } from "../../../src/server/security/acl/authorizer.ts";
import {
  type AclBinding,
  type AclFilter,
  ANY,
  matchesFilter,
  type Operation,
  OPERATIONS,
  RESOURCE_TYPES,
  type ResourceType,
} from "../../../src/server/security/acl/binding.ts";
import { userPrincipal } from "../../../src/server/security/principal.ts";
import { kafkaTool } from "../../support/java.ts";
import { RecordingLogger } from "../../unit/server/support/recording-logger.ts";

// Compares our authorizer with Kafka's own StandardAuthorizer. HOLDFAST_SEED selects other cases.

const PROBE = fileURLToPath(new URL("AuthorizerProbe.java", import.meta.url));
const CASE_COUNT = 100_000;
const SUPER_USERS = " User:CN=root,O=x ;; User:* ;Group:alice";

const USERS = ["alice", "alice", "alice", "Alice", "bob", "bob", "a:b", "ANONYMOUS", "CN=root,O=x"];
const NAMES = ["a", "ab", "abc", "abd", "b", "A", "*", "*a", "a*", "!", "hard", "kafka-cluster"];
/** Addresses as Node and as Java print them. */
const ADDRESSES = [
  ["127.0.0.1", "127.0.0.1"],
  ["127.0.0.10", "127.0.0.10"],
  ["::1", "0:0:0:0:0:0:0:1"],
  ["2001:db8::", "2001:db8:0:0:0:0:0:0"],
  ["2001:db8::a:0:1", "2001:db8:0:0:0:a:0:1"],
] as const;
/** CreateAcls rejects these hosts, but an older data directory may have them. The last are malformed. */
const SUBNETS = [
  ...["127.0.0.0/8", "127.0.0.9/29", "127.0.0.1/32", "0.0.0.0/0", "10.0.0.0/8"],
  ...["::/0", "::1/128", "2001:db8::/32", "2001:db8::1/96"],
  ...["127.0.0.0/33", "::/129", "127.0.0.1/", "127/8", "a/b"],
];
const REQUESTED = Object.keys(OPERATIONS).filter((name) => name !== "All") as Operation[];
const TYPES = Object.keys(RESOURCE_TYPES) as ResourceType[];

const random = new SeededRandom(Number(process.env["HOLDFAST_SEED"] ?? 1));
const pick = <T>(values: readonly T[]): T => values[randomBelow(random, values.length)]!;
const mostly = <T>(usual: T, other: T): T => (randomBelow(random, 5) > 0 ? usual : other);
/** Joins the fields of an ACL or a filter, which are declared in the probe's order. */
const textOf = (fields: AclBinding | AclFilter): string => Object.values(fields).join(" ");

type Case = ReturnType<typeof randomCase>;

test("100,000 random pairs of ACL set and request are decided as StandardAuthorizer decides them", async () => {
  const cases = Array.from({ length: CASE_COUNT }, () => {
    const each = randomCase();
    return { input: inputOf(each), holdfast: decide(each) };
  });
  const lines = (
    await kafkaTool(PROBE, [SUPER_USERS], cases.map(({ input }) => input).join("\n"))
  ).split("\n");
  const results = cases.map((each, index) => ({ kafka: lines[index], ...each }));
  expect(results.filter(({ kafka, holdfast }) => kafka !== holdfast).slice(0, 5)).toEqual([]);

  const byDecisions = Map.groupBy(cases, ({ holdfast }) => holdfast.replace(/ \d+$/, ""));
  console.log(
    Array.from(byDecisions, ([decisions, { length }]) => `${decisions}: ${length}`).join(", "),
  );
  expect([...byDecisions.values()].filter(({ length }) => length > 100)).toHaveLength(4);
});

/** Draws a request, and ACLs that are likely to apply to it or to miss it narrowly. */
function randomCase() {
  const user = pick(USERS);
  const address = pick(ADDRESSES);
  const type = pick(TYPES);
  const operation = mostly(pick(REQUESTED), pick(["Describe", "DescribeConfigs"] as const));
  const randomAcl = (): AclBinding => ({
    resourceType: RESOURCE_TYPES[mostly(type, pick(TYPES))],
    resourceName: pick(NAMES),
    patternType: pick([3, 4]),
    principal: `${mostly("User", pick(["User", "Group", "user"]))}:${mostly(pick([user, "*"]), pick(USERS))}`,
    host: mostly(pick(["*", address[1]]), pick([address[0], pick(ADDRESSES)[1], pick(SUBNETS)])),
    operation: OPERATIONS[mostly(pick([operation, pick(REQUESTED)]), "All" as const)],
    permissionType: pick([2, 3, 3]),
  });
  const drawn = Array.from({ length: randomBelow(random, 20) }, randomAcl);
  const acls = [...new Map(drawn.map((acl) => [textOf(acl), acl])).values()];
  const sample = randomAcl();
  const filter: AclFilter = {
    resourceTypeFilter: pick([ANY, sample.resourceType]),
    resourceNameFilter: mostly(sample.resourceName, null),
    patternTypeFilter: pick([1, 2, 3, 4]),
    principalFilter: mostly(null, sample.principal),
    hostFilter: mostly(null, sample.host),
    operation: mostly(ANY, sample.operation),
    permissionType: mostly(ANY, sample.permissionType),
  };
  return {
    user,
    host: address[0],
    operation,
    type,
    name: pick([...NAMES, ""]),
    isOpen: mostly(false, true),
    acls,
    filter,
  };
}

function inputOf({ user, host, operation, type, name, isOpen, acls, filter }: Case): string {
  const request = [user, host, OPERATIONS[operation], RESOURCE_TYPES[type], name, isOpen];
  return [request.join(" "), textOf(filter), ...acls.map(textOf)].join("|");
}

const IDS = Array.from({ length: 20 }, () => randomUuid(random));

function decide({ user, host, operation, type, name, isOpen, acls, filter }: Case): string {
  const image = new Map(acls.map((acl, index) => [IDS[index]!, { id: IDS[index]!, ...acl }]));
  const authorizer = createAuthorizer(
    { acls: () => image, clock: { nowMs: () => 0 }, logger: new RecordingLogger() },
    {
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": AUTHORIZER_KEYS["super.users"].type.parse("super.users", SUPER_USERS),
      "allow.everyone.if.no.acl.found": isOpen,
    },
  );
  const access = authorizer(userPrincipal(user), host);
  const decisions = [access.authorize(operation, type, name), access.allowsSome(operation, type)];
  const matchCount = acls.filter((acl) => matchesFilter(filter, acl)).length;
  return [...decisions.map((isAllowed) => (isAllowed ? "ALLOWED" : "DENIED")), matchCount].join(
    " ",
  );
}
