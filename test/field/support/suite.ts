// The tests that every application gets. README.md describes them.
import { cpSync } from "node:fs";
import { basename, extname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import type { FieldApplication } from "./application.ts";
import {
  expectFailure,
  expectPass,
  expectTrueCounts,
  install,
  type Outcome,
  runInCopy,
} from "./run.ts";

/** One run may show only one of an application's mistakes, so the advice may take several runs. */
const MAX_REPAIRS = 3;

/** Declares the tests of an application. */
export function describeApplication(application: FieldApplication): void {
  const { folder, configFile, lossy } = application;
  const variant = (base: string) => `${folder}/${base}${extname(configFile)}`;
  const runWith = (config: string) =>
    runInCopy(application, (copy) => cpSync(config, join(copy, configFile)));
  const expectNoHarm = (outcome: Outcome) => {
    expectPass(outcome);
    if (lossy !== undefined) expect(outcome.truth[lossy.harm]).toBe(0);
  };

  describe(basename(folder), () => {
    beforeAll(() => install(folder));

    test("safe config: the run passes, and no record is harmed", async () => {
      expectNoHarm(await runWith(variant("safe")));
    });

    if (lossy === undefined) return;
    test("lossy config: the run fails with the true counts, and its advice repairs the application", async () => {
      let outcome = await runWith(variant("lossy"));
      expectFailure(outcome, lossy.harm);
      if (!lossy.needsAdvisedConfig && advisedConfigs(outcome).length === 0) return;

      for (
        let repairs = 0;
        repairs < MAX_REPAIRS && outcome.report.verdict === "failed";
        repairs++
      ) {
        const file = join(outcome.folder, configFile);
        expect(advisedConfigs(outcome), "the configs that the errors advise").not.toEqual([]);
        for (const config of advisedConfigs(outcome)) lossy.apply(file, config);
        outcome = await runWith(file);
        expectTrueCounts(outcome);
      }
      expectNoHarm(outcome);
    });
  });
}

function advisedConfigs({ report }: Outcome) {
  return report.findings.flatMap(({ severity, fix }) => (severity === "error" ? fix.configs : []));
}
