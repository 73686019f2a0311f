// Running counts. Their output has no ids, so only --check can judge it.
import { cpSync } from "node:fs";
import { extname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import type { Observer } from "./support/application.ts";
import { install, runInCopy } from "./support/run.ts";

/** Numbers the orders. A last count of N stands for the first N of them, and for repetitions if there are fewer. */
function observe(): Observer {
  return {
    async read(idsIn) {
      const valuesIn = (topic: string) => idsIn(topic, (value) => [String(value)]);
      const orders = (await valuesIn("orders")).length;
      const first = (length: number) =>
        Array.from({ length }, (_, index) => String(index % orders));
      return { accepted: first(orders), arrived: first(Number((await valuesIn("counts")).at(-1))) };
    },
  };
}

describe.each([
  ["streams-count", "streams.properties"],
  ["bytewax", "bytewax.env"],
])("%s", (name, configFile) => {
  const folder = `test/field/${name}`;
  const runWith = (variant: string) =>
    runInCopy({ folder, observe }, (copy) =>
      cpSync(join(folder, variant + extname(configFile)), join(copy, configFile)),
    );

  beforeAll(() => install(folder));

  test("safe config: the count is exact, and the run passes", async () => {
    const { code, report, truth } = await runWith("safe");
    expect(truth.accepted).toBeGreaterThan(0);
    expect(truth).toMatchObject({ missing: 0, duplicated: 0 });
    expect([report.verdict, code]).toEqual(["passed", 0]);
  });

  test("lossy config: the count is too low, and the check fails the run", async () => {
    const { code, report, truth } = await runWith("lossy");
    expect(truth.missing, "the faults must cause the harm").toBeGreaterThan(0);
    expect(report.findings.map(({ kind }) => kind)).toContain("wrong-output");
    expect([report.verdict, code]).toEqual(["failed", 3]);
  });
});
