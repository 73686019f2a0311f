// The tests of a reported bug that needs a bad record or a backlog. README.md describes them.
import { describe, expect, test } from "vitest";
import { expectPass, expectTrueCounts } from "../../support/run.ts";
import type { Twin } from "./cases.ts";
import { playTrigger, type Trigger } from "./trigger.ts";
import { buildTwin, runTwin, type Subject } from "./twins.ts";

interface InputBug extends Subject {
  /** The input that causes the harm, made by hand. No `holdfast run` gets it. */
  readonly trigger: Trigger;
  readonly harm: "missing" | "duplicated";
  /** Matches the kind of the finding, or the code of the warning, that shows the bug. Absent if the default run misses it. */
  readonly finding?: RegExp;
}

/** Declares the tests of the application in the folder `name`. */
export function describeInputBug(name: string, bug: InputBug): void {
  const folder = `test/field/reported/input/${name}`;

  describe(name, () => {
    test("trigger", async () => {
      const play = async (twin: Twin, limitMs?: number) =>
        playTrigger(await buildTwin(folder, bug, twin), bug.trigger, bug.output, limitMs);
      const buggy = await play("buggy", bug.trigger.observeMs);
      const fixed = await play("fixed");
      console.info(`${name}: ${JSON.stringify({ buggy, fixed })}`);
      expect(buggy[bug.harm]).toBeGreaterThan(0);
      expect(fixed).toMatchObject({ missing: 0, duplicated: 0 });
    });

    test("buggy", async () => {
      const outcome = await runTwin(folder, bug, "buggy");
      const { findings, warnings } = outcome.report;
      expectTrueCounts(outcome);
      const kinds = [...findings.map(({ kind }) => kind), ...warnings.map(({ code }) => code)];
      if (bug.finding !== undefined) expect(kinds.join()).toMatch(bug.finding);
    });

    test("fixed", async () => expectPass(await runTwin(folder, bug, "fixed")));
  });
}
