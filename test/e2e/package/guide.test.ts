import { readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startPostgres } from "../../field/support/servers.ts";
import { LOST_IDS, PackedProject } from "../../support/packed-package.ts";
import { outputOf } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";

// Runs examples/kill-tests from the packed package. test/unit/guide.test.ts checks that the documents show those files.
// package.test.ts shows on every commit that the README's test can fail.

const INSTALL_POSTGRES =
  "compgen -G '/usr/lib/postgresql/*/bin/initdb' || bash test/support/apt.sh install postgresql";

let project: PackedProject;

beforeAll(async () => {
  const manifest = await readFile("examples/kill-tests/package.json", "utf8");
  const { devDependencies } = JSON.parse(manifest) as { devDependencies: Record<string, string> };
  const packages = ["avsc", "pg", "vitest"].map((name) => `${name}@${devDependencies[name]}`);
  project = await PackedProject.install(packages);
  await outputOf("bash", ["-c", INSTALL_POSTGRES]);
  // Confluent's package downloads its addon from outside the registry, so use one that is built from source.
  await outputOf("bash", ["test/e2e/ecosystem/node-clients/install.sh"]);
  const scope = "node_modules/@confluentinc";
  await symlink(join(PEERS_FOLDER, "node-clients", scope), join(project.directory, scope));
}, 15 * 60_000);

afterAll(() => project.remove());

test.for([
  { name: "the durable profile", profile: "durable", target: "holdfast", result: "52 passed" },
  { name: "the kafka profile", profile: "kafka", target: "holdfast", result: "52 passed" },
  // The four flush tests need a power loss. Three faults of the leader are left out too.
  { name: "Apache Kafka", profile: "kafka", target: "kafka", result: "45 passed | 4 skipped" },
])(
  "the guide's tests pass on $name",
  { timeout: 30 * 60_000 },
  async ({ profile, target, result }) => {
    const folder = await project.copyExample("kill-tests");
    // The tests with a database take three minutes, so they run only once, below.
    const args = ["test", "--", "--maxWorkers=1", "--reporter=verbose", "--exclude=invoicing*"];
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
  const args = ["test", "--", "configs", "--testNamePattern=acks -1, 60 retries.*lost-ack"];
  const { stderr } = await project.run("npm", args, { folder, env: { PROFILE: "durable" } });
  expect(stderr).toContain("expected [ 'duplicated' ] to deeply equal []");
});

test("the tests of the consumer with a database pass", { timeout: 15 * 60_000 }, async () => {
  const folder = await project.copyExample("kill-tests");
  const { DATABASE_URL } = await startPostgres(onTestFinished);
  const args = ["test", "--", "invoicing", "--reporter=verbose"];
  const output = await project.outputOf("npm", args, { folder, env: { DATABASE_URL } });
  console.log(output); // It has the duration of each test.
  expect(output).toContain("Tests  8 passed (");
});

test("the tests of the consumer say that they need a database", async () => {
  const folder = await project.copyExample("kill-tests");
  const env = { DATABASE_URL: "" };
  const { stderr } = await project.run("npm", ["test", "invoicing"], { folder, env });
  expect(stderr).toContain("Error: Set DATABASE_URL to a PostgreSQL database");
});

test("run() finds a missing invoice if the consumer does not await its write", async () => {
  const folder = await project.copyExample("kill-tests");
  await project.edit(`${folder}/invoicing.js`, { "await db.query": "db.query" });
  // One step of the quick set and a short wait for the missing invoice save two minutes.
  await project.edit(`${folder}/invoicing.test.js`, {
    '["quick"]': '["application-crash"], recoveryTimeoutMs: 30_000',
  });
  const { DATABASE_URL } = await startPostgres(onTestFinished);
  const args = ["test", "--", "invoicing", "--testNamePattern=service dies"];
  const { stderr } = await project.run("npm", args, { folder, env: { DATABASE_URL } });
  expect(stderr).toMatch(/error \[missing\].*Fix: Await each write in your handler/s);
});

test("the consumer's crash finds duplicates if the table has no unique key", async () => {
  const folder = await project.copyExample("kill-tests");
  await project.edit(`${folder}/invoicing.test.js`, { "id text unique": "id text" });
  const { DATABASE_URL } = await startPostgres(onTestFinished);
  const args = ["test", "--", "invoicing", "--testNamePattern=crash-before-commit"];
  const { stderr } = await project.run("npm", args, { folder, env: { DATABASE_URL } });
  expect(stderr).toMatch(/written to the sink more than once.*Cause: .*same\s+input\s+again/s);
});

test("the test of the service between two topics explains lost shipments with acks=1", async () => {
  const folder = await project.copyExample("kill-tests");
  await project.edit(`${folder}/shipping.js`, {
    'acks: -1, "enable.idempotence": true': "acks: 1",
  });
  await project.edit(`${folder}/shipping.test.js`, {
    "toHaveNoDataLoss()": "toHaveNoDataLoss({ timeoutMs: 30_000 })",
  });
  const { stderr } = await project.run("npm", ["test", "shipping"], { folder });
  expect(stderr).toMatch(/last seen in a Produce request to topic shipments.*Cause: With acks=1/s);
});

test("the test of the order fails if the sends are concurrent", async () => {
  const folder = await project.copyExample("kill-tests");
  await project.edit(`${folder}/ordering.test.js`, {
    "for (const event of events) await send(event)": "await Promise.all(events.map(send))",
  });
  const { stderr } = await project.run("npm", ["test", "ordering"], { folder });
  expect(stderr).toContain("FAILED: 1 record stored out of order");
});
