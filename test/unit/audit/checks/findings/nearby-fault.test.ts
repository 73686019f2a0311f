import { expect, test } from "vitest";
import type { Call } from "../../../../../src/audit/checks/processes/calls.ts";
import type { Evidence } from "../../../../../src/audit/checks/evidence/evidence.ts";
import {
  faultBehindCall,
  mainFaultOf,
} from "../../../../../src/audit/checks/findings/nearby-fault.ts";
import type { RecordedFault } from "../../../../../src/timeline/source.ts";

function faultOf(kind: string, startMs: number, scenario = "application-crash"): RecordedFault {
  return { id: null, kind, description: kind, scenario, nodeIds: [], startMs, endMs: startMs };
}

function mainKindOf(...faults: RecordedFault[]): string | undefined {
  return mainFaultOf({ cluster: { faults } } as unknown as Evidence, faults[0]!)?.kind;
}

test("a fault on a request has prepared the next kill of its scenario, however late that comes", () => {
  const delay = faultOf("delay-response", 0);
  const kill = faultOf("application-crash", 5_000);
  expect(mainKindOf(delay, kill)).toBe("application-crash");
  expect(mainKindOf(delay, faultOf("kill", 2_000, "leader-crash"), kill)).toBe("delay-response");
});

test("a call that got an injected error belongs to the next fault, however late that is recorded", () => {
  const call = { fault: "error", startMs: 0, timeMs: 1 } as Call;
  const behind = (...faults: RecordedFault[]) =>
    faultBehindCall({ cluster: { faults } } as unknown as Evidence, call);
  const error = faultOf("dependency-error", 2_000, "dependency-error");
  expect(behind(error)).toBe(error);
  expect(behind(faultOf("application-crash", 1_000), error)).toBeNull();
});
