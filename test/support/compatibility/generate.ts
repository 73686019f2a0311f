// Usage: npm run generate [-- FILE...]
//
// Runs the given test files, or else those whose results are stale. Records what their tests have
// verified in results.json, and renders docs/reference/compatibility.md from it.
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import { startVitest, type TestModule } from "vitest/node";
import { compatibilityPage, PAGE_FILE } from "./page.ts";
import {
  declarationsOf,
  declaringFiles,
  readResults,
  staleFiles,
  writeResults,
} from "./results.ts";

const results = new Map(readResults());
const files = process.argv.length > 2 ? process.argv.slice(2) : staleFiles(results);
const declaring = declaringFiles();

for (const file of files) results.delete(file);
for (const module of await run(files.filter((file) => declaring.includes(file)))) {
  const file = relative(".", module.moduleId);
  const tests = [...module.children.allTests()];
  if (module.state() === "passed" && tests.every((test) => test.result().state === "passed")) {
    const claims = tests.flatMap((test) => test.meta().claims ?? []);
    results.set(file, { declarations: declarationsOf(file), claims });
  } else {
    console.error(`Recorded no result for ${file}: a test failed or was skipped`);
    process.exitCode = 1;
  }
}
writeResults(results);
writeFileSync(PAGE_FILE, compatibilityPage(readResults()));

async function run(testFiles: string[]): Promise<TestModule[]> {
  if (testFiles.length === 0) return [];
  process.env["HOLDFAST_RECORD_CLAIMS"] = "1";
  const vitest = await startVitest(testFiles, { run: true, project: "*" });
  await vitest.close();
  return vitest.state.getTestModules();
}
