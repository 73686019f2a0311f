import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { registerProcess } from "./child-processes.ts";
import { kafkaTool, runKafkaTool, spawnKafkaTool } from "./java.ts";
import type { ProgramResult } from "./programs.ts";

/**
 * The main class behind each of Kafka's shell scripts. The installed jars do not include the
 * scripts.
 */
const CLASSES = {
  "kafka-acls": "org.apache.kafka.tools.AclCommand",
  "kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
  "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
  "kafka-configs": "org.apache.kafka.tools.ConfigCommand",
  "kafka-console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
  "kafka-console-producer": "org.apache.kafka.tools.ConsoleProducer",
  "kafka-console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
  "kafka-consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
  "kafka-consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
  "kafka-delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
  "kafka-features": "org.apache.kafka.tools.FeatureCommand",
  "kafka-get-offsets": "org.apache.kafka.tools.GetOffsetShell",
  "kafka-groups": "org.apache.kafka.tools.GroupsCommand",
  "kafka-leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
  "kafka-log-dirs": "org.apache.kafka.tools.LogDirsCommand",
  "kafka-metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
  "kafka-producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
  "kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
  "kafka-replica-verification": "org.apache.kafka.tools.ReplicaVerificationTool",
  "kafka-share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
  "kafka-topics": "org.apache.kafka.tools.TopicCommand",
  "kafka-transactions": "org.apache.kafka.tools.TransactionsCommand",
  "kafka-verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
  "kafka-verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
} as const;

export type ToolName = keyof typeof CLASSES;

/**
 * Tools that need `--bootstrap-server` before their subcommand. kafka-cluster needs it after; the
 * others have no subcommand.
 */
const COMMAND_LAST: ReadonlySet<ToolName> = new Set([
  "kafka-features",
  "kafka-metadata-quorum",
  "kafka-transactions",
]);

/**
 * Extra timeout arguments by tool. The console producer's request timeout defaults to 1.5 s, while
 * the other tools wait 30 s.
 */
const TIMEOUT_ARGS: Partial<Record<ToolName, readonly string[]>> = {
  "kafka-console-producer": ["--request-timeout-ms", "30000"],
};

/** Runs Kafka's command line tools against one broker. */
export class KafkaTools {
  readonly #broker: { readonly bootstrap: string };

  constructor(broker: { readonly bootstrap: string }) {
    this.#broker = broker;
  }

  /** Runs a tool and resolves with its stdout. Rejects if the exit code is not 0. */
  async run(tool: ToolName, args: readonly string[], input?: string): Promise<string> {
    return kafkaTool(CLASSES[tool], this.#withBootstrapArgs(tool, args), input);
  }

  /**
   * Runs a tool that may fail and resolves with its exit code and output. Several tools exit with 0
   * even on failure.
   */
  async result(tool: ToolName, args: readonly string[], input?: string): Promise<ProgramResult> {
    return runKafkaTool(CLASSES[tool], this.#withBootstrapArgs(tool, args), input);
  }

  /** Starts a long-running tool. It is killed, at the latest, when `folder` is cleaned up. */
  start(tool: ToolName, args: readonly string[], folder: string): VerifiableTool {
    const child = spawnKafkaTool(CLASSES[tool], this.#withBootstrapArgs(tool, args));
    registerProcess(child, folder);
    return new VerifiableTool(child);
  }

  #withBootstrapArgs(tool: ToolName, args: readonly string[]): string[] {
    const option = tool === "kafka-replica-verification" ? "--broker-list" : "--bootstrap-server";
    const server = [option, this.#broker.bootstrap, ...(TIMEOUT_ARGS[tool] ?? [])];
    return COMMAND_LAST.has(tool) ? [...server, ...args] : [...args, ...server];
  }
}

/**
 * One JSON line of output from kafka-verifiable-producer or kafka-verifiable-consumer. `name`
 * determines which fields are present.
 */
export interface ToolEvent {
  readonly name: string;
  /** When the event occurred, in ms since the epoch. */
  readonly timestamp: number;
  readonly key?: string | null;
  readonly value?: string;
  readonly partition?: number;
  readonly offset?: number;
  readonly acked?: number;
  readonly success?: boolean;
  /** The exception's class name, prefixed with "class ". */
  readonly exception?: string;
  readonly message?: string;
  readonly offsets?: readonly { readonly partition: number; readonly offset: number }[];
  readonly partitions?: readonly { readonly topic: string; readonly partition: number }[];
}

/**
 * A running kafka-verifiable-producer or kafka-verifiable-consumer and the events that it has
 * printed.
 */
export class VerifiableTool {
  readonly events: ToolEvent[] = [];
  /** Output lines that are not JSON events. */
  readonly lines: string[] = [];
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<number | string>;
  #stderr = "";

  constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    this.#closed = once(child, "close").then(
      ([code, signal]) => (signal as string | null) ?? (code as number),
    );
    child.stderr.on("data", (text: string) => (this.#stderr += text));
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (line.startsWith("{")) this.events.push(JSON.parse(line) as ToolEvent);
      else this.lines.push(line);
      child.emit("line");
    });
  }

  named(name: string): ToolEvent[] {
    return this.events.filter((event) => event.name === name);
  }

  /** Resolves when the output so far satisfies the predicate. Rejects if the tool exits first. */
  async until(isEnough: (tool: this) => boolean): Promise<void> {
    const ended = this.#closed.then((code) => {
      if (!isEnough(this)) throw new Error(`The tool exited with ${code}:\n${this.#stderr}`);
    });
    ended.catch(() => undefined);
    while (!isEnough(this)) await Promise.race([ended, once(this.#child, "line")]);
  }

  /** Resolves when the tool exits with code 0, and rejects on any other exit. */
  async ended(): Promise<void> {
    const code = await this.#closed;
    if (code !== 0) throw new Error(`The tool exited with ${code}:\n${this.#stderr}`);
  }

  /** Sends SIGTERM and resolves when the tool has closed its client and exited. */
  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    await this.#closed;
  }

  /** Sends SIGKILL and resolves when the tool has exited. */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}

/**
 * Parses the output of `kafka-topics --describe`: one object per line, from tab-separated "Key:
 * value" fields. A topic's line precedes those of its partitions.
 */
export function parseTopicDescription(output: string): Record<string, string>[] {
  return output
    .trimEnd()
    .split("\n")
    .map((line) => {
      const fields = line.trim().split("\t");
      return Object.fromEntries(
        fields.map((field) => {
          const [name, ...value] = field.split(":");
          return [name!, value.join(":").trim()];
        }),
      );
    });
}

/**
 * Parses the tables in a tool's output into rows. A table starts at a header line whose first word
 * is `firstColumn` and ends at an empty line. The last column takes the rest of the line.
 */
export function tableRows(output: string, firstColumn: string): Record<string, string>[] {
  const rows: Record<string, string>[] = [];
  let columns: string[] | null = null;
  for (const line of output.split("\n")) {
    const cells = line.trim().split(/\s+/);
    if (cells[0] === firstColumn) columns = cells;
    else if (cells[0] === "") columns = null;
    else if (columns !== null) {
      const last = columns.length - 1;
      const row = [...cells.slice(0, last), cells.slice(last).join(" ")];
      rows.push(Object.fromEntries(columns.map((column, n) => [column, row[n] ?? ""])));
    }
  }
  return rows;
}
