import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { OPERATION_NAMES } from "../../../../src/kit/control/api/operations.ts";

const FOLDER = "src/console/web";

test("the pages call every operation of the control API that they have no equivalent for", () => {
  const source = readdirSync(FOLDER, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".tsx"))
    .map((name) => readFileSync(join(FOLDER, name), "utf8"))
    .join("\n");
  const unused = OPERATION_NAMES.filter((name) => !source.includes(`control("${name}"`));
  // The pages show partitions, coordinators and hits live, and create and read topics through the console's own API.
  // They show no secrets, and have no forms for an operator's changes and for expiries, which scenarios make.
  expect(unused).toEqual([
    "status",
    "findNode",
    "changeAddress",
    "faults",
    "fault",
    "waitForHit",
    "scenario",
    "waitForScenario",
    "createTopic",
    "readTopic",
    "readIds",
    "readGroups",
    "beginTraffic",
    "recordTraffic",
    "auditTraffic",
    "keepDown",
    "waitForDisconnect",
    "diagnoseWrites",
    "diagnoseFetches",
    "waitForIsr",
    "waitForLeaderChange",
    "addPartitions",
    "configureTopic",
    "configureGroup",
    "reassign",
    "electUnclean",
    "expireProducers",
    "expireTransactionalId",
    "credentials",
    "clientConfig",
  ]);
});
