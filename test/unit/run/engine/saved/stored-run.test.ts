// A run that an earlier release has saved. See test/stored/README.md.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { auditSavedRun } from "../../../../../src/run/engine/saved/saved-audit.ts";
import { readReport } from "../../../../../src/run/engine/saved/run-directory.ts";
import { readSavedRun } from "../../../../../src/run/engine/saved/saved-run.ts";
import { unpack } from "../../../../stored/archive.ts";
import { emptyDirectory } from "../../../timeline/support.ts";

describe.for(["run-3"])("the saved run %s", (name) => {
  function open() {
    const directory = emptyDirectory();
    unpack(`test/stored/${name}.tar.gz`, directory);
    const textOf = (file: string) => readFileSync(join(directory, file), "utf8");
    return { directory, textOf };
  }

  test("gives the report that it was saved with, apart from its wording and new fields", async () => {
    const { directory, textOf } = open();
    const { run: _run, ...saved } = JSON.parse(textOf("report.json"), anyWording) as {
      readonly run: unknown;
    };
    expect(saved).toMatchObject({ verdict: "failed" });
    expect(await auditSavedRun(directory, {})).toMatchObject(saved);
  });

  test("has the options and the plan for a replay, and a readable report", () => {
    const { directory, textOf } = open();
    const { options } = JSON.parse(textOf("run.json")) as { readonly options: object };
    const plan: unknown = JSON.parse(textOf("plan.json"));
    const saved = readSavedRun(directory);
    expect(saved).toMatchObject({ omitted: [], errorKinds: ["missing"], obstacles: [] });
    expect(saved.options).toEqual({ ...options, plan });
    expect(configOf(saved.options).schedule).toEqual({ kind: "plan", plan });
    expect(readReport(directory)).toEqual(JSON.parse(textOf("report.json")));
  });
});

/** Lets any text stand for one of several words, because any release can change a report's wording. */
function anyWording(_key: string, value: unknown): unknown {
  return typeof value === "string" && value.includes(" ") ? expect.any(String) : value;
}
