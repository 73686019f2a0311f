import { describe, expect, test } from "vitest";
import { Script } from "../support/script.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

const clientId = "kafkajs";

function writeTo(partitions: readonly number[], script = new Script(), client = clientId): Script {
  for (const partition of partitions) script.sendUnique(1, { clientId: client, partition });
  return script;
}

describe("the warning that kafkajs may have skipped a partition", () => {
  const code = "kafkajs-skips-partition";

  async function warningCodesOf(script: Script): Promise<string[]> {
    return (await script.audit()).warnings.map((warning) => warning.code);
  }

  test("comes first after a leader change, in a pass that allows the risk", async () => {
    const script = writeTo([0, 1]);
    script.elect(2);
    const { verdict, warnings } = await script.audit({ allow: [code] });
    expect(verdict).toBe("passed");
    expect(warnings[0]).toMatchObject({ code, topics: ["orders"], clientIds: [clientId] });
  });

  test("covers a partition for which no broker has seen a write", async () => {
    const script = writeTo([1, 2], new Script({}, [1, 2, 3], 3));
    script.elect(2);
    expect(await warningCodesOf(script)).toContain(code);
  });

  test.each([
    ["one partition", [0], clientId, 2],
    ["another library", [0, 1], "rdkafka", 2],
    ["a leader that is elected again", [0, 1], clientId, 1],
  ])("is not given for %s", async (_name, partitions, client, leader) => {
    const script = writeTo(partitions, new Script(), client);
    script.elect(leader);
    expect(await warningCodesOf(script)).not.toContain(code);
  });

  test("is not given for a leader change before the first write", async () => {
    const script = new Script();
    script.elect(2);
    expect(await warningCodesOf(writeTo([0, 1], script))).not.toContain(code);
  });
});

test.each([
  [[0, 1], "NOT_LEADER_OR_FOLLOWER", "one-partition-per-send"],
  [[0, 1], "no-response", "one-partition-per-send"],
  [[0, 1], "NOT_ENOUGH_REPLICAS", "retries"],
  [[0], "NOT_LEADER_OR_FOLLOWER", "retries"],
] as const)(
  "kafkajs on the partitions %j, which drops a write after %s at a leader change, is advised %s",
  async (partitions, result, change) => {
    const script = writeTo(partitions);
    script.send(["dropped"], { clientId, result });
    script.elect(2);
    const { findings } = await writeTo(partitions, script).audit();
    expect(findings.map(({ fix }) => fix.changes)).toEqual([[change, "check-results"]]);
  },
);

describe("a write that kafkajs drops at a leader change is not blamed on its bug", () => {
  test("if the leader stayed down for as long as the default retries last", async () => {
    const script = writeTo([0, 1]);
    script.send(["dropped"], { clientId, result: "no-response" });
    script.fault("kill", [1], { durationMs: 30_000 });
    script.wait(10_000);
    script.elect(2);
    const { findings } = await writeTo([0, 1], script).audit();
    expect(findings.map(({ fix }) => fix.changes)).toEqual([["check-results", "retries"]]);
  });

  test("if the application has logged an error", async () => {
    const script = writeTo([0, 1]);
    script.send(["dropped"], { clientId, result: "NOT_LEADER_OR_FOLLOWER" });
    const run = new ScriptedRun({ source: null }, script.wait(100));
    run.append({ kind: "output", process: "application", stream: "stderr", text: "Send failed" });
    script.elect(2);
    const { findings } = await writeTo([0, 1], script).audit({ runEvents: run.events });
    expect(findings.map(({ fix }) => fix.changes)).toEqual([["retries", "check-results"]]);
  });
});
