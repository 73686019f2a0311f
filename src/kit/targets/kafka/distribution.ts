import { createHash } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { ClusterError } from "../../../client/errors.ts";
import { cacheDirectoryOf, ensureCacheEntry } from "./cache.ts";
import { KAFKA_JARS } from "./jars.generated.ts";
import { findJava } from "./java.ts";

export const DEFAULT_KAFKA_VERSION = "4.4.0";
/** The first release in which KRaft is ready for production (KIP-833). */
const MIN_VERSION = "3.3.1";

export interface DistributionOptions {
  /** The directory of an installation of Apache Kafka. Without it, Apache's Maven artifacts are used. */
  readonly kafkaHome?: string | undefined;
  /** The version to download. With `kafkaHome`, it must be the version of that installation. */
  readonly kafkaVersion?: string | undefined;
  /** Receives a sentence for the user at each step of a download. It is not called if the jars are cached. */
  readonly onProgress?: ((message: string) => void) | undefined;
  /** Cancels a download. */
  readonly signal?: AbortSignal | undefined;
  /** The source of JAVA_HOME, HOLDFAST_CACHE_DIR and HOLDFAST_MAVEN_MIRROR. Default: `process.env`. */
  readonly environment?: NodeJS.ProcessEnv;
}

/** The jars of one version of Apache Kafka, and a Java that can run them. */
export interface KafkaDistribution {
  /** The version, such as `"4.4.0"`. */
  readonly version: string;
  /** The path of the `java` program, or its name if it is on the PATH. */
  readonly java: string;
  /** The paths of the jars. */
  readonly classPath: readonly string[];
  /** The cache directory for the files that are derived from these jars. It may not exist yet. */
  readonly cacheDirectory: string;
}

/**
 * Finds Java and Kafka's jars, and downloads the jars unless they are installed or cached. Rejects with a
 * ClusterError that names the remedy.
 */
export async function openDistribution(
  options: DistributionOptions = {},
): Promise<KafkaDistribution> {
  const { kafkaHome, kafkaVersion, onProgress, signal, environment = process.env } = options;
  const version =
    kafkaHome === undefined
      ? (kafkaVersion ?? DEFAULT_KAFKA_VERSION)
      : installedVersionOf(kafkaHome, kafkaVersion);
  checkVersion(version);
  const java = await findJava(version, environment);
  const cache = join(cacheDirectoryOf(environment), "kafka");
  if (kafkaHome !== undefined) {
    const classPath = jarsIn(resolve(kafkaHome, "libs"));
    const cacheDirectory = join(cache, `${version}-${fingerprintOf(classPath)}`);
    return { version, java, classPath, cacheDirectory };
  }
  const libs = join(cache, version, "libs");
  const jars = pinnedJarsOf(version);
  await ensureCacheEntry(libs, async (directory) => {
    // The HTTP client and the XML parser are large, and only the first start needs them.
    const { downloadJars } = await import("./download.ts");
    const { repositoryUrlOf } = await import("./maven-settings.ts");
    await downloadJars(jars, { url: repositoryUrlOf(environment), directory, onProgress, signal });
  });
  return { version, java, classPath: jarsIn(libs), cacheDirectory: join(cache, version) };
}

/** Whether a version of Kafka is `min` or later. */
export function isAtLeast(version: string, min: string): boolean {
  return version.localeCompare(min, "en", { numeric: true }) >= 0;
}

/** Returns a short hash that changes when one of the files is moved or replaced. */
function fingerprintOf(paths: readonly string[]): string {
  const hash = createHash("sha256");
  for (const path of paths) {
    const { size, mtimeMs } = statSync(path);
    hash.update(`${path} ${size} ${mtimeMs}\n`);
  }
  return hash.digest("hex").slice(0, 12);
}

function checkVersion(version: string): void {
  if (!/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version)) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${JSON.stringify(version)} is not a version of Apache Kafka. Give all three numbers, as in ${DEFAULT_KAFKA_VERSION}.`,
    );
  }
  if (!isAtLeast(version, MIN_VERSION)) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `Apache Kafka ${version} needs ZooKeeper, and Holdfast starts only KRaft nodes. ` +
        `Use ${MIN_VERSION} or later.`,
    );
  }
}

function pinnedJarsOf(version: string): Readonly<Record<string, string>> {
  const jars = KAFKA_JARS[version];
  if (jars !== undefined) return jars;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Holdfast can download only Apache Kafka ${Object.keys(KAFKA_JARS).join(", ")}. For ${version}, unpack its binary ` +
      "release from https://kafka.apache.org/downloads, and pass that directory as --kafka-home (kafkaHome) instead of the version.",
  );
}

function installedVersionOf(kafkaHome: string, expected: string | undefined): string {
  const version = jarsIn(resolve(kafkaHome, "libs"))
    .map((path) => /^kafka_2\.\d+-(\d.*)\.jar$/.exec(basename(path))?.[1])
    .find((each) => each !== undefined && !/-(sources|javadoc|scaladoc|test)$/.test(each));
  if (version === undefined) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${kafkaHome} is not an installation of Apache Kafka: it has no libs/kafka_2.13-VERSION.jar. ` +
        "Give the directory of an unpacked binary release, or leave out --kafka-home (kafkaHome) to download Kafka.",
    );
  }
  if (expected !== undefined && expected !== version) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${kafkaHome} holds Apache Kafka ${version}, but ${expected} was requested. ` +
        "Give only one of --kafka-home (kafkaHome) and --kafka-version (kafkaVersion).",
    );
  }
  return version;
}

function jarsIn(directory: string): string[] {
  try {
    const names = readdirSync(directory).filter((name) => name.endsWith(".jar"));
    return names.sort().map((name) => join(directory, name));
  } catch {
    // The caller reports a directory that cannot be read like one that lacks Kafka's jar.
    return [];
  }
}
