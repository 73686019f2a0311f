import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { PackedProject } from "../../support/packed-package.ts";
import { IS_FULL } from "../../support/volume.ts";

// What the matcher and the fixture need from each release of a test runner. These tests start no cluster.

interface Results {
  readonly testResults: { assertionResults: { title: string; failureMessages: string[] }[] }[];
}

async function install(runner: string): Promise<PackedProject> {
  const project = await PackedProject.install([runner]);
  onTestFinished(() => project.remove());
  return project;
}

/** Runs Vitest or Jest, and returns the errors of each test by its title. */
async function errorsOf(
  project: PackedProject,
  args: readonly string[],
  folder = ".",
): Promise<Record<string, string>> {
  const json = join(project.directory, "results.json");
  await project.run("npx", ["--no", "--", ...args, `--outputFile=${json}`], { folder });
  const { testResults } = JSON.parse(await readFile(json, "utf8")) as Results;
  const tests = testResults.flatMap(({ assertionResults }) => assertionResults);
  return Object.fromEntries(tests.map((each) => [each.title, each.failureMessages.join()]));
}

const VITEST = ["vitest", "run", "--globals", "--reporter=json"];
const JEST = ["jest", "--json"];

const OLDER = ["vitest@3.2.7", "jest@29.7.0", "jest@30.0.5", "jest@30.4.1"];

test.for(["vitest@5.1.2", "jest@30.5.2", ...(IS_FULL ? OLDER : [])])(
  "%s fails a test that does not await the matcher",
  async (runner) => {
    const args = runner.startsWith("jest") ? JEST : VITEST;
    const project = await install(runner);
    const folder = "not-awaited";
    await cp(`test/e2e/package/fixtures/${folder}`, join(project.directory, folder), {
      recursive: true,
    });
    expect(await errorsOf(project, args, folder)).toEqual({
      "lacks the await": expect.stringContaining("ended before toHaveNoDataLoss()") as string,
      "has the await": "",
    });
  },
);

test.for(["vitest@5.1.2", ...(IS_FULL ? ["vitest@4.1.12"] : [])])(
  "a file's override reaches no other file in a shared worker of %s",
  async (runner) => {
    const project = await install(runner);
    // Each file overrides the options after it has looked at them, so the order of the files does not matter.
    for (const name of ["a", "b"]) {
      const source = `
        import { expect, test } from "holdfast-kafka/test";
        test.extend({})("${name} before", ({ clusterOptions }) => expect(clusterOptions).toEqual({}));
        test.override({ clusterOptions: { nodes: 5 } });
        test.concurrent("${name} after", ({ clusterOptions }) => expect(clusterOptions).toEqual({ nodes: 5 }));`;
      await writeFile(join(project.directory, `${name}.test.mjs`), source);
    }
    expect(await errorsOf(project, [...VITEST, "--no-isolate", "--maxWorkers=1"])).toEqual({
      "a before": "",
      "a after": "",
      "b before": "",
      "b after": "",
    });
  },
);
