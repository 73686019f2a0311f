import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { formatStorage } from "../../../../../src/kit/targets/kafka/format.ts";
import { fakeDistribution, temporaryFolder } from "./fixtures.ts";

/** Stands for Kafka's storage tool. It counts its runs in the file `$0.runs`. */
const STORAGE_TOOL = `
  while [ "$1" != --config ]; do shift; done
  logs=$(sed -n 's/^log.dirs=//p' "$2")
  mkdir "$logs" && touch "$logs/bootstrap.checkpoint" "$logs/meta.properties"
  echo run >> "$0.runs"`;

describe("formatStorage", () => {
  test("runs the storage tool once for all nodes, and leaves a formatted directory alone", async () => {
    const kafka = fakeDistribution(STORAGE_TOOL);
    const folder = temporaryFolder();
    const format = (clusterId: string, nodeId: number) =>
      formatStorage(kafka, { clusterId, nodeId, logDirectory: join(folder, `${nodeId}`) });
    await Promise.all([format("first", 1), format("first", 2)]);
    await Promise.all([format("second", 2), format("second", 3)]);

    expect(readFileSync(`${kafka.java}.runs`, "utf8")).toBe("run\n");
    expect(readdirSync(join(folder, "3"))).toEqual(["bootstrap.checkpoint", "meta.properties"]);
    expect([2, 3].map((id) => readFileSync(join(folder, `${id}/meta.properties`), "utf8"))).toEqual(
      ["version=1\ncluster.id=first\nnode.id=2\n", "version=1\ncluster.id=second\nnode.id=3\n"],
    );
  });

  test("reports why the tool failed, and caches nothing", async () => {
    const kafka = fakeDistribution("echo 'Could not find the main class' >&2; exit 1");
    const options = { clusterId: "first", nodeId: 1, logDirectory: temporaryFolder() };
    await expect(formatStorage(kafka, options)).rejects.toThrow(
      "Failed to format the storage of Apache Kafka 4.3.1: Could not find the main class",
    );
    expect(readdirSync(kafka.cacheDirectory)).toEqual([]);
  });
});
