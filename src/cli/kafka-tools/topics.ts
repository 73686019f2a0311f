import { checked } from "../../client/checked.ts";
import { messageOf } from "../../client/errors.ts";
import type { SendRequest } from "../../client/send-request.ts";
import { Deadline } from "../../client/wait.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { hasCollisionCharacters } from "../../protocol/topic-names.ts";
import { describeTopics } from "./describe-topics.ts";
import { clientFor, type Output, parseFlags } from "./tool.ts";

/** The defaults of `request.timeout.ms` and `default.api.timeout.ms` in Kafka's admin client. */
const REQUEST_TIMEOUT_MS = 30_000;
const API_TIMEOUT_MS = 60_000;
const BROKER_DEFAULT = -1;
const COLLISION_WARNING =
  "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. " +
  "To avoid issues it is best to use either, but not both.";

const FLAGS = {
  "bootstrap-server": { type: "string" },
  list: { type: "boolean" },
  describe: { type: "boolean" },
  create: { type: "boolean" },
  delete: { type: "boolean" },
  topic: { type: "string" },
  "if-not-exists": { type: "boolean" },
  partitions: { type: "string" },
  "replication-factor": { type: "string" },
  config: { type: "string", multiple: true },
} as const;
const ACTIONS = ["list", "describe", "create", "delete"] as const;
const CREATE_FLAGS = ["if-not-exists", "partitions", "replication-factor", "config"] as const;

type Flags = ReturnType<typeof parseFlags<typeof FLAGS>>;
type Action = (typeof ACTIONS)[number];

/**
 * `kafka-topics`: lists, describes, creates or deletes topics, with the output of Kafka's TopicCommand. Like that
 * tool, it waits a minute for a broker: init containers run it while the cluster is still starting.
 */
export async function topics(args: string[], output: Output): Promise<number> {
  const flags = parseFlags(args, FLAGS);
  const action = actionOf(flags);
  const client = clientFor(flags["bootstrap-server"], REQUEST_TIMEOUT_MS);
  if (action === "create" && hasCollisionCharacters(flags.topic ?? ""))
    output.log(COLLISION_WARNING);
  try {
    const deadline = new Deadline(new AbortController().signal, API_TIMEOUT_MS);
    const lines = await client.withOneBroker(deadline, ({ send }) => perform(action, flags, send));
    for (const line of lines) output.log(line);
    return 0;
  } catch (error) {
    // Scripts search for the broker's own message. Kafka's tool prints it on stdout, and logs it on stderr.
    const isRejection = error instanceof Error && error.cause instanceof KafkaError;
    const message = messageOf(isRejection ? error.cause : error);
    output.log(`Error while executing topic command : ${message}`);
    output.error(`ERROR ${message}`);
    return 1;
  } finally {
    client.close();
  }
}

/** Returns the action that the flags select. Throws if they do not fit it. */
function actionOf(flags: Flags): Action {
  const [action, ...others] = ACTIONS.filter((name) => name in flags);
  if (action === undefined || others.length > 0) {
    throw new Error(
      "Command must include exactly one action: --list, --describe, --create or --delete",
    );
  }
  if ((action === "create" || action === "delete") && flags.topic === undefined) {
    throw new Error('Missing required argument "[topic]"');
  }
  const createFlag = CREATE_FLAGS.find((name) => name in flags);
  if (action !== "create" && createFlag !== undefined) {
    throw new Error(`Option "[${createFlag}]" can't be used with option "[${action}]"`);
  }
  return action;
}

/** Performs the action on one broker, and resolves with the lines to print. */
async function perform(action: Action, flags: Flags, send: SendRequest): Promise<string[]> {
  if (action === "create") return createTopic(send, flags);
  const names = await matchingTopics(send, flags.topic);
  if (action === "list") return [names.join("\n")];
  if (names.length === 0) {
    if (flags.topic) throw new Error(`Topic '${flags.topic}' does not exist as expected`);
    return [];
  }
  if (action === "describe") return describeTopics(send, names);
  const request = { topicNames: names, topics: [], timeoutMs: REQUEST_TIMEOUT_MS };
  for (const result of (await send(APIS.deleteTopics, 5, request)).responses) checked(result);
  return [];
}

/** Resolves with the sorted names that match `--topic`: a regular expression, in which a comma also means "or". */
async function matchingTopics(send: SendRequest, topic = ".*"): Promise<string[]> {
  const source = topic.replaceAll(",", "|").replaceAll(/ |^["']+|["']+$/g, "");
  const pattern = new RegExp(`^(?:${source})$`);
  const metadata = await send(APIS.metadata, 10, {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  return metadata.topics
    .flatMap(({ name }) => name ?? [])
    .filter((name) => pattern.test(name))
    .sort();
}

async function createTopic(send: SendRequest, flags: Flags): Promise<string[]> {
  const topic = {
    name: flags.topic ?? "",
    numPartitions: parseCount(
      flags.partitions,
      2 ** 31 - 1,
      "The partitions must be greater than 0",
    ),
    replicationFactor: parseCount(
      flags["replication-factor"],
      32_767,
      "The replication factor must be between 1 and 32767 inclusive",
    ),
    configs: Array.from(new Map(flags.config?.map(parseConfig)), ([name, value]) => ({
      name,
      value,
    })),
    assignments: [],
  };
  const request = { topics: [topic], timeoutMs: REQUEST_TIMEOUT_MS };
  const [result] = (await send(APIS.createTopics, 7, request)).topics;
  if (flags["if-not-exists"] && result?.errorCode === errorCode("TOPIC_ALREADY_EXISTS")) return [];
  return [`Created topic ${checked(result).name}.`];
}

function parseCount(text: string | undefined, max: number, rangeMessage: string): number {
  if (text === undefined) return BROKER_DEFAULT;
  if (!/^-?\d+$/.test(text)) throw new Error(`Cannot parse argument '${text}' as an integer`);
  const count = Number(text);
  if (count < 1 || count > max) throw new Error(rangeMessage);
  return count;
}

function parseConfig(text: string): [name: string, value: string] {
  const [name, value, ...rest] = text.split("=").map((part) => part.trim());
  if (name && value && rest.length === 0) return [name, value];
  throw new Error(
    'requirement failed: Invalid topic config: all configs to be added must be in the format "key=val".',
  );
}
