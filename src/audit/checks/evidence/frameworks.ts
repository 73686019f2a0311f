import type { RunEvent } from "../../../timeline/run-events.ts";
import type { Framework, Library } from "../results/cause.ts";

interface Signs {
  /** The libraries on which it can be built. */
  readonly libraries: readonly Library[];
  /** Matches its default client id, or a line that it logs by default. */
  readonly pattern: RegExp;
}

/**
 * How to recognize each framework. Most keep their library's client id and software name, so only their log output reveals
 * them.
 */
const SIGNS: ReadonlyMap<Framework, Signs> = new Map([
  [
    "spring",
    { libraries: ["java"], pattern: /\bo\.s\.k\.l\.|\.springframework\.kafka\.listener\./ },
  ],
  [
    "camel",
    {
      libraries: ["java"],
      pattern: /\.camel\.component\.kafka\.|\bStarting Kafka consumer on topic/,
    },
  ],
  [
    "faststream",
    { libraries: ["aiokafka", "librdkafka"], pattern: /^faststream-\d|\bFastStream app start/ },
  ],
  [
    "celery",
    { libraries: ["librdkafka"], pattern: /\bcelery@\S+ (v\d|ready)|\bconfluentkafka:\/\// },
  ],
  ["nestjs", { libraries: ["kafkajs"], pattern: /^nestjs-consumer|\[ServerKafka\]/ }],
  ["faust", { libraries: ["aiokafka"], pattern: /^faust-\d/ }],
  ["quix", { libraries: ["librdkafka"], pattern: /\[quixstreams\]/ }],
  ["otel-collector", { libraries: ["franz-go"], pattern: /^otel-collector$/ }],
]);

/** Tells which framework drives a consumer, from its client id and the output of its process. */
export class Frameworks {
  readonly #byProcess = new Map<string, Set<Framework>>();
  readonly #processesByClientId = new Map<string | null, Set<string>>();

  read(event: RunEvent): void {
    if (event.kind === "request")
      this.#processesByClientId
        .getOrInsertComputed(event.request.clientId, () => new Set<string>())
        .add(event.process);
    if (event.kind !== "output") return;
    for (const framework of namedIn(event.text))
      this.#byProcess.getOrInsertComputed(event.process, () => new Set<Framework>()).add(framework);
  }

  /** Returns undefined unless exactly one framework fits. */
  of(clientId: string, library: Library): Framework | undefined {
    const logged = [...(this.#processesByClientId.get(clientId) ?? [])].flatMap((process) => [
      ...(this.#byProcess.get(process) ?? []),
    ]);
    const fitting = [...new Set([...namedIn(clientId), ...logged])].filter(
      (framework) => SIGNS.get(framework)?.libraries.includes(library) === true,
    );
    return fitting.length === 1 ? fitting[0] : undefined;
  }
}

function namedIn(text: string): Framework[] {
  return [...SIGNS].flatMap(([framework, { pattern }]) => (pattern.test(text) ? framework : []));
}
