import { expect, test } from "vitest";
import { DependencyUse } from "../../../../../src/audit/checks/applications/dependency-use.ts";
import type {
  DependencyCallEvent,
  DependencyDescription,
  RunFact,
} from "../../../../../src/timeline/run-events.ts";

function useOf(
  origins: Record<string, DependencyDescription["origin"] | "replicas">,
  ...facts: RunFact[]
) {
  const use = new DependencyUse();
  use.read({
    kind: "run-begin",
    timeMs: 0,
    isService: true,
    securityProtocol: "PLAINTEXT",
    containerAddress: null,
    startTimeoutMs: 1,
    recoveryTimeoutMs: null,
    commandTimeoutMs: 1,
    dependencies: Object.entries(origins).map(([name, origin]) => ({
      name,
      ...(origin === "replicas" ? { origin: "compose", noRelay: origin } : { origin }),
      protocol: null,
    })),
  });
  for (const fact of facts) use.read({ ...fact, timeMs: 1 });
  return use;
}

function call(endpoint: string, fault: DependencyCallEvent["fault"] = null): DependencyCallEvent {
  return {
    kind: "dependency-call",
    endpoint,
    protocol: "tcp",
    operation: "call",
    inputs: [],
    clientPort: 1,
    startMs: 0,
    status: null,
    fault,
    effect: "applied",
  };
}

test("a named dependency without a call is a doubt, unless the run has ended early", () => {
  const use = useOf(
    { DB: "variable", search: "placeholder", cache: "compose", DLQ: "webhook" },
    call("search"),
  );
  expect(use.doubts()).toMatchObject([{ code: "no-fault-hit", dependency: { name: "DB" } }]);
  expect(use.doubts({ hasEndedEarly: true })).toEqual([]);
});

test.for([
  ["the default faults", { fromSets: ["lost-ack", "dependency-down"] }, ["DB", "cache"]],
  ["no faults", {}, []],
  ["a named scenario or a plan", { named: ["dependency-down"] }, []],
  ["their scenarios skipped", { fromSets: ["lost-ack"], skipped: ["dependency-down"] }, []],
] as const)("the called dependencies that must get a fault, with %s", ([, choice, names]) => {
  const use = useOf(
    { DB: "variable", search: "placeholder", cache: "compose", ui: "compose", DLQ: "webhook" },
    { kind: "faults-chosen", named: [], fromSets: [], skipped: [], ...choice },
    ...["DB", "cache", "DLQ"].map((name) => call(name)),
    call("search", "down"),
  );
  expect(use.doubts()).toMatchObject(names.map((name) => ({ dependency: { name } })));
});

test.for([
  ["fromSets", [{ dependency: { name: "db", noRelay: "replicas" } }]],
  ["named", []],
  ["skipped", []],
] as const)(
  "the doubts about a service without a relay, with its scenario in %s",
  ([list, doubts]) => {
    const choice = { named: [], fromSets: [], skipped: [], [list]: ["dependency-down"] };
    const use = useOf({ db: "replicas" }, { kind: "faults-chosen", ...choice });
    expect(use.doubts()).toMatchObject(doubts);
    expect(use.scope?.spared).toEqual(["db"]);
  },
);

test("the scope tells the broken servers from the others", () => {
  const other = { kind: "other-server", address: "127.0.0.1:5432" } as const;
  const use = useOf(
    { a: "compose", b: "compose", c: "compose" },
    { kind: "step-begin", names: ["waiting/none"] },
    call("a", "stall"),
    call("a"),
    { kind: "step-begin", names: ["application-crash"] },
    call("b", "stall"),
    other,
  );
  expect(use.scope).toEqual({
    broken: ["a"],
    spared: ["b"],
    unused: ["c"],
    undescribed: [other.address],
  });
  expect(useOf({}).scope).toBeUndefined();
});
