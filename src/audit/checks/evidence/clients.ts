import type { ApiVersionsEvent } from "../../../intercept/ledger/events.ts";
import type { Library } from "../results/cause.ts";
import type { ClientUse } from "../results/types.ts";

type Patterns = readonly (readonly [RegExp, Library])[];

/**
 * The patterns for "NAME VERSION" of the client software in an ApiVersions request. Some wrappers name librdkafka only in
 * the version.
 */
const SOFTWARE: Patterns = [
  [/^apache-kafka-java /, "java"],
  [/rdkafka|^confluent-kafka-/, "librdkafka"],
  [/^platformatic-kafka /, "platformatic"],
  [/^sarama /, "sarama"],
  [/^kgo /, "franz-go"],
  [/^kafka-python /, "kafka-python"],
];

/** The client ids that frameworks on top of the Java client generate. */
const FRAMEWORK_IDS: Patterns = [
  [/-StreamThread-\d+-/, "streams"],
  [/^connector-(producer|consumer|dlq-producer)-/, "connect"],
];

const DEFAULT_IDS: Patterns = [
  [/^rdkafka$/, "librdkafka"],
  [/^kafkajs$/, "kafkajs"],
  // Watermill configures sarama for Kafka 1.0, to which it sends no ApiVersions.
  [/^(sarama|watermill)$/, "sarama"],
  [/^kgo$/, "franz-go"],
  [/\(github\.com\/segmentio\/kafka-go\)$/, "kafka-go"],
  [/^kafka-python-(producer-)?\d/, "kafka-python"],
  [/^aiokafka-(producer-)?\d/, "aiokafka"],
  // The other client of these frameworks, confluent-kafka, sends its software name.
  [/^(faststream|faust)-\d/, "aiokafka"],
];

/** Tells which library is behind a client id. */
export class Clients {
  readonly #libraries = new Map<string, Set<Library>>();
  readonly #versions = new Map<string, string>();
  /** The client ids with a connection that may be kafka-go's, which sends ApiVersions v0 and so no software name. */
  readonly #possibleKafkaGoIds = new Set<string>();

  read(event: ApiVersionsEvent): void {
    if (event.softwareVersion !== "") this.#versions.set(event.clientId, event.softwareVersion);
    const libraries = this.#libraries.getOrInsertComputed(event.clientId, () => new Set<Library>());
    const library = identify(event);
    if (library !== undefined) libraries.add(library);
    if (event.apiVersion === 0 && (library === undefined || library === "kafka-go"))
      this.#possibleKafkaGoIds.add(event.clientId);
  }

  /**
   * Whether the ApiVersions requests of a client id show that it discards the partial batch at the end of a Fetch
   * response. Only kafka-go is known to consume the complete records of that batch.
   */
  discardsPartialBatches(clientId: string): boolean {
    return this.#libraries.has(clientId) && !this.#possibleKafkaGoIds.has(clientId);
  }

  /** Returns `unknown` if different libraries share the client id. */
  libraryOf(clientId: string): Library {
    const [library, other] = this.#libraries.get(clientId) ?? [];
    if (other !== undefined) return "unknown";
    return library ?? match(FRAMEWORK_IDS, clientId) ?? match(DEFAULT_IDS, clientId) ?? "unknown";
  }

  /**
   * Returns the major and minor version of a client's library. For a wrapper that reports both its own version and
   * librdkafka's, it is librdkafka's. aiokafka has its version only in its default client id.
   */
  versionOf(clientId: string): readonly number[] | undefined {
    const version =
      this.#versions.get(clientId)?.split("rdkafka-").at(-1) ??
      /^aiokafka-(\d.*)/.exec(clientId)?.[1] ??
      "";
    return /^v?(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number);
  }
}

/** Removes the duplicates from a list of client libraries and their roles. */
export function distinctUses(uses: readonly ClientUse[]): ClientUse[] {
  return [...new Map(uses.map((use) => [JSON.stringify(use), use])).values()];
}

function identify(event: ApiVersionsEvent): Library | undefined {
  const { clientId, apiVersion, softwareName, softwareVersion } = event;
  const library =
    match(SOFTWARE, `${softwareName} ${softwareVersion}`) ?? match(DEFAULT_IDS, clientId);
  if (library === "java") return match(FRAMEWORK_IDS, clientId) ?? library;
  if (library !== undefined) return library;
  // Of the maintained clients, only kafkajs sends ApiVersions v2, the last version without a software name.
  if (apiVersion === 2) return "kafkajs";
  // kafka-go's Writer has no default client id.
  return apiVersion === 0 && clientId === "" ? "kafka-go" : undefined;
}

function match(patterns: Patterns, text: string): Library | undefined {
  return patterns.find(([pattern]) => pattern.test(text))?.[1];
}
