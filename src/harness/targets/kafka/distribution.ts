import { createHash } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { Limiter } from "../../../base/limiter.ts";
import { ClusterError } from "../../../client/errors.ts";
import { cacheDirectoryOf, ensureCacheEntry } from "./cache.ts";
import { findJava } from "./java.ts";
import { MavenRepository, MissingFileError, repositoryUrlOf } from "./maven-repository.ts";
import { type Artifact, MavenResolver, pathOf } from "./maven-resolver.ts";

export const DEFAULT_KAFKA_VERSION = "4.3.1";
/** The first release in which KRaft is ready for production (KIP-833). */
const MIN_VERSION = "3.3.1";

/** The logging backends that Kafka's dependencies would add. SLF4J takes exactly one, which is slf4j-simple. */
const EXCLUSIONS = ["ch.qos.logback:*", "org.slf4j:slf4j-log4j12", "org.slf4j:slf4j-reload4j"];
const MAX_CONCURRENT_JARS = 16;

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
  /** The version, such as `"4.3.1"`. */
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
  const { kafkaHome, kafkaVersion, environment = process.env } = options;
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
  await ensureCacheEntry(libs, (directory) => download(version, directory, options));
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
        `Use ${MIN_VERSION} or later, or start the cluster yourself and use --target HOST:PORT.`,
    );
  }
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

async function download(
  version: string,
  directory: string,
  { onProgress, signal, environment = process.env }: DistributionOptions,
): Promise<void> {
  // After one failure, the other requests must not keep the process alive.
  const ended = new AbortController();
  const repository = new MavenRepository({
    url: repositoryUrlOf(environment),
    signal: AbortSignal.any([ended.signal, signal ?? ended.signal]),
  });
  try {
    onProgress?.(`Downloading Apache Kafka ${version} from ${repository.url} (first use only)`);
    const jars = await resolveJars(repository, version);
    let [doneCount, doneBytes] = [0, 0];
    await new Limiter(MAX_CONCURRENT_JARS).runEach(jars, async (jar) => {
      const path = pathOf(jar, "jar");
      try {
        const bytes = await repository.download(path);
        // Two groups may use the same artifact id, as with metrics-core.
        await writeFile(join(directory, `${jar.groupId}.${basename(path)}`), bytes, {
          flush: true,
        });
        doneBytes += bytes.length;
      } catch (error) {
        ended.abort(error);
        throw error;
      }
      doneCount += 1;
      if (doneCount % 10 === 0 || doneCount === jars.length) {
        const megabytes = Math.round(doneBytes / 1e6);
        onProgress?.(
          `Downloaded and verified ${doneCount} of ${jars.length} jars (${megabytes} MB)`,
        );
      }
    });
  } finally {
    ended.abort();
  }
}

async function resolveJars(repository: MavenRepository, version: string): Promise<Artifact[]> {
  const kafka = { groupId: "org.apache.kafka", artifactId: "kafka_2.13", version };
  const resolver = new MavenResolver((path) =>
    repository.download(path).catch((error: unknown) => {
      const isMissing = error instanceof Error && error.cause instanceof MissingFileError;
      if (!isMissing || path !== pathOf(kafka, "pom")) throw error;
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `Apache Kafka ${version} was not found: ${repository.url}/${path} does not exist. ` +
          `Choose a released version, such as ${DEFAULT_KAFKA_VERSION}, or check the URL of the Maven mirror.`,
      );
    }),
  );
  const jars = await resolver.resolve(kafka, EXCLUSIONS);
  const loggers = jars
    .filter(({ artifactId }) => artifactId === "slf4j-api")
    .map(({ groupId, version }) => ({ groupId, artifactId: "slf4j-simple", version }));
  return [...jars, ...loggers];
}
