import { expect, test } from "vitest";
import type { Evidence } from "../../../../src/harness/checks/evidence/evidence.ts";
import { mainFaultOf } from "../../../../src/harness/checks/findings/nearby-fault.ts";
import type { LedgerFault } from "../../../../src/harness/timeline/source.ts";

function faultOf(kind: string, startMs: number, scenario = "application-crash"): LedgerFault {
  return { id: null, kind, description: kind, scenario, nodeIds: [], startMs, endMs: startMs };
}

function mainKindOf(...faults: LedgerFault[]): string | undefined {
  return mainFaultOf({ cluster: { faults } } as unknown as Evidence, faults[0]!)?.kind;
}

test("a fault on a request has prepared the next kill of its scenario, however late that comes", () => {
  const [delay, kill] = [faultOf("delay-response", 0), faultOf("application-crash", 5_000)];
  expect(mainKindOf(delay, kill)).toBe("application-crash");
  expect(mainKindOf(delay, faultOf("kill", 2_000, "leader-crash"), kill)).toBe("delay-response");
});
