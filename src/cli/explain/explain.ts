import { formatFlushMs } from "../../base/flush-config.ts";
import { FAULTS } from "../../lab/matrix/cells.ts";
import type { FaultExplanation, TopicDurability } from "../../lab/matrix/explain.ts";
import { explainLiveTopic, type TopicExplanation } from "../../lab/matrix/topic-explanation.ts";
import { printResult, withProgress } from "../common/output.ts";
import { sections, table } from "../common/table.ts";
import { type ConnectionFlags, connectionSecurityOf } from "../doctor/connection-options.ts";
import type { Address } from "../../base/address.ts";
import { readTopic } from "./live-topic.ts";

/** The options of `holdfast explain`. */
export interface ExplainOptions extends ConnectionFlags {
  readonly bootstrapServer: readonly Address[];
  readonly acks: keyof typeof ACKS;
  readonly timeoutMs: number;
  readonly json?: boolean;
}

const ACKS = { all: "all", "1": 1, "0": 0 } as const;

const HEADINGS = {
  all: "With all replicas in sync",
  "only-leader": "After the followers have fallen out of sync",
} as const;

/** Runs `holdfast explain`. */
export async function explainTopic(topic: string, options: ExplainOptions): Promise<void> {
  const { bootstrapServer, timeoutMs, json } = options;
  const security = await connectionSecurityOf(options);
  const reading = readTopic(topic, bootstrapServer, { security, timeoutMs });
  const live = await withProgress("Reading the configuration", reading);
  const result = explainLiveTopic(topic, live, ACKS[options.acks]);
  printResult({ json: result, text: explanationText(result) }, json === true);
}

function explanationText(result: TopicExplanation): string {
  const { topic, broker, failureHandling, config, faults, changes, notes } = result;
  const holdfast =
    failureHandling === "kafka" ? "Holdfast with Kafka's failure handling" : "Holdfast";
  const cluster = broker === "kafka" ? "Apache Kafka" : holdfast;
  const summary =
    changes.length === 0
      ? "An acknowledged record survives every fault below."
      : `An acknowledged record can be lost. To survive every fault below, use ${changes.join(", ")}.`;
  return sections(
    `Topic ${topic} on ${cluster}\n${summary}`,
    table(["CONFIG", "VALUE"], configRows(config)),
    faultsText(faults, "all"),
    faultsText(faults, "only-leader"),
    notes.map((note) => `Note: ${note}`).join("\n"),
  );
}

function configRows(config: TopicDurability): (string | number)[][] {
  return [
    ["acks", `${config.acks} (the producer's; change it with --acks)`],
    ["replication factor", config.replicationFactor],
    ["min.insync.replicas", config.minInsyncReplicas],
    ["flush.messages", config.flushMessages ?? "not set"],
    ["flush.ms", formatFlushMs(config) ?? "not set"],
    ["unclean.leader.election.enable", String(config.isUncleanElectionEnabled)],
    ["eligible.leader.replicas.version", Number(config.isElrEnabled)],
  ];
}

function faultsText(all: readonly FaultExplanation[], inSync: FaultExplanation["inSync"]): string {
  const rows = all
    .filter((each) => each.inSync === inSync)
    .flatMap(({ fault, expected, changes }) => [
      ...expected.split("; ").map((text, index) => [index === 0 ? `  ${FAULTS[fault]}` : "", text]),
      ...(changes.length === 0 ? [] : [["", `  fix: ${changes.join(", ")}`]]),
    ]);
  return table([HEADINGS[inSync], ""], rows);
}
