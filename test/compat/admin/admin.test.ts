import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { BrokerProcess } from "../../support/broker-process.ts";
import { KafkaProcess, SHIPPED_CONFIG } from "../../support/kafka-process.ts";
import { type KnownDifference, DELIBERATE, PENDING } from "./differences.ts";
import { type ProbeResults, compileProbe, runProbe } from "./probe.ts";

/** AdminClient methods that send no request, and so are not probed. */
const NOT_REQUESTS = [
  "close",
  "create",
  "metrics",
  "registerMetricForSubscription",
  "unregisterMetricFromSubscription",
];

/** The config that KafkaProcess gives Kafka, so that DescribeConfigs reports the same config sources. */
const BROKER_CONFIG = {
  ...SHIPPED_CONFIG,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
  "share.coordinator.state.topic.replication.factor": 1,
  "share.coordinator.state.topic.min.isr": 1,
  "inter.broker.listener.name": "PLAINTEXT",
  "offsets.topic.num.partitions": 3,
};

/** Cases for configs that necessarily differ: addresses and directories. */
const LOCATION_CASES =
  /^configs\/broker: (advertised\.listeners|controller\.(listener\.names|quorum\.(bootstrap\.servers|voters))|listener\.security\.protocol\.map|listeners|log\.dirs?)$/;

interface Difference {
  readonly name: string;
  readonly kafka: string;
  readonly holdfast: string;
}

let folder: string;
let kafka: ProbeResults;
let holdfast: ProbeResults;
let differences: readonly Difference[];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  const classes = join(folder, "classes");
  await compileProbe(classes);
  // Run both probes at once, since they mostly wait for timeouts. Let both finish even if one
  // fails.
  const probes = [probeKafka(classes), probeHoldfast(classes)] as const;
  await Promise.allSettled(probes);
  [kafka, holdfast] = await Promise.all(probes);
  const names = new Set([...kafka.cases.keys(), ...holdfast.cases.keys()]);
  differences = [...names]
    .map((name) => ({
      name,
      kafka: kafka.cases.get(name) ?? "no such case",
      holdfast: holdfast.cases.get(name) ?? "no such case",
    }))
    .filter((each) => each.kafka !== each.holdfast && !LOCATION_CASES.test(each.name));
}, 900_000);

afterAll(() => rm(folder, { recursive: true, force: true }));

async function probeKafka(classes: string): Promise<ProbeResults> {
  const logDirectories = [join(folder, "kafka/logs"), join(folder, "kafka/logs2")];
  const node = await KafkaProcess.create({
    folder: join(folder, "kafka"),
    properties: {
      "log.dirs": logDirectories.join(","),
      "offsets.topic.num.partitions": BROKER_CONFIG["offsets.topic.num.partitions"],
    },
  });
  try {
    return await runProbe(classes, node.bootstrap, logDirectories);
  } finally {
    await node.stop();
  }
}

async function probeHoldfast(classes: string): Promise<ProbeResults> {
  const logDirectories = [join(folder, "holdfast/a"), join(folder, "holdfast/b")];
  const broker = await BrokerProcess.start({
    dataDirectory: logDirectories.join(","),
    overrides: BROKER_CONFIG,
  });
  try {
    return await runProbe(classes, broker.bootstrap, logDirectories);
  } finally {
    await broker.stop();
  }
}

/** Whether a known difference fully accounts for an observed one. */
function explains({ cases, part }: KnownDifference, { name, kafka, holdfast }: Difference) {
  if (!cases.test(name)) return false;
  return part === undefined || kafka.replace(part, "") === holdfast.replace(part, "");
}

test("the probe calls every AdminClient method", () => {
  expect(kafka.uncalled).toEqual(NOT_REQUESTS);
  expect(kafka.cases.size).toBeGreaterThan(800);
});

test("every case gets the same response as from Kafka, except for the known differences", () => {
  const known = [...DELIBERATE, ...PENDING];
  const unknown = differences.filter((found) => !known.some((each) => explains(each, found)));
  expect(unknown, JSON.stringify(unknown)).toEqual([]);
});

test("every known difference is one, and docs/reference/differences.md lists it", async () => {
  const text = await readFile(
    new URL("../../../docs/reference/differences.md", import.meta.url),
    "utf8",
  );
  const rows = text.split("\n").map((line) => line.split("|")[1]?.trim());
  const built = text.indexOf("## Intentional differences");
  for (const known of [...DELIBERATE, ...PENDING]) {
    expect(rows, "docs/reference/differences.md").toContain(known.row);
    const stillDiffers = differences.some((found) => explains(known, found));
    expect(stillDiffers, `must still differ: ${known.row}`).toBe(true);
  }
  for (const each of PENDING) {
    expect(
      text.indexOf(`| ${each.row} |`),
      `must be listed as not implemented: ${each.row}`,
    ).toBeLessThan(built);
    const names = differences.filter((found) => explains(each, found)).map(({ name }) => name);
    console.log(`Not implemented yet (${each.row}): ${names.join(", ")}`);
  }
});
