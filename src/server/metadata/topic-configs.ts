import { type FlushConfig, flushLimitOf, type FlushScheduler } from "../../base/flush-config.ts";
import { must } from "../../base/assert.ts";
import type { LogConfig } from "../../storage/segment/log-config.ts";
import { type ConfigType, ConfigValueError, type LongSetting } from "../config/types.ts";
import {
  brokerOverrides,
  clusterOverrides,
  type ConfigImage,
  type MetadataImage,
  NO_CONFIG,
} from "./image.ts";
import {
  INTERNAL_SEGMENT_BYTES,
  isTopicConfigKey,
  listedKeys,
  TOPIC_CONFIG_KEYS,
  TOPIC_CONFIGS,
  type TopicConfigKey,
  type TopicConfigSpec,
} from "../config/topic-config-keys.ts";
import { type Switches, switchesOf } from "../config/switches.ts";

export { isTopicConfigKey, type TopicConfigKey } from "../config/topic-config-keys.ts";

type ValueOf<S> = S extends TopicConfigSpec<infer T> ? (T extends LongSetting ? number : T) : never;

/** The effective, parsed config of a topic. Values of type long are clamped to 2^53 - 1. */
export type TopicConfig = {
  readonly [K in Exclude<TopicConfigKey, typeof INTERNAL_SEGMENT_BYTES>]: ValueOf<
    (typeof TOPIC_CONFIGS)[K]
  >;
} & { readonly [INTERNAL_SEGMENT_BYTES]?: number };

/**
 * The level at which a config value was set. `configSourceId` maps it to Kafka's ConfigSource id.
 */
export type ConfigSource =
  | "topic"
  | "dynamicBroker"
  | "dynamicDefault"
  | "staticBroker"
  | "default";

/** One topic config value and its source, as reported to clients. */
export interface TopicConfigEntry {
  readonly name: TopicConfigKey;
  readonly value: string;
  readonly source: ConfigSource;
}

const SOURCE_IDS: Readonly<Record<ConfigSource, number>> = {
  topic: 1,
  dynamicBroker: 2,
  dynamicDefault: 3,
  staticBroker: 4,
  default: 5,
};

/** Returns Kafka's numeric ConfigSource id. */
export function configSourceId(source: ConfigSource): number {
  return SOURCE_IDS[source];
}

/**
 * Looks up a key in the broker's static config (its properties file). Returns the raw text, or null
 * if the key is not set.
 */
export type StaticConfigLookup = (key: string) => string | null;

/** The dynamic broker configs: the cluster-wide defaults and this broker's own overrides. */
interface DynamicConfigs {
  readonly cluster: ConfigImage;
  readonly broker: ConfigImage;
}

/**
 * Resolves and validates topic configs. In order of precedence: topic overrides, this broker's
 * dynamic config, the cluster-wide dynamic config, this broker's static config, and Kafka's
 * defaults. Immutable.
 */
export class TopicConfigs {
  readonly #staticConfig: StaticConfigLookup;
  readonly #nodeId: number;
  readonly #dynamic: DynamicConfigs;
  readonly #defaults: ReadonlyMap<TopicConfigKey, TopicConfigEntry>;
  readonly #inherited: TopicConfig;
  /** Cached result of `forImage`. Dynamic broker configs rarely change. */
  #cached: TopicConfigs | null = null;

  constructor(
    staticConfig: StaticConfigLookup,
    nodeId = -1,
    dynamic: DynamicConfigs = { cluster: NO_CONFIG, broker: NO_CONFIG },
  ) {
    this.#staticConfig = staticConfig;
    this.#nodeId = nodeId;
    this.#dynamic = dynamic;
    this.#defaults = new Map(
      TOPIC_CONFIG_KEYS.map((name) => [name, inherited(name, staticConfig, dynamic)]),
    );
    const texts = [...this.#defaults].map(([name, { value }]) => [name, value] as const);
    this.#inherited = valuesOf(texts) as TopicConfig; // `texts` covers every public key.
  }

  /** The node's switches, which apply to all topics. */
  get switches(): Switches {
    return switchesOf({
      "holdfast.failure.handling": this.#staticConfig("holdfast.failure.handling"),
    });
  }

  /** The node's flush scheduler, on which the effect of `flush.ms` may depend. */
  get flushScheduler(): FlushScheduler {
    return {
      intervalMs: flushLimitOf(this.#staticConfig("log.flush.scheduler.interval.ms")),
      isRequired: this.switches.needsFlushScheduler,
    };
  }

  /** Returns a resolver that also applies the dynamic broker configs in `image`. */
  forImage(image: MetadataImage): TopicConfigs {
    const dynamic = {
      cluster: clusterOverrides(image),
      broker: brokerOverrides(image, this.#nodeId),
    };
    const known = this.#cached ?? this;
    const { cluster, broker } = known.#dynamic;
    if (cluster === dynamic.cluster && broker === dynamic.broker) return known;
    this.#cached = new TopicConfigs(this.#staticConfig, this.#nodeId, dynamic);
    return this.#cached;
  }

  /** Validates topic overrides. Returns Kafka's error message, or null if they are valid. */
  validate(overrides: ReadonlyMap<string, string>): string | null {
    for (const name of overrides.keys()) {
      if (!isTopicConfigKey(name)) return `Unknown topic config name: ${name}`;
    }
    try {
      return conflict(this.effective(overrides));
    } catch (error) {
      if (error instanceof ConfigValueError) return error.message;
      throw error;
    }
  }

  /**
   * Returns the effective config of a topic with these overrides. Throws ConfigValueError if a
   * value cannot be parsed.
   */
  effective(overrides: ReadonlyMap<string, string>): TopicConfig {
    if (overrides.size === 0) return this.#inherited;
    const own = [...overrides].filter(([name]) => isTopicConfigKey(name));
    return { ...this.#inherited, ...valuesOf(own) };
  }

  /** Lists the configs that clients see, with their effective values and sources. */
  entries(overrides: ReadonlyMap<string, string>): readonly TopicConfigEntry[] {
    return listedKeys(overrides).map((name) => {
      const value = overrides.get(name);
      if (value !== undefined) return { name, value, source: "topic" };
      return must(this.#defaults.get(name), "every public key has a default");
    });
  }
}

function valuesOf(texts: readonly (readonly [string, string])[]): Partial<TopicConfig> {
  const values = texts.map(([name, text]) => {
    const type: ConfigType<unknown> = TOPIC_CONFIGS[name as TopicConfigKey].type;
    const value = type.parse(name, text);
    return [name, type.kind === "long" ? (value as LongSetting).value : value] as const;
  });
  return Object.fromEntries(values); // All names are keys of TOPIC_CONFIGS.
}

/**
 * Returns the value that a topic inherits when it has no override: the first broker synonym that is
 * set, or else the default.
 */
function inherited(
  name: TopicConfigKey,
  staticConfig: StaticConfigLookup,
  dynamic: DynamicConfigs,
): TopicConfigEntry {
  const { defaultText, synonyms, type }: TopicConfigSpec<unknown> = TOPIC_CONFIGS[name];
  for (const synonym of synonyms) {
    const [key, factor] = typeof synonym === "string" ? [synonym, 1] : synonym;
    const found = lookUp(key, staticConfig, dynamic);
    if (found === null) continue;
    const { text, source } = found;
    // Any negative retention time means unlimited, whatever its unit.
    if (name === "retention.ms" && Number(text) < 0) return { name, value: "-1", source };
    const value =
      factor === 1 ? type.format(type.parse(name, text)) : String(Number(text) * factor);
    return { name, value, source };
  }
  return { name, value: defaultText, source: "default" };
}

function lookUp(
  key: string,
  staticConfig: StaticConfigLookup,
  { broker, cluster }: DynamicConfigs,
): { readonly text: string; readonly source: ConfigSource } | null {
  const layers = [
    ["dynamicBroker", broker.get(key)],
    ["dynamicDefault", cluster.get(key)],
    ["staticBroker", staticConfig(key)],
  ] as const;
  for (const [source, text] of layers) {
    if (text !== undefined && text !== null) return { text, source };
  }
  return null;
}

/** Returns the configs that decide when a topic's logs are fsynced. */
export function toFlushConfig(config: TopicConfig, flushScheduler?: FlushScheduler): FlushConfig {
  return {
    flushMessages: flushLimitOf(config["flush.messages"]),
    flushMs: flushLimitOf(config["flush.ms"]),
    flushScheduler,
  };
}

/** Converts a topic config into the config of its partitions' logs. */
export function toLogConfig(config: TopicConfig, flushScheduler?: FlushScheduler): LogConfig {
  const flushMs = flushLimitOf(config["flush.ms"]) ?? Infinity;
  const isScheduled = flushScheduler?.isRequired === true;
  return {
    segmentBytes: config[INTERNAL_SEGMENT_BYTES] ?? config["segment.bytes"],
    segmentMs: config["segment.ms"],
    indexIntervalBytes: config["index.interval.bytes"],
    segmentIndexBytes: config["segment.index.bytes"],
    flushMessages: unlessUnbounded(config["flush.messages"]),
    flushMs: isScheduled ? Infinity : flushMs,
    scheduledFlushMs: isScheduled ? flushMs : Infinity,
    maxMessageBytes: config["max.message.bytes"],
    maxDecompressedMessageBytes: config["max.decompressed.message.bytes"],
    timestampType: config["message.timestamp.type"],
    timestampBeforeMaxMs: unlessUnbounded(config["message.timestamp.before.max.ms"]),
    timestampAfterMaxMs: unlessUnbounded(config["message.timestamp.after.max.ms"]),
    segmentJitterMs: config["segment.jitter.ms"],
    compressionType: config["compression.type"],
    compressionLevel: compressionLevelOf(config),
    cleanupPolicy: {
      compacts: config["cleanup.policy"].includes("compact"),
      deletes: config["cleanup.policy"].includes("delete"),
    },
    retentionMs: unlessNegative(config["retention.ms"]),
    retentionBytes: unlessNegative(config["retention.bytes"]),
    deleteRetentionMs: config["delete.retention.ms"],
    fileDeleteDelayMs: config["file.delete.delay.ms"],
    minCleanableDirtyRatio: config["min.cleanable.dirty.ratio"],
    minCompactionLagMs: config["min.compaction.lag.ms"],
    maxCompactionLagMs: unlessUnbounded(config["max.compaction.lag.ms"]),
  };
}

/**
 * Returns the compression level for the topic's codec, or null if levels do not apply: our lz4 has
 * a single level and snappy has none.
 */
function compressionLevelOf(config: TopicConfig): number | null {
  switch (config["compression.type"]) {
    case "gzip":
      return config["compression.gzip.level"];
    case "zstd":
      return config["compression.zstd.level"];
    default:
      return null;
  }
}

/** Maps a negative value, which means unlimited, to Infinity. */
function unlessNegative(value: number): number {
  return value < 0 ? Infinity : unlessUnbounded(value);
}

function unlessUnbounded(value: number): number {
  return value >= Number.MAX_SAFE_INTEGER ? Infinity : value;
}

/**
 * Checks for conflicts that validating each value on its own cannot find. Returns Kafka's error
 * message, or null.
 */
function conflict(config: TopicConfig): string | null {
  const minLagMs = config["min.compaction.lag.ms"];
  const maxLagMs = config["max.compaction.lag.ms"];
  if (minLagMs > maxLagMs) {
    return (
      "conflict topic config setting min.compaction.lag.ms " +
      `(${minLagMs}) > max.compaction.lag.ms (${maxLagMs})`
    );
  }
  if (config["remote.storage.enable"]) {
    return (
      "Tiered Storage functionality is disabled in the broker. " +
      "Topic cannot be configured with remote log storage."
    );
  }
  return null;
}
