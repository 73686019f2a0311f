import { isPublic } from "../../src/server/config/help.ts";
import { KEYS_WITHOUT_EFFECT } from "../../src/server/config/kafka-keys.ts";
import { CONFIG_KEYS } from "../../src/server/config/keys.ts";
import { UNSUPPORTED_KEYS } from "../../src/server/config/unsupported-keys.ts";
import type { ConfigSpec } from "../../src/server/config/spec.ts";
import { TOPIC_CONFIG_KEYS, TOPIC_CONFIGS } from "../../src/server/config/topic-config-keys.ts";
import { wrapped } from "./markdown.ts";

const INTEGER_MAX: Readonly<Record<string, bigint>> = {
  short: 2n ** 15n - 1n,
  int: 2n ** 31n - 1n,
  long: 2n ** 63n - 1n,
};

/** The descriptions of valid values that only repeat the type. */
const UNLIMITED = [
  "a string",
  "a class name",
  "true or false",
  "a comma-separated list without empty items",
];

const INTRODUCTION = `# Configuration

Holdfast uses Kafka's config keys and accepts a Kafka \`server.properties\` file. Keys that start with \`holdfast.\` are
specific to Holdfast. To search this reference from a terminal, run \`bin/broker --help-config TEXT\`.

<!-- Generated from src/server/config. To update it, run:
UPDATE=1 npx vitest run --project unit test/unit/server/config/page.test.ts -->

## Setting a config

\`\`\`sh
bin/broker config/server.properties --override num.partitions=3
\`\`\`

Each source overrides the ones before it:

1. The defaults, which are Kafka's unless the table shows both.
2. The properties file. Without one, a single-node cluster is node 1 on 127.0.0.1:9092, with its data in
   \`./data/single-node\`. A node with a controller quorum must set \`node.id\`, \`listeners\` and \`log.dirs\` itself.
3. Environment variables, named as in Kafka's Docker image: \`KAFKA_LOG_DIRS\` sets \`log.dirs\`. Write \`_\` for a dot, \`__\`
   for an underscore and \`___\` for a dash. As in that image, a value is read like one in a properties file: end each line
   but the last with a backslash, write \`\\n\` for a line break, and double a backslash to keep it.
4. \`--override KEY=VALUE\` on the command line.
5. Dynamic configs set with \`kafka-configs --alter\`, first the cluster-wide ones and then those of the broker. They are
   stored in the cluster metadata and survive restarts. At startup the broker logs any static configs that they override.

A key can be set dynamically only if the table gives its update mode: \`cluster-wide\` for all brokers or for one, and
\`per-broker\` for one broker only. The others are \`read-only\`. \`listeners\` and \`listener.security.protocol.map\` are
reported as \`per-broker\`, as in Kafka, but Holdfast rejects a dynamic change of either: edit the file and restart the broker.

Every broker config of Kafka 4.4 is [supported](#broker-configs), [ignored](#kafka-configs-without-effect) or
[rejected](#unsupported-kafka-configs). An unknown key is logged as a warning, with the closest known key. For a key that Kafka
has removed, such as \`zookeeper.session.timeout.ms\`, the warning says to remove it. An invalid
value stops the broker with exit code 78, and the error names each line that has one. See also the [differences from Kafka](differences.md).

## When a dynamic change takes effect

The broker responds to a config change once the change is committed and the broker has applied it. Any request that
this broker starts after that sees the new value.

For \`flush.messages\` and \`flush.ms\`, and their broker defaults \`log.flush.interval.*\`:

- Every acknowledgement sent after the response follows the new policy, even if the record was produced earlier.
- When the policy becomes stricter, an fsync of the records that were already acknowledged starts immediately, but the
  response does not wait for it. They meet the new policy by the time of the partition's next acknowledgement.
- When the policy becomes weaker, the old one applies until the change has been committed.

A new \`min.insync.replicas\` applies to later produce requests and to the high watermark. Replicas that were eligible
leaders (ELR) under the old value lose that status, unless the partition has no leader. Outside the \`kafka\` profile,
they also keep it if the ISR is below the new value.

## Whose file counts

If brokers and controllers have different files, each config comes from the same file as in Kafka 4.4, with one exception below.
Give all controllers the same values, because any of them can become the active one.

| Config | The file that counts |
| --- | --- |
| \`num.partitions\`, \`default.replication.factor\` | The controller's. For an auto-created topic, the broker's if it sets the key. |
| \`min.insync.replicas\` | The first active controller's, which becomes the cluster-wide default |
| \`unclean.leader.election.enable\` | The controller's, although DescribeConfigs reports the broker's |
| Other topic defaults, such as \`log.retention.ms\` | The broker's, although the response to CreateTopics reports the controller's |
| \`delete.topic.enable\`, \`broker.session.timeout.ms\`, \`auto.leader.rebalance.enable\` | The controller's |
| \`auto.create.topics.enable\`, \`offsets.topic.*\`, \`transaction.state.log.*\` | The broker's |

If the controller's file does not set \`min.insync.replicas\`, Kafka and the \`kafka\` profile use 1, whatever the brokers' files say.
By default, Holdfast takes the value of the first node that sets it. Once the cluster has a value, change it with \`kafka-configs\`:
a node whose file disagrees logs a warning, and uses the cluster's. A single node that no other can join follows its file.
`;

/** Renders docs/reference/configuration.md. */
export function configurationPage(): string {
  const brokerConfigs = Object.entries(CONFIG_KEYS).filter((entry) => !repeatsTopicRow(entry));
  return `${INTRODUCTION}
## Broker configs

A key takes any value of its type, unless the table limits it. A \`short\` has 16 bits, an \`int\` 32 and a \`long\` 64. A \`list\` is
separated by commas, and has no empty items. Most defaults for topics are under [Topic configs](#topic-configs).

| Key | Type | Default | Description |
| --- | --- | --- | --- |
${brokerConfigs
  .filter((entry) => !isGroupBound(entry))
  .map(row)
  .join("\n")}

### Bounds for groups

Each of these is the min or the max for the key without \`min.\` or \`max.\`, and for a group's override of it.

| Key | Type | Default |
| --- | --- | --- |
${brokerConfigs.filter(isGroupBound).map(cellsOf).join("\n")}

## Topic configs

A topic that does not set a key inherits the value of the corresponding broker config. Unless that has a row of its own, it is
\`cluster-wide\`, with the same type and default.

| Key | Type | Default | Broker config | Description |
| --- | --- | --- | --- | --- |
${TOPIC_CONFIG_KEYS.filter((key) => !hasNoEffect(key))
  .map(topicRow)
  .join("\n")}

These have no effect:

${keysByReason(TOPIC_CONFIG_KEYS.filter(hasNoEffect).map((key) => [key, TOPIC_CONFIGS[key]]))}

## Kafka configs without effect

These keys are validated, reported by DescribeConfigs and can be altered as in Kafka, but they change nothing. The broker
logs any that are set. \`bin/broker --help-config KEY\` prints a key's type, default and update mode.

${keysByReason(Object.entries(KEYS_WITHOUT_EFFECT).filter(isPublic))}

## Unsupported Kafka configs

These keys affect security or where data is stored, so the broker does not ignore them. It refuses to start if one has a
value other than its default, empty, \`false\` or \`0\`, with or without a \`listener.name.<name>.\` prefix. Keys that start
with \`ssl.\` are rejected only if they apply to a listener that uses TLS. Otherwise they are ignored with a
warning, like all SASL keys.

${keysByReason(Object.entries(UNSUPPORTED_KEYS).filter(isPublic))}
`;
}

/** Renders one list item for each description, such as "No effect: REASON.", with the keys that have it. */
function keysByReason(entries: readonly (readonly [string, { doc: string }])[]): string {
  const docs = new Set(entries.map(([, { doc }]) => doc));
  return Array.from(docs, (doc) => {
    const keys = entries.filter(([, spec]) => spec.doc === doc).map(([key]) => code(key));
    const reason = doc
      .slice(doc.indexOf(": ") + 2)
      .replace(/^[a-z](?=[a-z-]* )/, (letter) => letter.toUpperCase());
    return wrapped(`- **${reason}** ${keys.join(", ")}`);
  }).join("\n");
}

function isGroupBound([, { doc }]: [string, ConfigSpec<unknown>]): boolean {
  return /^The (minimum|maximum) for \S+ and for a group's override of it\.$/.test(doc);
}

function row(entry: [string, ConfigSpec<unknown>]): string {
  return `${cellsOf(entry)} ${entry[1].doc} |`;
}

/** Renders the cells of a broker config before its description. */
function cellsOf([key, spec]: [string, ConfigSpec<unknown>]): string {
  const { type, defaultText, kafkaDefaultText, updateMode } = spec;
  const ours = code(defaultText);
  const value =
    kafkaDefaultText === undefined ? ours : `${ours} (Kafka: ${code(kafkaDefaultText)})`;
  const mode = updateMode === "read-only" ? "" : ` (${updateMode})`;
  return `| \`${key}\`${mode} | ${typeText(type)} | ${value} |`;
}

function hasNoEffect(key: (typeof TOPIC_CONFIG_KEYS)[number]): boolean {
  return TOPIC_CONFIGS[key].doc.startsWith("No effect: ");
}

function topicRow(key: (typeof TOPIC_CONFIG_KEYS)[number]): string {
  const { type, defaultText, synonyms, doc } = TOPIC_CONFIGS[key];
  const keys = synonyms.map((synonym) => code(typeof synonym === "string" ? synonym : synonym[0]));
  return `| \`${key}\` | ${typeText(type)} | ${code(defaultText)} | ${keys.join(", ")} | ${doc} |`;
}

/** Whether the row of a topic config, which names this broker config, already says all about it. */
function repeatsTopicRow([key, spec]: [string, ConfigSpec<unknown>]): boolean {
  if (spec.updateMode !== "cluster-wide" || spec.kafkaDefaultText !== undefined) return false;
  return Object.values(TOPIC_CONFIGS).some(
    ({ synonyms, type, defaultText, doc }) =>
      synonyms[0] === key &&
      typeText(type) === typeText(spec.type) &&
      defaultText === spec.defaultText &&
      doc === spec.doc,
  );
}

/** Renders a type, with only those limits that the type does not have by itself. */
function typeText({ kind, allowed }: { kind: string; allowed: string }): string {
  if (UNLIMITED.includes(allowed)) return kind;
  const [, min, max] = /^an integer from (\S+) to (\d+)$/.exec(allowed) ?? [];
  const typeMax = INTEGER_MAX[kind];
  if (typeMax !== undefined && max === String(typeMax))
    return min === String(-typeMax - 1n) ? kind : `${kind} ≥ ${min}`;
  return `${kind}: ${allowed.replace(/^(an integer from|a number( from| of)|a comma-separated list of|one of) /, "")}`;
}

function code(text: string | null): string {
  return text === null || text === "" ? "" : `\`${text}\``;
}
