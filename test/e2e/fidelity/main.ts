// Runs examples/failure-scenarios on Apache Kafka and on both profiles, compares them, and writes the page.
//
//   npm run bundle && node --import tsx test/e2e/fidelity/main.ts [--results DIRECTORY] [--only CLUSTER]...
//
// With --only, the other clusters' results are those that the directory already has. The exit code is 1
// if the comparison finds a problem.
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../../../src/base/assert.ts";
import { type ClusterName, CLUSTERS, problemsOf, type Run } from "./comparison.ts";
import { runExample } from "./example.ts";
import { pageOf } from "./page.ts";

const PAGE = "docs/studies/fidelity.md";

const { values } = parseArgs({
  options: {
    results: { type: "string", default: "test-results/fidelity" },
    only: { type: "string", multiple: true, default: [...CLUSTERS] },
  },
});
const fileOf = (cluster: ClusterName) => join(values.results, `${cluster}.json`);
// Safe: this program has written the file.
const read = async (cluster: ClusterName) =>
  JSON.parse(await readFile(fileOf(cluster), "utf8")) as Run;

await mkdir(values.results, { recursive: true });
for (const name of values.only) {
  const cluster = must(
    CLUSTERS.find((each) => each === name),
    `--only must be one of ${CLUSTERS.join(", ")}`,
  );
  await writeFile(fileOf(cluster), JSON.stringify(await runExample(cluster), null, 2));
}

const runs = {
  apache: await read("apache"),
  profile: await read("profile"),
  default: await read("default"),
};
// The weekly workflow uploads only the results.
for (const path of [PAGE, join(values.results, basename(PAGE))])
  await writeFile(path, pageOf(runs));
for (const problem of problemsOf(runs)) {
  console.error(problem);
  process.exitCode = 1;
}
