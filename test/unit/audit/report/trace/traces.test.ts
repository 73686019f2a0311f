import { expect, test } from "vitest";
import { Script } from "../../checks/support/script.ts";

test("a trace says once that the log lacks a record that was rejected, retried and then lost", async () => {
  const script = new Script();
  script.send(["a"], { acks: 1, result: "NOT_LEADER_OR_FOLLOWER" });
  script.send(["a"], { acks: 1 });
  script.fault("kill", [1]);
  script.elect(2, { keep: 0 });
  const { findings } = await script.audit();
  expect(findings.map(({ trace }) => trace.outcome)).toEqual([
    "orders-0 does not have it: the log ends before offset 0.",
  ]);
});
