import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Kafka } from "kafkajs";
import { registerProcess } from "./child-processes.ts";
import { kafkaClient, readTopic } from "./kafkajs-log.ts";

/** The exit code (or signal name) and combined output of a finished process. */
export interface ExitResult {
  readonly code: number | string;
  readonly text: string;
}

function bin(folder: string, args: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, ["bin/cluster", "--data", folder, ...args]);
  registerProcess(child, folder);
  return child;
}

export async function waitForExit(child: ChildProcess): Promise<ExitResult> {
  let text = "";
  child.stdout!.on("data", (part) => (text += String(part)));
  child.stderr!.on("data", (part) => (text += String(part)));
  const [code, signal] = (await once(child, "close")) as [number | null, string | null];
  return { code: code ?? signal ?? "", text: text.trimEnd() };
}

/** Runs a `bin/cluster` command as if from a second terminal. */
export const clusterCommand = (folder: string, ...words: string[]): Promise<ExitResult> =>
  waitForExit(bin(folder, words));

/** Starts `bin/cluster` on free ports and resolves when all nodes are up. */
export async function start(folder: string, ...args: string[]) {
  const child = bin(folder, ["--base-port", "0", ...args]);
  const lines = createInterface({ input: child.stdout! });
  for await (const line of lines) {
    const bootstrap = /^Cluster started in .* Bootstrap servers: (\S+)$/.exec(line)?.[1];
    if (bootstrap !== undefined) return { child, kafka: kafkaClient(...bootstrap.split(",")) };
  }
  throw new Error("bin/cluster exited before the cluster was up");
}

/**
 * Produces the values with acks=all. The producer is idempotent, so a retry after a lost or late
 * response adds no duplicate.
 */
export async function write(kafka: Kafka, topic: string, values: readonly string[]): Promise<void> {
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  for (const value of values) await producer.send({ topic, acks: -1, messages: [{ value }] });
  await producer.disconnect();
}

export async function valuesIn(kafka: Kafka, topic: string): Promise<string[]> {
  return (await readTopic(kafka, topic)).map(({ value }) => value);
}
