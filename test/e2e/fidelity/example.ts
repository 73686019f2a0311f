import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdir, mkdtemp, readFile, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import type { JsonAssertionResult, JsonTestResults } from "vitest/node";
import { userEnvironment } from "../../support/packed-package.ts";
import type { CaseResult, ClusterName, Run, Scenario } from "./comparison.ts";

const ENVIRONMENTS = {
  apache: { TARGET: "kafka", PROFILE: undefined },
  profile: { TARGET: undefined, PROFILE: undefined },
  durable: { TARGET: undefined, PROFILE: "durable" },
} as const;

const PACKAGES = {
  "holdfast-kafka": ".",
  kafkajs: "node_modules/kafkajs",
  vitest: "node_modules/vitest",
};

/** Runs a copy of the example with this checkout's build. A failed test is part of the result. */
export async function runExample(cluster: ClusterName): Promise<Run> {
  const cwd = await mkdtemp(join(tmpdir(), "holdfast-example-"));
  try {
    await install(cwd);
    const flags = ["--reporter=verbose", "--reporter=json", "--outputFile=report.json"];
    const env = { ...userEnvironment(), ...ENVIRONMENTS[cluster] };
    const vitest = spawn(resolve("node_modules/.bin/vitest"), ["run", ...flags], {
      cwd,
      env,
      stdio: "inherit",
    });
    await once(vitest, "exit");
    // Safe: this is the type of Vitest's JSON report.
    const report = JSON.parse(await readFile(join(cwd, "report.json"), "utf8")) as JsonTestResults;
    return {
      hasPassed: vitest.exitCode === 0,
      scenarios: report.testResults.flatMap((file) => file.assertionResults.map(scenarioOf)),
    };
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

async function install(directory: string): Promise<void> {
  await cp("examples/failure-scenarios", directory, {
    recursive: true,
    filter: (path) => basename(path) !== "node_modules",
  });
  await mkdir(join(directory, "node_modules"));
  for (const [name, path] of Object.entries(PACKAGES)) {
    await symlink(resolve(path), join(directory, "node_modules", name));
  }
}

function scenarioOf(test: JsonAssertionResult): Scenario {
  // Safe: the example's fixture stores them there.
  const { results = [] } = test.meta as { results?: CaseResult[] };
  return {
    group: test.ancestorTitles.join(", "),
    title: test.title,
    results,
  };
}
