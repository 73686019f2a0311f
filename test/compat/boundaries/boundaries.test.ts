import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { probeBatches } from "./batch-cases.ts";
import { type Difference, differencesOf, explains, KNOWN } from "./differences.ts";
import { Probe } from "./probe.ts";
import { probeRequests } from "./request-cases.ts";

// Sends the same boundary values to Apache Kafka and to Holdfast, and compares the responses and
// what each broker has stored.

const CONFIG = { "offsets.topic.num.partitions": 1 };

let caseCount: number;
let differences: readonly Difference[];

beforeAll(() =>
  withTemporaryFolder(async (folder) => {
    const probes = [
      KafkaProcess.create({ folder: join(folder, "kafka"), properties: CONFIG }).then(outcomesOf),
      BrokerProcess.start({ dataDirectory: join(folder, "holdfast"), overrides: CONFIG }).then(
        outcomesOf,
      ),
    ] as const;
    // Let both finish before the folder is deleted, even if one fails.
    await Promise.allSettled(probes);
    const [kafka, holdfast] = await Promise.all(probes);
    caseCount = kafka.size;
    differences = differencesOf(kafka, holdfast);
  }),
);

async function outcomesOf({ port }: { readonly port: number }): Promise<Map<string, string>> {
  const probe = new Probe(port);
  try {
    await probeRequests(probe);
    await probeBatches(probe);
    return probe.outcomes;
  } finally {
    probe.close();
  }
}

test("every boundary value has the same outcome as on Kafka, except for the known differences", () => {
  expect(caseCount).toBeGreaterThan(2000);
  expect(differences.filter((found) => !KNOWN.some((known) => explains(known, found)))).toEqual([]);
});

test.each(KNOWN)(
  "$row: still differs, and docs/reference/differences.md lists it",
  async (known) => {
    const page = new URL("../../../docs/reference/differences.md", import.meta.url);
    expect(await readFile(page, "utf8")).toContain(`\n| ${known.row} |`);
    expect(differences.some((found) => explains(known, found))).toBe(true);
  },
);
