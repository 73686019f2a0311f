// Pipelines with Confluent's Python serializers and a `long` id. Each is described by one command line, without a driver.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { type AuditReport, startCluster } from "../../src/index.ts";
import { holdfast } from "../support/cli.ts";
import { START_TIMEOUT_MS } from "../support/clusters.ts";
import { outputOf } from "../support/programs.ts";
import { installCopy } from "./support/workspace.ts";

const SOURCES = "test/field/schemas";
const PYTHON = "software/bin/python";
/** A run that loses input waits out the recovery timeout. */
const IMPATIENT = "--recovery-timeout 30s";
let folder: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-schemas-"));
  await installCopy(SOURCES, folder);
  return () => rmSync(folder, { recursive: true });
});

async function reportOf(line: string): Promise<AuditReport> {
  const { stdout, stderr } = await holdfast(line, { folder });
  expect(stdout, stderr).not.toBe("");
  return JSON.parse(stdout) as AuditReport;
}

function run(flags: string, program: string): Promise<AuditReport> {
  const common = "--topic invoices --expect topic:invoices --data-dir cluster --json";
  return reportOf(`run ${flags} ${common} -- ${PYTHON} ${program}`);
}

/** Starts the run's cluster again, and reads the ids in its topics with Confluent's deserializers. */
async function truthOf(format: string) {
  const dataDir = join(folder, "cluster");
  const cluster = await startCluster({
    profile: "durable",
    dataDir,
    ledger: false,
    timeoutMs: START_TIMEOUT_MS,
  });
  const env = [
    `KAFKA_BOOTSTRAP_SERVERS=${cluster.bootstrapServers}`,
    `SCHEMA_REGISTRY_URL=${cluster.schemaRegistryUrl}`,
  ];
  const idsIn = async (topic: string) => {
    const output = await outputOf("env", ["-C", folder, ...env, PYTHON, "truth.py", format, topic]);
    return new Set(output.match(/\d+/g));
  };
  try {
    const [orders, invoices] = await Promise.all([idsIn("orders"), idsIn("invoices")]);
    return { accepted: orders.size, missing: [...orders].filter((id) => !invoices.has(id)).length };
  } finally {
    await cluster.close();
  }
}

function errorsIn({ findings }: AuditReport) {
  return findings.filter(({ severity }) => severity === "error");
}

function countsIn({ totals: { accepted = 0, arrived = 0 } }: AuditReport) {
  return { accepted, missing: accepted - arrived };
}

describe.for([
  ["avro", "order.avsc"],
  ["protobuf", "shop.proto#Order"],
] as const)("%s", ([format, schema]) => {
  const flags = `--feed topic:orders --schema ${schema} --value {"id":{id},"placed":{now}} --faults application-crash`;

  test("the safe pipeline passes", async () => {
    const report = await run(flags, `pipeline.py ${format} safe`);
    expect([report.verdict, report.scope]).toEqual(["passed", "end-to-end"]);
    expect(countsIn(report)).toEqual(await truthOf(format));
  });

  test("the lossy pipeline fails with the true count", async () => {
    const report = await run(`${flags} ${IMPATIENT}`, `pipeline.py ${format} lossy`);
    expect(report.verdict).toBe("failed");
    for (const { cause } of errorsIn(report))
      expect(cause).toContain("had already committed past them when the process ended");
    expect(countsIn(report)).toEqual(await truthOf(format));
  });

  test("short ids that a producer reports are decoded, also by a later audit", async () => {
    const accepted = String.raw`--service --accepted stdout:accepted\s(\d+) --id-at /order --faults zombie-leader`;
    const report = await run(`${accepted} ${IMPATIENT}`, `producer.py ${format}`);
    expect(errorsIn(report).map(({ kind }) => kind)).toEqual(["missing", "lost"]);
    const [missing, lost] = errorsIn(report);
    expect([missing!.count, missing!.cause]).toEqual([lost!.count, lost!.cause]);
    expect((await reportOf("audit --from holdfast-report --json")).findings).toEqual(
      report.findings,
    );
  });
});
