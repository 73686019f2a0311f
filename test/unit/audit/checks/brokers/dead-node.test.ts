import { expect, test } from "vitest";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { Script } from "../support/script.ts";

test("the power loss of a node that was killed before a write is not blamed for its loss", async () => {
  const script = new Script({ flushMessages: null });
  const killMs = script.wait(10);
  script.wait(3_000);
  script.send(["a"], { acks: 1 });
  const lossMs = script.wait(100);
  const endMs = script.wait(3_000);
  script.elect(1, { keep: 0 });
  const fault = (kind: "kill" | "power-off", id: number, startMs: number, untilMs = endMs) => {
    const description = `${kind} ${id}`;
    return { id: null, scenario: null, kind, description, nodeIds: [id], startMs, endMs: untilMs };
  };
  const faults = [
    fault("kill", 3, killMs, lossMs + 3),
    ...[1, 2, 3].map((id) => fault("power-off", id, lossMs + id)),
  ];
  const { findings } = await auditCluster({ ...script.source(), faults }, {});
  expect(findings).toMatchObject([{ kind: "lost", fault: { description: "power-off 1" } }]);
});
