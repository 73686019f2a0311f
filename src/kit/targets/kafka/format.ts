import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, mkdir, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { randomUuid, SystemRandom } from "../../../base/random.ts";
import { ClusterError } from "../../../client/errors.ts";
import { Watchdog } from "../watchdog.ts";
import { ensureCacheEntry } from "./cache.ts";
import type { KafkaDistribution } from "./distribution.ts";
import { javaEnvironmentOf } from "./java.ts";
import { javaArgumentsOf, writeServerProperties } from "./jvm.ts";
import { exitReasonIn } from "./logging.ts";
import { serverConfigOf } from "./server-config.ts";

const META_PROPERTIES = "meta.properties";

export interface StorageOptions {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly logDirectory: string;
}

/** The templates that this process is creating, so that the nodes of a cluster share one run of the tool. */
const pendingTemplates = new Map<string, Promise<void>>();

/**
 * Formats a node's log directory for a static quorum, as `kafka-storage.sh format` does, unless it is formatted.
 * The tool costs seconds of CPU, and only meta.properties differs between nodes. It therefore runs once for each
 * distribution, and its output is cached as a template.
 */
export async function formatStorage(
  kafka: KafkaDistribution,
  { clusterId, nodeId, logDirectory }: StorageOptions,
): Promise<void> {
  const metaFile = join(logDirectory, META_PROPERTIES);
  if (existsSync(metaFile)) return;
  const template = join(kafka.cacheDirectory, "formatted");
  const pending =
    pendingTemplates.get(template) ??
    ensureCacheEntry(template, (directory) => createTemplate(kafka, directory)).finally(() =>
      pendingTemplates.delete(template),
    );
  pendingTemplates.set(template, pending);
  await pending;
  await mkdir(logDirectory, { recursive: true });
  await cp(template, logDirectory, { recursive: true });
  // Kafka adds a random directory.id when it starts.
  await writeFile(metaFile, `version=1\ncluster.id=${clusterId}\nnode.id=${nodeId}\n`);
}

async function createTemplate(kafka: KafkaDistribution, template: string): Promise<void> {
  const directory = join(template, "work");
  const logDirectory = join(directory, "logs");
  // The tool validates the addresses, but does not use them.
  const config = serverConfigOf(kafka.version, {
    nodeId: 1,
    roles: ["broker", "controller"],
    logDirectory,
    brokerCount: 1,
    voters: [{ id: 1, address: { host: "127.0.0.1", port: 9093 } }],
    clientListeners: [{ name: "PLAINTEXT", bind: { host: "127.0.0.1", port: 9092 } }],
    controller: { bind: { host: "127.0.0.1", port: 9093 } },
  });
  const configFile = writeServerProperties(directory, config);
  await runTool(kafka, [
    ...javaArgumentsOf(kafka, directory, "warn"),
    ...["kafka.tools.StorageTool", "format", "--config", configFile],
    `--cluster-id=${randomUuid(new SystemRandom())}`,
  ]);
  for (const name of await readdir(logDirectory)) {
    if (name !== META_PROPERTIES) await rename(join(logDirectory, name), join(template, name));
  }
  await rm(directory, { recursive: true });
}

async function runTool(kafka: KafkaDistribution, args: readonly string[]): Promise<void> {
  const watchdog = new Watchdog(null);
  try {
    await new Promise<void>((resolve, reject) => {
      const options = { env: javaEnvironmentOf() };
      const { pid } = execFile(kafka.java, args, options, (error, stdout, stderr) => {
        if (error === null) {
          resolve();
          return;
        }
        const reason = exitReasonIn(`${stdout}${stderr}`.split("\n"));
        const message = `Failed to format the storage of Apache Kafka ${kafka.version}: ${reason}`;
        reject(new ClusterError("START_FAILED", message, { cause: error }));
      });
      if (pid !== undefined) watchdog.watch([pid]);
    });
  } finally {
    await watchdog.close();
  }
}
