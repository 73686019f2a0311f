import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { LOST_IDS, PackedProject } from "../../support/packed-package.ts";

// Runs examples/kill-tests from the packed package. test/unit/guide.test.ts checks that the documents show those files.
// package.test.ts shows on every commit that the README's test can fail.

let project: PackedProject;

beforeAll(async () => {
  const manifest = await readFile("examples/kill-tests/package.json", "utf8");
  const { devDependencies } = JSON.parse(manifest) as { devDependencies: Record<string, string> };
  const packages = ["avsc", "vitest"].map((name) => `${name}@${devDependencies[name]}`);
  project = await PackedProject.install(packages);
});

afterAll(() => project.remove());

test.for([
  { name: "the durable profile", profile: "durable", target: "holdfast", result: "36 passed" },
  { name: "the kafka profile", profile: "kafka", target: "holdfast", result: "36 passed" },
  // The four flush tests and three faults of the leader need a power loss or a disk fault.
  { name: "Apache Kafka", profile: "kafka", target: "kafka", result: "29 passed | 7 skipped" },
])(
  "the guide's tests pass on $name",
  { timeout: 30 * 60_000 },
  async ({ profile, target, result }) => {
    const folder = await project.copyExample("kill-tests");
    // The README's test does without helpers.js, which reads the variables.
    await project.edit(`${folder}/kill-leader.test.js`, {
      "startCluster({": `startCluster({ profile: "${profile}", target: "${target}",`,
    });

    const args = ["test", "--", "--maxWorkers=1", "--reporter=verbose"];
    const env = { PROFILE: profile, TARGET: target };
    const output = await project.outputOf("npm", args, { folder, env });
    console.log(output); // It has the duration of each test.
    expect(output).toContain(`Tests  ${result} (`);
  },
);

test("the service's test lists lost orders if the producer has too few retries", async () => {
  const folder = await project.copyExample("kill-tests");
  await project.edit(`${folder}/helpers.js`, { "retries: 60": "retries: 2" });
  const { stderr } = await project.run("npm", ["test", "order-service"], { folder });
  expect(stderr).toMatch(LOST_IDS);
});

test("the test of the configs finds a duplicate if the producer is not idempotent", async () => {
  const folder = await project.copyExample("kill-tests");
  await project.edit(`${folder}/configs.test.js`, { "producer({ idempotent })": "producer()" });
  const args = ["test", "--", "configs", "--testNamePattern=idempotent"];
  const { stderr } = await project.run("npm", args, { folder, env: { PROFILE: "durable" } });
  expect(stderr).toContain("expected [ 'duplicated' ] to deeply equal []");
});
