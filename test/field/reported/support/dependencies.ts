// The tests of a reported bug that needs a failing dependency. README.md describes them.
import { beforeAll, describe, test } from "vitest";
import { expectFailure, expectPass, install } from "../../support/run.ts";
import type { Twin } from "./cases.ts";
import { runTwin, type Subject } from "./twins.ts";

const FOLDER = "test/field/reported/dependencies";

/** Declares that a default run fails the application in the folder `name`, and passes its fixed twin. */
export function describeReportedBug(name: string, subject: Subject): void {
  const run = (twin: Twin) => runTwin(`${FOLDER}/${name}`, subject, twin);

  describe(name, () => {
    beforeAll(() => install(FOLDER));
    test("buggy", async () => expectFailure(await run("buggy"), "missing"));
    test("fixed", async () => expectPass(await run("fixed")));
  });
}
