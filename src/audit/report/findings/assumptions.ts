// Formats the assumptions of a pass.
import type { CodedAssumption } from "../../checks/results/types.ts";
import { agree, formatList, list } from "../text/grammar.ts";
import type { Assumption } from "../model/types.ts";

/** What a user can try to test an assumption. */
interface Remedy {
  readonly text: string;
  /** Replaces `text` for an assumption about fsync, which only a power loss tests. */
  readonly forFsync?: string;
}

/**
 * How each entry point selects the profile that assumes nothing. In that profile, a run plays `power-loss-all` only if it is
 * named. That advice has the command, because an exploration prints it too, and `explore` has no set `default`.
 */
export const KAFKA_PROFILE = {
  flag: { text: "--profile kafka" },
  command: { text: "cluster up --profile kafka" },
  option: { text: 'profile: "kafka"' },
  runFlag: {
    text: "--profile kafka",
    forFsync: "holdfast run --profile kafka --faults default,power-loss-all",
  },
  runOption: {
    text: 'profile: "kafka"',
    forFsync: 'profile: "kafka", faults: ["default", "power-loss-all"]',
  },
} as const satisfies Record<string, Remedy>;

const CONFIGS = {
  "min-isr": { ours: "min.insync.replicas=2", kafkas: "1" },
  fsync: { ours: "fsync of every write", kafkas: "none" },
} as const;
const BEHAVIORS = {
  "flush-interval":
    "fsync at the flush interval, instead of every write. Kafka checks that interval only once per log.flush.scheduler.interval.ms, by default never, and not in a broker's first 30 seconds",
  failover: "Holdfast's safer failover. With acks=0 or 1, Kafka can lose records that survive here",
  "concurrent-transactions":
    "a transaction waits for the previous one. Kafka returns CONCURRENT_TRANSACTIONS, which not every client retries",
} as const;
const MAX_LISTED_TOPICS = 3;

/**
 * Returns one line for all configs, and one for each other assumption. `remedy` is one of `KAFKA_PROFILE`. An
 * assumption without topics is about the whole cluster.
 */
export function describeAssumptions(all: readonly CodedAssumption[], remedy: Remedy): string[] {
  const advise = (text: string, isAboutFsync: boolean): string =>
    `${text}: try ${isAboutFsync ? (remedy.forFsync ?? remedy.text) : remedy.text}.`;
  const hasFsync = all.some(({ code }) => code === "fsync");
  const behaviors = all.flatMap(({ code, topics }) =>
    isConfig(code) ? [] : advise(statementOf({ code, topics }), code === "flush-interval"),
  );
  return [...describeConfigs(all).map((text) => advise(text, hasFsync)), ...behaviors];
}

/** Adds the texts to an assumption. */
export function describeAssumption(assumption: CodedAssumption, remedy: Remedy): Assumption {
  const message = describeAssumptions([assumption], remedy).join(" ");
  return { ...assumption, statement: statementOf(assumption), message };
}

function statementOf({ code, topics }: CodedAssumption): string {
  if (isConfig(code)) return describeConfigs([{ code, topics }]).join(" ");
  return `Assumed${forTopics(topics)}: ${BEHAVIORS[code]}`;
}

function describeConfigs(all: readonly CodedAssumption[]): string[] {
  const configs = all.flatMap(({ code, topics }) =>
    isConfig(code) ? { where: forTopics(topics), ...CONFIGS[code] } : [],
  );
  const [first] = configs;
  if (first === undefined) return [];
  const assumed = configs.every(({ where }) => where === first.where)
    ? `${first.where}: ${configs.map(({ ours }) => ours).join(", ")}`
    : configs.map(({ where, ours }) => `${where}: ${ours}`).join(";");
  const defaults = list(configs.map(({ kafkas }) => kafkas));
  return [
    `Assumed${assumed}. Kafka's ${agree(configs.length, "default is", "defaults are")} ${defaults}`,
  ];
}

function isConfig(code: CodedAssumption["code"]): code is keyof typeof CONFIGS {
  return code in CONFIGS;
}

function forTopics(topics: readonly string[]): string {
  return topics.length === 0 ? "" : ` for ${formatList(topics, MAX_LISTED_TOPICS)}`;
}
