import { expect, test } from "vitest";
import { Recovery } from "../../../../../src/harness/engine/phases/recovery.ts";
import type { HeldRequest } from "../../../../../src/harness/faults/target.ts";
import type { EventReader } from "../../../../../src/harness/timeline/writer.ts";
import { ScriptedRun } from "../../checks/support/scripted-run.ts";
import { ScriptedState } from "./support.ts";

test("the waits that a scenario begins together take turns", async () => {
  const [state, run] = [new ScriptedState(), new ScriptedRun()];
  const follow = <Reader extends EventReader>(reader: Reader): Reader => {
    for (const event of run.events) reader.read(event);
    state.append = (fact) => reader.read({ ...fact, timeMs: state.nowMs });
    return reader;
  };
  const recovery = new Recovery(state, { follow });
  state.onTick = () => state.send("Produce");
  const held = { api: "Produce", topic: "orders", partition: 0, groups: [] as readonly string[] };
  const wait = () => recovery.waitUntilServed(held as HeldRequest, new AbortController().signal);
  expect(await Promise.all([wait(), wait()])).toEqual([true, true]);
});
