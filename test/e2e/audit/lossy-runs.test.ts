import { describe, expect, test } from "vitest";
import type { Cluster, Config } from "../../../src/index.ts";
import { partOf } from "../../support/parts.ts";
import { IS_FULL } from "../../support/volume.ts";
import {
  CLIENT_ID,
  javaProducer,
  kafkajsProducer,
  librdkafkaProducer,
  type ProducerOptions,
  TOPIC,
  waitForProgress,
} from "./clients.ts";
import {
  duplicateValues,
  expectSameDuplicates,
  expectSameLosses,
  failRequests,
  loseUnreplicatedTail,
  lostRecords,
  readLog,
  recover,
  startLossyCluster,
  WAIT,
} from "./support.ts";

interface LossyRun {
  readonly name: string;
  readonly acks: ProducerOptions["acks"];
  readonly topicConfig?: Config;
  /** The result that the producer's own record must show for the run to count. */
  readonly causes: readonly ("lost" | "duplicated")[];
  /** Injects the faults. `traffic` waits for more acknowledgements in each partition. */
  readonly inject: (cluster: Cluster, traffic: () => Promise<void>) => Promise<void>;
}

const ERROR_AFTER_APPEND = { action: "error-after-effect", error: "REQUEST_TIMED_OUT" } as const;

const RUNS: readonly LossyRun[] = [
  {
    name: "acks=1 and a leader crash",
    acks: 1,
    causes: ["lost"],
    inject: loseUnreplicatedTail,
  },
  {
    name: "no fsync and a power loss of all nodes",
    acks: -1,
    topicConfig: { "flush.messages": "9223372036854775807" },
    causes: ["lost"],
    async inject(cluster) {
      await cluster.powerOff();
      await cluster.start(WAIT);
    },
  },
  {
    name: "an unclean election",
    acks: -1,
    topicConfig: { "unclean.leader.election.enable": true },
    causes: ["lost"],
    async inject(cluster, traffic) {
      await cluster.node(2).stop();
      // A slow client may first report acknowledgements from before the shutdown.
      await traffic();
      await traffic();
      await cluster.node(3).kill();
      await cluster.node(2).start(WAIT);
    },
  },
  {
    name: "lost acknowledgements",
    acks: -1,
    causes: ["duplicated"],
    inject: (cluster) => failRequests(cluster, "Produce", { action: "drop-response" }),
  },
  {
    name: "errors after the append, before and within an unreplicated tail",
    acks: 1,
    causes: ["lost", "duplicated"],
    async inject(cluster, traffic) {
      await failRequests(cluster, "Produce", ERROR_AFTER_APPEND);
      await traffic();
      await loseUnreplicatedTail(cluster, async () => {
        await traffic();
        await failRequests(cluster, "Produce", ERROR_AFTER_APPEND);
        await traffic();
      });
    },
  },
];

// Each client has a third of the runs, or with HOLDFAST_FULL=1 all of them.
describe.each([
  ["kafkajs", kafkajsProducer, "1/3"],
  ["librdkafka", librdkafkaProducer, "2/3"],
  ["Java", javaProducer, "3/3"],
])("the audit agrees with the record of a %s producer", (library, startProducer, part) => {
  for (const { name, acks, topicConfig, causes, inject } of IS_FULL ? RUNS : partOf(RUNS, part)) {
    test.concurrent(`after ${name}`, async () => {
      await using cluster = await startLossyCluster(topicConfig);
      await using producer = startProducer(cluster, { acks, idempotent: false });
      const traffic = () => waitForProgress([producer], 40);
      await traffic();
      await inject(cluster, traffic);
      await traffic();
      await recover(cluster);
      await producer.finish();

      const log = await readLog(cluster);
      const lost = lostRecords(producer.records(), log);
      const counts = { lost: lost.length, duplicated: duplicateValues(log).length };
      for (const kind of causes) expect(counts[kind], `${kind} records`).toBeGreaterThan(0);

      const { ok, doubts, findings } = await cluster.audit(WAIT);
      expect({ ok, doubts }).toEqual({ ok: lost.length === 0, doubts: [] });
      const inFlight = expectSameLosses(findings, lost);
      expectSameDuplicates(findings, log);
      for (const finding of findings) {
        // With several requests in flight, a retry can also reorder records.
        expect(["lost", "duplicated", "reordered"]).toContain(finding.kind);
        expect(finding).toMatchObject({ topic: TOPIC, clientId: CLIENT_ID });
        expect(finding.fault, finding.message).not.toBeNull();
      }
      console.log(
        `${library}, ${name}: ${producer.records().length} acknowledged, ${counts.lost} lost ` +
          `(and ${inFlight} whose acknowledgement was in flight), ${counts.duplicated} duplicated`,
      );
    });
  }
});
