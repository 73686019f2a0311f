import { expect, test } from "vitest";
import { exploreConfigOf } from "../../../../../src/run/engine/explore/config.ts";
import { exploreModel } from "./support.ts";

const OPTIONS = { command: ["app"], report: "out" };

test("an exploration of Apache Kafka leaves out the faults that it cannot do", async () => {
  const { report, runs } = await exploreModel({}, { target: "kafka" });
  expect(report).toMatchObject({ verdict: "passed", target: { kind: "kafka" } });
  expect(report.run.unsupportedScenarios).toContain("full-disk");
  expect(runs.flat()).toContain("Produce drop-response");
  expect(runs.flat().join()).not.toMatch(/power|disk/);
});

test.for(["full-disk", "power-loss-all"])(
  "naming %s, which the target cannot do, is inconclusive without any run",
  async (name) => {
    const { report, runs } = await exploreModel({}, { target: "kafka", faults: [name] });
    expect(report).toMatchObject({ verdict: "inconclusive", exploration: { end: "unsupported" } });
    expect(report.doubts[0]?.reason).toMatch(/cannot be played on Apache Kafka/);
    expect(runs).toEqual([]);
  },
);

test("a failure has a command for Apache Kafka only if Kafka can do its plan", async () => {
  const commandFor = async (name: string) => {
    const harm = (history: readonly string[]) => (history.at(-1) === name ? {} : null);
    return (await exploreModel({ harm }, { faults: [name] })).report.exploration.failures.map(
      (each) => each.replayOnKafka,
    );
  };
  expect(await commandFor("leader-crash")).toEqual([
    "holdfast replay out/failures/1 --target kafka",
  ]);
  expect(await commandFor("full-disk")).toEqual([undefined]);
});

test("each target and each version of Apache Kafka has its own fingerprint", () => {
  const [implicit, ...hashes] = (
    [
      {},
      { target: "holdfast" },
      { target: "kafka" },
      { target: "kafka", kafkaVersion: "3.9.1" },
    ] as const
  ).map((each) => exploreConfigOf({ ...OPTIONS, ...each }).fingerprint.options);
  expect(implicit).toBe(hashes[0]);
  expect(new Set(hashes).size).toBe(hashes.length);
});
