import { type ChildProcessWithoutNullStreams, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { outputOf, type ProgramResult, runProgram, spawnClient } from "./programs.ts";
import { PEERS_FOLDER } from "./python.ts";

export const KAFKA_VERSION = process.env["KV"] ?? "4.4.0";
const LIBRARIES = join(PEERS_FOLDER, "kafka", `libs-${KAFKA_VERSION}`);

/** Class path of Kafka's Java clients and tools. */
export const KAFKA_LIBRARIES = join(LIBRARIES, "*");

/** A JVM class data sharing (CDS) archive of Kafka's classes. It halves a tool's startup time. */
const CLASS_ARCHIVE = `${LIBRARIES}.jsa`;
const QUIET = "-Xlog:disable";

/** Returns the reason that Kafka's tools cannot run on this machine, or null if they can. */
export function whyNoKafkaTools(): string | null {
  if (!existsSync(LIBRARIES)) return "Kafka is not installed (test/support/kafka/setup.sh)";
  return spawnSync("java", ["-version"]).status === 0 ? null : "Java is not installed";
}

/** Creates the CDS archive if it does not exist. A JVM that cannot use the archive ignores it. */
export async function archiveKafkaClasses(): Promise<void> {
  if (existsSync(CLASS_ARCHIVE)) return;
  const folder = mkdtempSync(`${LIBRARIES}-`);
  const archive = join(folder, "jsa");
  const configFile = join(folder, "settings");
  writeFileSync(configFile, "default.api.timeout.ms=1000\nrequest.timeout.ms=1000\n");
  // No broker listens on this port, so the tool fails after loading the classes that all tools
  // share.
  const { stderr } = await runProgram("java", [
    ...[`-XX:ArchiveClassesAtExit=${archive}`, QUIET, "-XX:+UseSerialGC", "-cp", KAFKA_LIBRARIES],
    ...["org.apache.kafka.tools.TopicCommand", "--list"],
    ...["--bootstrap-server", "127.0.0.1:1", "--command-config", configFile],
  ]);
  if (existsSync(archive)) renameSync(archive, CLASS_ARCHIVE);
  else
    console.warn(`Failed to create the class archive; Kafka's tools will start slowly:\n${stderr}`);
  rmSync(folder, { recursive: true });
}

/** Starts one of Kafka's command line tools. kafka-tools.ts lists the class names. */
export function spawnKafkaTool(
  className: string,
  args: readonly string[],
  heapMiB?: number,
): ChildProcessWithoutNullStreams {
  return spawnClient("java", javaArguments(className, args, heapMiB));
}

/** Runs one of Kafka's tools to completion. */
export function runKafkaTool(
  className: string,
  args: readonly string[],
  input?: string,
): Promise<ProgramResult> {
  return runProgram("java", javaArguments(className, args), input);
}

/** Runs one of Kafka's tools and returns its stdout. Rejects if the exit code is not 0. */
export function kafkaTool(
  className: string,
  args: readonly string[],
  input?: string,
): Promise<string> {
  return outputOf("java", javaArguments(className, args), input);
}

function javaArguments(className: string, args: readonly string[], heapMiB = 128): string[] {
  return [
    ...(existsSync(CLASS_ARCHIVE) ? [`-XX:SharedArchiveFile=${CLASS_ARCHIVE}`, QUIET] : []),
    // Many short JVMs run in parallel, so use a small heap, the C1 compiler only and the serial
    // collector.
    ...[`-Xmx${heapMiB}m`, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"],
    // Kafka's jars load native codecs and use Unsafe. Without these flags, the JVM warns on the tool's stderr.
    ...["--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"],
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    ...["-cp", KAFKA_LIBRARIES, className, ...args],
  ];
}
