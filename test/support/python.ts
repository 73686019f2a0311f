import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { homedir } from "node:os";
import { join } from "node:path";
import { outputOf, spawnClient } from "./programs.ts";

/** The folder in which test/support/kafka/setup.sh installs Kafka and the client libraries. */
export const PEERS_FOLDER = process.env["CACHE"] ?? join(homedir(), ".cache/holdfast-peers");

/** The Python interpreter of the virtual environment that has confluent-kafka and aiokafka. */
export const PYTHON = join(PEERS_FOLDER, "venv/bin/python");

/** Starts a Python program that uses confluent-kafka (librdkafka). */
export function spawnPython(script: string, ...args: string[]): ChildProcessWithoutNullStreams {
  return spawnClient(PYTHON, [script, ...args]);
}

/** Runs a Python program and resolves with its stdout. Rejects with its output if it fails. */
export function runPython(script: string, ...args: string[]): Promise<string> {
  return outputOf(PYTHON, [script, ...args]);
}
