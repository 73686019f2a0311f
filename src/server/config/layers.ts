import { type BrokerConfig, type BrokerValues, isConfigKey, specOf } from "./keys.ts";
import type { ConfigSpec } from "./spec.ts";
import { ConfigValueError } from "./types.ts";

/** The configs from one source, as raw text by key. */
export type ConfigLayer = ReadonlyMap<string, string>;

/** The dynamic broker configs stored in the cluster metadata (KIP-226). */
export interface DynamicLayers {
  /** The cluster-wide defaults. */
  readonly cluster: ConfigLayer;
  /** The overrides for this broker. They take precedence over the cluster-wide defaults. */
  readonly broker: ConfigLayer;
}

/** Kafka's ConfigSource ids for broker configs. */
export const CONFIG_SOURCES = {
  dynamicBroker: 2,
  dynamicDefault: 3,
  staticBroker: 4,
  default: 5,
} as const;

/** A config's value in one source, as DescribeConfigs lists it among the synonyms. */
export interface Synonym {
  readonly name: string;
  /** The raw value; null if it is sensitive. */
  readonly value: string | null;
  readonly source: number;
}

/** Groups of keys that express the same config in different units, in order of precedence. */
const SYNONYM_GROUPS = [
  ["log.roll.ms", "log.roll.hours"],
  ["log.roll.jitter.ms", "log.roll.jitter.hours"],
  ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
] as const;

const NO_DYNAMIC_CONFIG: DynamicLayers = { cluster: new Map(), broker: new Map() };

/**
 * An immutable snapshot of a broker's config sources. In order of precedence: per-broker dynamic
 * config, cluster-wide dynamic config, static config, defaults.
 */
export class LayeredConfig {
  /** The static config, as loaded at startup. */
  readonly config: BrokerConfig;
  readonly dynamic: DynamicLayers;
  #values: BrokerValues | null = null;
  #given: ConfigLayer | null = null;
  /** DescribeConfigs needs the same lists for each of its topics. */
  readonly #synonyms = new Map<string, readonly Synonym[]>();

  constructor(config: BrokerConfig, dynamic: DynamicLayers = NO_DYNAMIC_CONFIG) {
    this.config = config;
    this.dynamic = dynamic;
  }

  /** The effective parsed values. */
  get values(): BrokerValues {
    this.#values ??= { ...this.config, ...dynamicValues(this.dynamic) };
    return this.#values;
  }

  /**
   * The raw text of every key that is set in any source, taken from the source with the highest
   * precedence.
   */
  get given(): ConfigLayer {
    this.#given ??= new Map([
      ...this.config.given,
      ...this.dynamic.cluster,
      ...this.dynamic.broker,
    ]);
    return this.#given;
  }

  /** Returns a key's effective raw text, or null if it is not set and has no default. */
  text(key: string): string | null {
    return this.given.get(key) ?? specOf(key)?.defaultText ?? null;
  }

  /** Returns a key's effective value, normalized as DescribeConfigs reports it. */
  formatted(key: string): string | null {
    const text = this.text(key);
    const spec = specOf(key);
    return text === null || spec === undefined ? text : formatted(key, spec, text);
  }

  /** Lists the values of a key and its synonyms in every source, in order of precedence. */
  synonyms(key: string): readonly Synonym[] {
    const synonyms = this.#synonyms.get(key) ?? this.#listSynonyms(key);
    this.#synonyms.set(key, synonyms);
    return synonyms;
  }

  #listSynonyms(key: string): readonly Synonym[] {
    const names = synonymGroupOf(key);
    const layers = [
      {
        source: CONFIG_SOURCES.dynamicBroker,
        text: (name: string) => this.dynamic.broker.get(name),
      },
      {
        source: CONFIG_SOURCES.dynamicDefault,
        text: (name: string) => this.dynamic.cluster.get(name),
      },
      { source: CONFIG_SOURCES.staticBroker, text: (name: string) => this.config.given.get(name) },
      { source: CONFIG_SOURCES.default, text: (name: string) => specOf(name)?.defaultText },
    ];
    const all = layers.flatMap(({ source, text }) =>
      names.flatMap((name) => {
        const value = text(name) ?? null;
        return value === null ? [] : [{ name, value, source }];
      }),
    );
    // As in Kafka, start at the key itself: earlier entries belong to other keys that override it.
    const own = all.findIndex(({ name }) => name === key);
    return own < 0 ? [] : all.slice(own);
  }
}

/**
 * Provides a BrokerConfig whose dynamic keys always return the current value. Components must read
 * those keys on each use instead of caching them.
 */
export class LiveConfig {
  /** The live config. Keys that can be updated dynamically are getters. */
  readonly view: BrokerConfig;
  #layers: LayeredConfig;

  constructor(config: BrokerConfig) {
    this.#layers = new LayeredConfig(config);
    const properties = Object.entries(config).map(([key, value]): [string, PropertyDescriptor] => [
      key,
      isConfigKey(key) && specOf(key)?.updateMode !== "read-only"
        ? { enumerable: true, get: () => this.#layers.values[key] }
        : { enumerable: true, value },
    ]);
    this.view = Object.defineProperties(
      {},
      {
        ...Object.fromEntries(properties),
        given: { enumerable: true, get: () => this.#layers.given },
      },
    ) as BrokerConfig; // Safe: it has every property of `config`.
  }

  get layers(): LayeredConfig {
    return this.#layers;
  }

  /** Applies the dynamic configs from a new metadata image. Does nothing if they are unchanged. */
  update(dynamic: DynamicLayers): void {
    const { cluster, broker } = this.#layers.dynamic;
    if (cluster === dynamic.cluster && broker === dynamic.broker) return;
    this.#layers = new LayeredConfig(this.#layers.config, dynamic);
  }
}

/**
 * Parses the dynamic configs. Invalid entries are skipped, because another software version may
 * have written them.
 */
function dynamicValues({ cluster, broker }: DynamicLayers): Partial<BrokerValues> {
  const entries = [...new Map([...cluster, ...broker])].flatMap(([key, text]) => {
    if (!isConfigKey(key)) return [];
    const spec: ConfigSpec<unknown> | undefined = specOf(key);
    if (spec === undefined || spec.updateMode === "read-only") return [];
    try {
      return [[key, spec.type.parse(key, text)] as const];
    } catch (error) {
      if (error instanceof ConfigValueError) return [];
      throw error;
    }
  });
  return Object.fromEntries(entries); // Safe: every key comes from CONFIG_KEYS.
}

function formatted(key: string, { type }: ConfigSpec<unknown>, text: string): string {
  try {
    return type.format(type.parse(key, text));
  } catch (error) {
    if (error instanceof ConfigValueError) return text;
    throw error;
  }
}

function synonymGroupOf(key: string): readonly string[] {
  if (key === "log.flush.interval.ms") return [key, "log.flush.scheduler.interval.ms"];
  return SYNONYM_GROUPS.find((family) => family.some((name) => name === key)) ?? [key];
}
