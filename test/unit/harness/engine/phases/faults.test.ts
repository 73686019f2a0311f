import { expect, test } from "vitest";
import { configOf } from "../../../../../src/harness/engine/config.ts";
import {
  FaultPhase,
  type FaultPhaseDependencies,
} from "../../../../../src/harness/engine/phases/faults.ts";
import { Traffic } from "../../../../../src/harness/checks/traffic.ts";
import { TARGET_CAPABILITIES } from "../../../../../src/harness/faults/faults.ts";
import { FakeTarget } from "../../faults/fake-target.ts";

test.for(["kafka", "staging:9093"])(
  "the rounds of all scenarios on the target %s have only those that it can do",
  async (name) => {
    const config = configOf({ command: ["app"], target: name, service: true, faults: ["all"] });
    const target = new FakeTarget([]);
    target.available = TARGET_CAPABILITIES[config.target.kind];
    const dependencies = {
      target,
      timeline: { append: () => undefined },
      application: {},
      state: { traffic: new Traffic() },
    };
    const phase = new FaultPhase(dependencies as unknown as FaultPhaseDependencies, config);
    expect(phase.names).toContain("lost-ack");
    expect(phase.names).not.toContain("full-disk");
    await expect(phase.check()).resolves.toBeUndefined();
  },
);
