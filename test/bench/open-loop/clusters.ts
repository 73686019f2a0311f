import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { registerProcess } from "../../support/child-processes.ts";
import { freePorts } from "../../support/ports.ts";
import { outputOf, spawnClient } from "../../support/programs.ts";
import { CLIENT } from "./tools.ts";

export const THIS_CHECKOUT = join(import.meta.dirname, "../../..");
/** Kafka's default of flush.messages. */
export const NEVER_FLUSH = "9223372036854775807";
const KAFKA_SCRIPTS = join(import.meta.dirname, "../kafka");
const KEPT_OUTPUT_CHARACTERS = 4000;

/** The running processes of a system under test. */
export interface Cluster {
  readonly brokers: readonly string[];
  readonly pids: readonly number[];
  readonly logDirectories: readonly string[];
  /** Whether the system stores nothing, so that latency is measured to the acknowledgement. */
  readonly ackOnly: boolean;
  stop(signal: NodeJS.Signals): Promise<void>;
}

interface HoldfastOptions {
  /** Flags for Node.js. */
  readonly nodeFlags?: readonly string[];
  readonly configs?: Readonly<Record<string, string | number>>;
}

/** Starts three nodes of a built checkout. As in Kafka, only a topic's config turns fsync on. */
export async function startHoldfast(
  folder: string,
  checkout: string,
  { nodeFlags = [], configs: extraConfigs = {} }: HoldfastOptions = {},
): Promise<Cluster> {
  const nodes = await planNodes(folder);
  const children = nodes.map(({ id, directory, configs }) => {
    const overrides = [
      ...configs,
      `log.dirs=${directory}/logs`,
      "holdfast.admin.address=127.0.0.1:0",
      `log.flush.interval.messages=${NEVER_FLUSH}`,
      ...Object.entries(extraConfigs).map((entry) => entry.join("=")),
    ];
    return spawnClient(process.env["NODE"] ?? process.execPath, [
      ...nodeFlags,
      join(checkout, "bin/broker"),
      join(checkout, `config/node-${id}.properties`),
      ...overrides.flatMap((config) => ["--override", config]),
    ]);
  });
  return whenReady(folder, nodes, children);
}

/** Starts three nodes of Apache Kafka with the JVM flags and the 1 GiB heap of its start script. */
export async function startKafka(folder: string): Promise<Cluster> {
  const script = join(KAFKA_SCRIPTS, "node.sh");
  const nodes = await planNodes(folder);
  const starts = nodes.map(async ({ id, directory, configs }) => {
    await outputOf("env", [`EXTRA=${configs.join(" ")}`, script, "format", id, "3", directory]);
    return spawnClient(script, ["exec", id, "3", directory]);
  });
  return whenReady(folder, nodes, await Promise.all(starts));
}

/** Starts the server that only acknowledges (client/floor.go). */
export async function startFloor(folder: string, partitions: number): Promise<Cluster> {
  const nodes = await planNodes(folder);
  const brokers = nodes.map(({ address }) => address);
  const child = spawnClient(CLIENT, ["floor", JSON.stringify({ brokers, partitions })]);
  return { ...(await whenReady(folder, nodes, [child])), ackOnly: true };
}

async function planNodes(folder: string) {
  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const controllers = addresses.splice(3);
  const voters = controllers.map((address, index) => `${index + 1}@${address}`);
  return addresses.map((address, index) => ({
    id: String(index + 1),
    address,
    directory: join(folder, `node-${index + 1}`),
    configs: [
      `listeners=PLAINTEXT://${address},CONTROLLER://${controllers[index]}`,
      `advertised.listeners=PLAINTEXT://${address}`,
      `controller.quorum.voters=${voters.join(",")}`,
      // Otherwise the files of a deleted topic would be removed a minute later, during another load.
      "log.segment.delete.delay.ms=100",
    ],
  }));
}

/** Resolves when every node lists three brokers. Prints the last output of a node that crashes. */
async function whenReady(
  folder: string,
  nodes: readonly { address: string; directory: string }[],
  children: readonly ChildProcessWithoutNullStreams[],
): Promise<Cluster> {
  const exits = children.map(async (child) => {
    registerProcess(child, folder);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on(
        "data",
        (text: string) => (output = (output + text).slice(-KEPT_OUTPUT_CHARACTERS)),
      );
    }
    await once(child, "close");
    if (!child.killed) console.error(`A node exited unexpectedly:\n${output}`);
  });
  const brokers = nodes.map(({ address }) => address);
  for (const address of brokers) {
    await outputOf("python3", [join(KAFKA_SCRIPTS, "rawpoll.py"), address, "--brokers", "3"]);
  }
  return {
    brokers,
    pids: children.map((child) => child.pid!),
    logDirectories: nodes.map(({ directory }) => join(directory, "logs")),
    ackOnly: false,
    async stop(signal) {
      for (const child of children) child.kill(signal);
      await Promise.all(exits);
    },
  };
}
