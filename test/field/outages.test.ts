import { resolve } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../src/client/cluster-client.ts";
import type { Scenario } from "../../src/faults/model/types.ts";
import { run, type RunOptions } from "../../src/index.ts";
import { APIS } from "../../src/protocol/apis.ts";
import { SCENARIOS } from "../../src/faults/scenarios/table.ts";
import { kindsOf } from "../e2e/run/support.ts";

const TIMEOUT = { timeout: 300_000 };

function forwarder(...flags: readonly string[]) {
  return {
    topics: { orders: { partitions: 1 } },
    command: [process.execPath, resolve("test/field/outages/forwarder.mjs"), ...flags],
    feed: "stdin",
    expect: ["topic:orders"],
    rate: 5,
  } satisfies RunOptions;
}

describe("a producer", () => {
  test("that retries for as long as it takes survives outages and moves", TIMEOUT, async () => {
    const faults = [
      "leader-stays-down",
      "leaders-move-together",
      "stale-metadata",
      "stale-broker-list",
      "throttling",
      "long-outage",
      "write-outage",
    ];
    const report = await run({ ...forwarder(), faults, outageMs: 2_000, jobs: 1 });
    expect(report).toMatchObject({ doubts: [], verdict: "passed" });
    expect(report.run.scenarios).toMatchObject(faults.map((name) => ({ name, metTraffic: true })));
  });

  test(
    "that waits for a dead leader has stalled, although it resumes when the node is back",
    TIMEOUT,
    async () => {
      const faults = ["leader-stays-down"];
      const report = await run({
        ...forwarder("--needs-all-brokers"),
        faults,
        recoveryTimeoutMs: 8_000,
      });
      expect([report.verdict, kindsOf(report)]).toEqual(["failed", ["stalled"]]);
      expect(report.findings[0]?.fault).toMatchObject({ scenario: "leader-stays-down" });
    },
  );

  test("with a single bootstrap address fails over from another leader", TIMEOUT, async () => {
    const report = await run({
      ...forwarder(),
      topics: { orders: { replicas: [1, 2, 3] } },
      env: { KAFKA_BOOTSTRAP_SERVERS: "{brokers.1}" },
      faults: ["leader-stays-down"],
    });
    expect(report).toMatchObject({ doubts: [], verdict: "passed" });
    expect(report.run.scenarios[0]?.steps.at(-1)).toBe(
      "The application's Produce request reached the successor while node 2 was down.",
    );
  });

  test.for(["long-outage", "write-outage"])(
    "that drops a record after its delivery timeout loses it in %s",
    TIMEOUT,
    async (name) => {
      const report = await run({
        ...forwarder("--delivery-timeout", "3000"),
        nodes: 1,
        plan: { version: 1, steps: [{ scenario: name }] },
        outageMs: 5_000,
        recoveryTimeoutMs: 8_000,
      });
      expect(report.verdict).toBe("failed");
      expect(kindsOf(report)).toContain("missing");
    },
  );
});

test("a lagging broker reports the former leader until it catches up", TIMEOUT, async () => {
  const client = new ClusterClient({ clientId: "observer", timeoutMs: 30_000 });
  onTestFinished(() => client.close());
  let addresses: readonly string[] = [];
  const leaders = (): Promise<unknown[]> =>
    Promise.all(
      addresses.map(async (address) => {
        const [host = "", port] = address.split(":");
        const send = client.senderTo({ host, port: Number(port) });
        const { topics } = await send(APIS.metadata, 4, {
          topics: null,
          allowAutoTopicCreation: false,
          includeClusterAuthorizedOperations: false,
          includeTopicAuthorizedOperations: false,
        });
        return topics.find(({ name }) => name === "orders")?.partitions[0]?.leaderId;
      }),
    );
  const seen: unknown[][] = [];
  let expected: unknown;
  const lag: Scenario = {
    apis: ["Produce"],
    needs: ["admin", "requests"],
    async play(scenario, { topic, partition, leader: former }) {
      const leader = (former % 3) + 1;
      expected = [
        [leader, former, leader],
        [leader, leader, leader],
      ];
      await scenario.lagMetadata([2]);
      await scenario.moveLeaders([{ topic, partition, leader }]);
      seen.push(await leaders());
      await scenario.lagMetadata([]);
      seen.push(await leaders());
      scenario.log("Node 2 lagged.");
    },
  };
  await run({
    ...forwarder(),
    scenarios: { lag },
    faults: ["lag"],
    reporters: [{ onBegin: ({ bootstrapServers }) => (addresses = bootstrapServers.split(",")) }],
  });
  expect(seen).toEqual(expected);
});

test("an interrupted run does not wait for the end of an outage", TIMEOUT, async () => {
  const interrupted = new AbortController();
  const outage: Scenario = {
    apis: ["Produce"],
    needs: ["processes"],
    play: (scenario, request) =>
      SCENARIOS["long-outage"].play(
        {
          ...scenario,
          failRequestsFor(...args) {
            const waiting = scenario.failRequestsFor(...args);
            interrupted.abort();
            return waiting;
          },
        },
        request,
      ),
  };
  const report = await run({
    ...forwarder(),
    nodes: 1,
    scenarios: { outage },
    faults: ["outage"],
    outageMs: 3_600_000,
    signal: interrupted.signal,
  });
  expect(report.run.scenarios).toMatchObject([{ steps: ["All nodes crashed."] }]);
});
