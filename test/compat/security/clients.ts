import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import kafkajs, { type Consumer, type Producer } from "kafkajs";
import type { Cluster } from "../../../src/index.ts";
import { spawnKafkaTool } from "../../support/java.ts";
import { disconnectConsumer } from "../../support/kafkajs-log.ts";
import { spawnClient } from "../../support/programs.ts";
import { PEERS_FOLDER, spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";

const FOLDER = "test/compat/security";

export type ConfigSource = Pick<Cluster, "clientConfig">;

/** A stock client library. Each method rejects with the library's error. */
export interface SecuredClient {
  /** Also the name of the client's topic and consumer group. */
  readonly name: "kafkajs" | "librdkafka" | "java" | "franz-go";
  /** Requests metadata with a new client, without retries. */
  probe(source: ConfigSource): Promise<unknown>;
  /** Creates a producer, and a consumer that joins the group. */
  open(source: ConfigSource): Promise<unknown>;
  /** Produces a value, and resolves with all values consumed since `open` once they include it. */
  echo(value: string): Promise<string[]>;
  /** Closes the producer and the consumer. */
  close(): Promise<unknown>;
  exit?(): Promise<void>;
}

/** Starts all four clients. franz-go has no config format, so its driver reads librdkafka's. */
export function startClients(): SecuredClient[] {
  return [
    new KafkajsClient(),
    new Driver("librdkafka", spawnPython(`${FOLDER}/librdkafka.py`)),
    new Driver("java", spawnKafkaTool(`${FOLDER}/Driver.java`, [])),
    new Driver(
      "franz-go",
      spawnClient(join(PEERS_FOLDER, "compat-franz-go"), ["127.0.0.1", "security"]),
    ),
  ];
}

/** A program that reads lines of "COMMAND ARGUMENT", and prints "ok RESULT" or "error MESSAGE" for each. */
class Driver implements SecuredClient {
  readonly name: SecuredClient["name"];
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #replies: AsyncIterator<string, undefined>;
  #stderr = "";

  constructor(name: SecuredClient["name"], child: ChildProcessWithoutNullStreams) {
    this.name = name;
    this.#child = child;
    this.#closed = once(child, "close");
    child.stderr.on("data", (text: string) => (this.#stderr += text));
    this.#replies = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  probe(source: ConfigSource): Promise<string> {
    return this.#call("probe", this.#configOf(source));
  }

  open(source: ConfigSource): Promise<string> {
    return this.#call("open", this.#configOf(source));
  }

  async echo(value: string): Promise<string[]> {
    return (await this.#call("echo", value)).split(",");
  }

  close(): Promise<string> {
    return this.#call("close", "all");
  }

  async exit(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }

  #configOf(source: ConfigSource): string {
    return JSON.stringify(source.clientConfig(this.name === "java" ? "java" : "librdkafka"));
  }

  async #call(command: string, argument: string): Promise<string> {
    this.#child.stdin.write(`${command} ${argument}\n`);
    const { value: reply } = await this.#replies.next();
    if (reply?.startsWith("ok ") === true) return reply.slice("ok ".length);
    throw new Error(`${this.name}: ${reply ?? `exited during ${command}:\n${this.#stderr}`}`);
  }
}

class KafkajsClient implements SecuredClient {
  readonly name = "kafkajs";
  #open: { producer: Producer; consumer: Consumer; values: string[] } | undefined;

  async probe(source: ConfigSource): Promise<void> {
    const admin = kafkaOf(source, 0).admin();
    await admin
      .connect()
      .then(() => admin.listTopics())
      .finally(() => admin.disconnect());
  }

  async open(source: ConfigSource): Promise<void> {
    const kafka = kafkaOf(source, 500);
    const { producer, consumer, values } = (this.#open = {
      producer: kafka.producer(),
      consumer: kafka.consumer({
        groupId: this.name,
        sessionTimeout: 10_000,
        maxWaitTimeInMs: 200,
      }),
      values: new Array<string>(),
    });
    await Promise.all([producer.connect(), consumer.connect()]);
    await consumer.subscribe({ topic: this.name, fromBeginning: true });
    await consumer.run({
      eachMessage: ({ message }) => Promise.resolve(void values.push(String(message.value))),
    });
  }

  async echo(value: string): Promise<string[]> {
    const { producer, values } = this.#open!;
    await producer.send({ topic: this.name, messages: [{ value }] });
    await until(() => values.includes(value), `kafkajs has consumed ${value}`);
    return values;
  }

  async close(): Promise<void> {
    if (this.#open === undefined) return;
    await Promise.all([this.#open.producer.disconnect(), disconnectConsumer(this.#open.consumer)]);
  }
}

function kafkaOf(source: ConfigSource, retries: number) {
  return new kafkajs.Kafka({
    ...source.clientConfig("kafkajs"),
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 30_000,
    // The default of 10 s exceeds the test's sessions, so kafkajs would re-authenticate for every request.
    reauthenticationThreshold: 1_500,
    retry: { initialRetryTime: 50, maxRetryTime: 200, retries },
  });
}
