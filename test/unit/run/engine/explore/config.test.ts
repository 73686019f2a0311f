import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exploreConfigOf } from "../../../../../src/run/engine/explore/config.ts";
import { temporaryFolder } from "../../../../e2e/run/support.ts";

const PIPELINE = {
  command: ["app"],
  feed: "topic:orders",
  expect: ["topic:invoices"],
  report: "out",
};

test.for<[object, string]>([
  [{ faults: ["Comit"] }, 'Unknown scenario "Comit" in --faults'],
  [{ shard: { index: 3, count: 2 } }, "must not exceed the count"],
  [{ budgetMs: 0 }, "budgetMs: must be a positive number"],
  [{ plan: "plan.json" }, "plan: is not an option of an exploration"],
  [{ budget: 1 }, 'unknown option "budget"'],
])("rejects %o", ([options, message]) => {
  expect(() => exploreConfigOf({ ...PIPELINE, ...options })).toThrow(message);
});

test("the fingerprint changes with the description and the program, but not with the search or the output", () => {
  const [program, output] = ["app.js", "out.txt"].map((name) => join(temporaryFolder(), name)) as [
    string,
    string,
  ];
  const options = { ...PIPELINE, command: ["node", program, output], expect: [`file:${output}`] };
  writeFileSync(program, "one");
  const { fingerprint } = exploreConfigOf(options);
  writeFileSync(output, "written");
  expect(exploreConfigOf({ ...options, budgetMs: 1, depth: 1, bail: true }).fingerprint).toEqual(
    fingerprint,
  );
  expect(exploreConfigOf({ ...options, guarantee: ["ordered"] }).fingerprint).not.toEqual(
    fingerprint,
  );
  const withEnv = (env: Record<string, string>) => exploreConfigOf({ ...options, env }).fingerprint;
  expect(withEnv({ ACKS: "0" })).not.toEqual(withEnv({ ACKS: "all" }));
  expect(withEnv({ DB_PASSWORD: "first one" })).toEqual(withEnv({ DB_PASSWORD: "second one" }));
  const withSecretFile = exploreConfigOf({
    ...options,
    command: ["app", "--credentials", program],
  });
  expect(withSecretFile.fingerprint.files).toEqual({});
  writeFileSync(program, "two");
  expect(exploreConfigOf(options).fingerprint).not.toEqual(fingerprint);
});
