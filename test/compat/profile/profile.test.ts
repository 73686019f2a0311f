import { beforeAll, describe, expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { startHoldfast, startKafka, type ThreeNodes } from "./clusters.ts";
import { type FaultName, FAULTS, type Observations, observe } from "./faults.ts";

// Compares what librdkafka sees when nodes fail, between the kafka profile and Apache Kafka.
// Three JVMs are heavy, so the comparison needs HOLDFAST_COMPARE_FAILOVER=1.

const FAULT_NAMES = Object.keys(FAULTS) as FaultName[];

/** An error that takes this long in total comes from a timeout in the cluster, and not from a race. */
const LASTING_ERROR_MS = 3_000;

/** The errors that a client may or may not meet, depending on where a fault finds its request. */
const RACE_ERRORS = [
  "_TRANSPORT",
  "_TIMED_OUT",
  "_MSG_TIMED_OUT",
  "REQUEST_TIMED_OUT",
  "NOT_LEADER_FOR_PARTITION",
  "NOT_ENOUGH_REPLICAS",
];

/**
 * Returns what must be equal on both systems. Whether a kill loses the last acks=1 records before it
 * is a matter of chance on both.
 */
function behaviorOf(observations: ReadonlyMap<FaultName, Observations>, fault: FaultName) {
  const { errors, lost } = observations.get(fault)!;
  // After a kill of all nodes, NOT_ENOUGH_REPLICAS lasts from the first broker's start to the
  // second's. That depends on the machine, and not on a timeout.
  const names = Object.keys(errors)
    .filter((name) => fault !== "kill of all" || name !== "NOT_ENOUGH_REPLICAS")
    .sort();
  const lastingErrors = names.filter((name) => errors[name]!.durationMs >= LASTING_ERROR_MS);
  return {
    lastingErrors,
    otherErrors: names.filter((name) => ![...lastingErrors, ...RACE_ERRORS].includes(name)),
    losesCommittedRecords: lost.acksAll > 0,
    losesAcksOfDeposedLeader: lost.acksOneAfterFault > 0,
  };
}

async function observeAll(nodes: ThreeNodes, faults: readonly FaultName[]) {
  const observations = new Map<FaultName, Observations>();
  try {
    for (const fault of faults) observations.set(fault, await observe(nodes, fault));
  } finally {
    await nodes.close();
  }
  return observations;
}

test("with the kafka profile, acks=all writes time out until a killed controller's session expires", async () => {
  const observations = await observeAll(await startHoldfast("kafka"), ["controller kill"]);
  const behavior = behaviorOf(observations, "controller kill");
  expect(behavior.lastingErrors).toContain("REQUEST_TIMED_OUT");
  expect(behavior.losesCommittedRecords).toBe(false);
});

const isCompared = process.env["HOLDFAST_COMPARE_FAILOVER"] === "1";
if (!isCompared)
  console.warn("Skipping the comparison with Kafka: set HOLDFAST_COMPARE_FAILOVER=1");

describe.runIf(isCompared)("the kafka profile and Kafka", () => {
  let kafka: ReadonlyMap<FaultName, Observations>;
  let holdfast: ReadonlyMap<FaultName, Observations>;

  beforeAll(async () => {
    kafka = await withTemporaryFolder(async (folder) =>
      observeAll(await startKafka(folder), FAULT_NAMES),
    );
    holdfast = await observeAll(await startHoldfast("kafka"), FAULT_NAMES);
    for (const fault of FAULT_NAMES) {
      console.log(`${fault}, Kafka: ${JSON.stringify(kafka.get(fault))}`);
      console.log(`${fault}, Holdfast: ${JSON.stringify(holdfast.get(fault))}`);
    }
  });

  test.each(FAULT_NAMES)("show the same errors and the same class of loss: %s", (fault) => {
    expect(behaviorOf(holdfast, fault)).toEqual(behaviorOf(kafka, fault));
  });
});
