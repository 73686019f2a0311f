import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { OPERATION_NAMES } from "../../../../src/cluster/api/operations.ts";

const FOLDER = "src/console/web";

test("the pages call every operation of the control API that they have no equivalent for", () => {
  const source = readdirSync(FOLDER, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".tsx"))
    .map((name) => readFileSync(join(FOLDER, name), "utf8"))
    .join("\n");
  const unused = OPERATION_NAMES.filter((name) => !source.includes(`control("${name}"`));
  // The pages show partitions, coordinators and hits live, and create topics through the console's own API.
  // They show no secrets.
  expect(unused).toEqual([
    "status",
    "findNode",
    "faults",
    "fault",
    "waitForHit",
    "createTopic",
    "credentials",
    "clientConfig",
  ]);
});
