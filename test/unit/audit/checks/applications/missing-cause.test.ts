import { describe, expect, test } from "vitest";
import { FEED_CLIENT_ID, type RunEvent } from "../../../../../src/timeline/run-events.ts";
import { delivered, IDS } from "../support/delivered.ts";
import { Script } from "../support/script.ts";

/** Returns a script in which a member has fetched the first `count` ids. */
function afterFetch(count = 4): Script {
  const script = new Script();
  script.send(IDS.slice(0, count), { clientId: FEED_CLIENT_ID });
  script.join();
  script.fetch(0, count - 1);
  return script;
}

async function errorsOf(script: Script, arrived: number[], events: RunEvent[] = []) {
  const { runEvents } = delivered(arrived);
  const { findings } = await script.audit({ runEvents: [...runEvents, ...events] });
  return findings.filter(({ severity }) => severity === "error");
}

describe("a record that its first owner has fetched ahead, and left uncommitted,", () => {
  function afterRestart(group: string, count?: number): Script {
    const script = afterFetch(count);
    script.commit(1);
    script.fault("application-restart");
    script.wait(1_000);
    script.join({ group, memberId: "second" });
    return script;
  }

  test("was sought past if the next owner resumes behind it", async () => {
    const script = afterRestart("billing");
    script.fetch(2, 3);
    script.commit(4, { memberId: "second" });
    expect(await errorsOf(script, [0, 2, 3])).toMatchObject([
      { causeCode: "sought-past", fix: { changes: [] } },
    ]);
  });

  test("is not blamed on a jump if the next owner has fetched it", async () => {
    const script = afterRestart("billing");
    script.fetch(1, 3);
    script.commit(4, { memberId: "second" });
    expect(await errorsOf(script, [0, 2, 3])).toMatchObject([
      { causeCode: "committed-after-rebalance" },
    ]);
  });

  test("is not blamed on the next owner if the first has committed it after the handover", async () => {
    const script = afterRestart("billing");
    script.commit(4);
    expect((await errorsOf(script, [0, 2, 3]))[0]?.causeCode).toMatch(/^(exited|committed)-/);
  });

  test.for([
    ["billing", "reset-to-end", "earliest"],
    ["billing-2", "new-group", "stable-group"],
  ])("is skipped by group %s at the end of the log: %s", async ([group, causeCode, change]) => {
    const script = afterRestart(group!, 2);
    script.lookUpLatest();
    script.send(IDS.slice(2), { clientId: FEED_CLIENT_ID });
    script.fetch(2, 3);
    script.commit(4, { group, memberId: "second" });
    expect(await errorsOf(script, [0, 2, 3])).toMatchObject([
      { causeCode, fix: { changes: [change] } },
    ]);
  });
});

test.for([
  ["the newest ids", [0, 1], "commit-after-processing"],
  ["the newest id and an older one", [0, 2], "drop-nothing"],
] as const)("the fix fits if %s are committed and absent", async ([, arrived, change]) => {
  const script = afterFetch();
  script.commit(4);
  expect(await errorsOf(script, [...arrived])).toMatchObject([
    { count: 2, fix: { changes: [change] } },
  ]);
});

test.for([
  ["an outbox", "UPDATE", "keep-stored"],
  ["a table without a relay", "INSERT", "wait-for-ack"],
])("a row of %s whose send a kill has interrupted: after %s, %s", async ([, operation, change]) => {
  const script = new Script();
  const insert = {
    kind: "dependency-call",
    endpoint: "db",
    protocol: "postgresql",
    operation: "INSERT",
    inputs: [1],
    clientPort: 1,
    startMs: script.nowMs,
    timeMs: script.nowMs,
    status: "00000",
    fault: null,
    effect: "applied",
  } as const;
  script.send(["101"]);
  script.send(["102"], { result: "no-response" });
  script.fault("application-crash");
  script.wait(1_000);
  script.send(["103", "104"], { connection: "second" });
  const neighbour = { ...insert, operation: operation!, inputs: [0] };
  const [finding] = await errorsOf(script, [0, 2, 3], [neighbour, insert]);
  expect(finding?.fix.changes).toEqual([change]);
  expect(finding?.cause.includes("They were stored in db.")).toBe(change === "keep-stored");
});

test("a later group that skips only what an earlier one has committed has not replaced it", async () => {
  const script = afterFetch();
  script.commit(4);
  const dashboard = { group: "dashboard", clientId: "dashboard" };
  script.join(dashboard);
  script.lookUpLatest("dashboard");
  script.commit(4, dashboard);
  expect((await script.audit()).findings).toMatchObject([{ causeCode: "reset-to-end" }]);
});
