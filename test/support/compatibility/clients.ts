import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** The columns of the compatibility page, each with what a test must show to claim it. */
export const FEATURES = {
  records: ["Records", "Produces records and consumes them unchanged"],
  compression: ["Codecs", "Does so with gzip, snappy, lz4 and zstd"],
  idempotence: ["Idempotence", "Produces with idempotence enabled"],
  groups: ["Groups", "Consumes in a classic consumer group and commits offsets"],
  cooperative: ["Cooperative", "Keeps consuming through a cooperative rebalance (KIP-429)"],
  static: ["Static", "Rejoins as a static member without a rebalance (KIP-345)"],
  consumerProtocol: [
    "KIP-848",
    "Consumes with the consumer protocol, and migrates from a classic group and back",
  ],
  shareGroups: ["Share", "Accepts, releases and rejects records in a share group (KIP-932)"],
  transactions: [
    "Transactions",
    "Commits and aborts, and `read_committed` sees only what was committed",
  ],
  admin: ["Admin", "Creates, describes and deletes topics"],
  failover: ["Failover", "Loses and duplicates no record when one of three nodes is killed"],
  tls: ["TLS", "Produces and consumes over TLS and mutual TLS, through a leader kill"],
  sasl: ["SASL", "Does so with PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER"],
} as const;

export type Feature = keyof typeof FEATURES;

export interface Client {
  readonly name: string;
  /** The file that pins the version, and a pattern that captures it. Otherwise a command that prints it. */
  readonly version:
    | { readonly file: string; readonly pattern: RegExp }
    | { readonly command: readonly [string, ...string[]]; readonly pattern: RegExp };
  /** Only for libraries: tells their requests from those of a test's other clients. */
  readonly clientId?: RegExp;
}

const KAFKA = { file: "test/support/kafka/env.sh", pattern: /KV:-([\d.]+)/ };
const NODE_CLIENTS = "test/e2e/ecosystem/node-clients/install.sh";

/** The clients of the compatibility page, in its order. */
export const CLIENTS = {
  java: {
    name: "Java",
    version: KAFKA,
    clientId: /^(producer|consumer|adminclient|console|perf)-/,
  },
  librdkafka: {
    name: "confluent-kafka (Python)",
    version: { file: "test/support/kafka/setup.sh", pattern: /confluent-kafka==([\d.]+)/ },
    clientId: /^rd(kafka)?$/,
  },
  aiokafka: {
    name: "aiokafka",
    version: { file: "test/compat/install.sh", pattern: /AIOKAFKA=([\d.]+)/ },
    clientId: /^aio/,
  },
  kafkajs: {
    name: "kafkajs",
    version: { file: "package.json", pattern: /"kafkajs": "([\d.]+)"/ },
    clientId: /^(kafkajs|test)$/,
  },
  "confluent-javascript": {
    name: "@confluentinc/kafka-javascript",
    version: { file: NODE_CLIENTS, pattern: /kafka-javascript@([\d.]+)/ },
    clientId: /^confluent-javascript$/,
  },
  platformatic: {
    name: "@platformatic/kafka",
    version: { file: NODE_CLIENTS, pattern: /@platformatic\/kafka@([\d.]+)/ },
    clientId: /^platformatic$/,
  },
  "franz-go": {
    name: "franz-go",
    version: { file: "test/compat/franz-go/go.mod", pattern: /franz-go v([\d.]+)/ },
    clientId: /^franz$/,
  },
  sarama: {
    name: "sarama",
    version: { file: "test/compat/sarama/go.mod", pattern: /sarama v([\d.]+)/ },
    clientId: /^sarama$/,
  },
  "kafka-go": {
    name: "kafka-go",
    version: { file: "test/compat/kafka-go/go.mod", pattern: /kafka-go v([\d.]+)/ },
    // Its Writer sends an empty client id.
    clientId: /^$|kafka-go/,
  },
  kcat: {
    name: "kcat",
    version: { command: ["kcat", "-V"], pattern: /^Version ([\d.]+)/m },
    clientId: /^rdkafka$/,
  },
  "mirror-maker": { name: "MirrorMaker 2", version: KAFKA },
  connect: { name: "Kafka Connect", version: KAFKA },
  streams: { name: "Kafka Streams", version: KAFKA },
  nestjs: {
    name: "NestJS",
    version: { file: NODE_CLIENTS, pattern: /@nestjs\/microservices@([\d.]+)/ },
  },
  tools: { name: "Kafka's command-line tools", version: KAFKA },
} as const satisfies Record<string, Client>;

export type ClientKey = keyof typeof CLIENTS;

/** Returns the version of a client that the tests would use now. */
export function versionOf({ name, version }: Client): string {
  const text =
    "file" in version
      ? readFileSync(version.file, "utf8")
      : execFileSync(version.command[0], version.command.slice(1), { encoding: "utf8" });
  const found = version.pattern.exec(text)?.[1];
  if (found === undefined) throw new Error(`Failed to find the version of ${name}`);
  return found;
}
