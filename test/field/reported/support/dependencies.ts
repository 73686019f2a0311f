// The tests of a reported bug that needs a failing dependency. README.md describes them.
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { beforeAll, describe, test } from "vitest";
import type { Output } from "../../support/outputs.ts";
import { expectFailure, expectPass, install, runInCopy } from "../../support/run.ts";
import { buildApplication, type Case, type Twin } from "./cases.ts";

const FOLDER = "test/field/reported/dependencies";

interface Subject {
  readonly registry: Case["registry"];
  readonly packages: readonly string[];
  readonly output: Output;
}

/** Declares that a default run fails the application in the folder `name`, and passes its fixed twin. */
export function describeReportedBug(name: string, { registry, packages, output }: Subject): void {
  async function run(twin: Twin) {
    const { command, env } = await buildApplication(resolve(FOLDER, name), registry, packages);
    const description = { command, env: { ...env, TWIN: twin }, ...output.description };
    return runInCopy({ folder: FOLDER, observe: output.observe }, (copy) =>
      writeFileSync(join(copy, "holdfast.yaml"), JSON.stringify(description, null, 2)),
    );
  }

  describe(name, () => {
    beforeAll(() => install(FOLDER));
    test("buggy", async () => expectFailure(await run("buggy"), "missing"));
    test("fixed", async () => expectPass(await run("fixed")));
  });
}
