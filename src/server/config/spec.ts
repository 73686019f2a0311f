import {
  anyCaseType,
  BOOLEAN,
  type Bounds,
  CLASS,
  type ConfigType,
  doubleType,
  intType,
  listType,
  type LongSetting,
  longType,
  oneOfType,
  PASSWORD,
  shortType,
  STRING,
} from "./types.ts";

/**
 * Whether a config can be updated at run time, and if so per broker or also cluster-wide (KIP-226).
 */
export type UpdateMode = "read-only" | "per-broker" | "cluster-wide";

/**
 * The definition of one config key: its type, default, documentation and update mode. Corresponds
 * to Kafka's ConfigDef.ConfigKey.
 */
export interface ConfigSpec<T> {
  readonly type: ConfigType<T>;
  /** The default value as Kafka prints it; null if the key has no default. */
  readonly defaultText: string | null;
  /** The value used when the key is not set and has no default in Kafka. */
  readonly fallbackText?: string;
  /** Kafka's default, if Holdfast's deliberately differs (see docs/reference/differences.md). */
  readonly kafkaDefaultText?: string;
  /** The documentation shown by DescribeConfigs, `--help-config` and the reference page. */
  readonly doc: string;
  /** Why Holdfast ignores the key, if it does. */
  readonly noEffectReason?: string;
  readonly updateMode: UpdateMode;
  /**
   * Whether the key is internal in Kafka. Internal keys are left out of the documentation, and of
   * DescribeConfigs unless they are set.
   */
  readonly isInternal: boolean;
}

type Optional<T> = ConfigSpec<T | null>;

/** Defines a 32-bit integer config. */
export function int(defaultValue: number, bounds: Bounds, doc = ""): ConfigSpec<number> {
  return spec(intType(bounds), String(defaultValue), doc);
}

/** Defines a 32-bit integer config that is null if not set. */
export function optionalInt(bounds: Bounds, doc = ""): Optional<number> {
  return optional(intType(bounds), doc);
}

/** Defines a 16-bit integer config. */
export function short(defaultValue: number, bounds: Bounds, doc = ""): ConfigSpec<number> {
  return spec(shortType(bounds), String(defaultValue), doc);
}

/** Defines a 64-bit integer config. */
export function long(
  defaultValue: number | string,
  bounds: Bounds,
  doc = "",
): ConfigSpec<LongSetting> {
  return spec(longType(bounds), String(defaultValue), doc);
}

/** Defines a 64-bit integer config that is null if not set. */
export function optionalLong(bounds: Bounds, doc = ""): Optional<LongSetting> {
  return optional(longType(bounds), doc);
}

/** Defines a floating-point config. */
export function double(defaultValue: number, bounds: Bounds, doc = ""): ConfigSpec<number> {
  const type = doubleType(bounds);
  return spec(type, type.format(defaultValue), doc);
}

export function boolean(defaultValue: boolean, doc = ""): ConfigSpec<boolean> {
  return spec(BOOLEAN, String(defaultValue), doc);
}

export function oneOf<const T extends string>(
  defaultValue: T,
  values: readonly T[],
  doc = "",
): ConfigSpec<T> {
  return spec(oneOfType(values), defaultValue, doc);
}

/** Defines an enumerated config that is null if not set or empty. */
export function optionalOneOf<const T extends string>(values: readonly T[], doc = ""): Optional<T> {
  return optional(oneOfType(values), doc);
}

/** Defines an enumerated config that is matched case-insensitively. */
export function anyCase(
  defaultValue: string,
  values: readonly string[],
  doc = "",
): ConfigSpec<string> {
  return spec(anyCaseType(values), defaultValue, doc);
}

export function string(defaultValue: string, doc = ""): ConfigSpec<string> {
  return spec(STRING, defaultValue, doc);
}

export function optionalString(doc = ""): Optional<string> {
  return optional(STRING, doc);
}

export function className(defaultValue: string, doc = ""): ConfigSpec<string> {
  return spec(CLASS, defaultValue, doc);
}

export function optionalClass(doc = ""): Optional<string> {
  return optional(CLASS, doc);
}

export function password(doc = ""): Optional<string> {
  return optional(PASSWORD, doc);
}

/** Defines a comma-separated list config, optionally restricted to `values`. */
export function list<const T extends string = string>(
  defaultText: string,
  doc = "",
  values?: readonly T[],
): ConfigSpec<readonly T[]> {
  return spec(listType(values), defaultText, doc);
}

/** Marks a config as dynamically updatable, both per broker and as a cluster-wide default. */
export function clusterWide<T>(key: ConfigSpec<T>): ConfigSpec<T> {
  return { ...key, updateMode: "cluster-wide" };
}

/** Marks a config as dynamically updatable for individual brokers only. */
export function perBroker<T>(key: ConfigSpec<T>): ConfigSpec<T> {
  return { ...key, updateMode: "per-broker" };
}

export function internal<T>(key: ConfigSpec<T>): ConfigSpec<T> {
  return { ...key, isInternal: true };
}

/**
 * Marks a config that has no default in Kafka. The given default is still used, but DescribeConfigs
 * does not report it.
 */
export function withoutDefault<T>(key: ConfigSpec<T>): ConfigSpec<T> {
  return { ...key, defaultText: null, fallbackText: key.defaultText ?? "" };
}

/** Records Kafka's default for a config whose default in Holdfast deliberately differs. */
export function withKafkaDefault<T>(kafkaDefaultText: string, key: ConfigSpec<T>): ConfigSpec<T> {
  return { ...key, kafkaDefaultText };
}

function spec<T>(type: ConfigType<T>, defaultText: string, doc = ""): ConfigSpec<T> {
  return { type, defaultText, doc, updateMode: "read-only", isInternal: false };
}

/** Defines a config that is null if not set. For non-numeric types an empty value is also null. */
function optional<T>(type: ConfigType<T>, doc = ""): Optional<T> {
  const isNumber = ["int", "long"].includes(type.kind);
  return {
    type: {
      ...type,
      parse: (name, text) => (text.trim() === "" && !isNumber ? null : type.parse(name, text)),
      format: (value) => (value === null ? "" : type.format(value)),
    },
    defaultText: null,
    doc,
    updateMode: "read-only",
    isInternal: false,
  };
}
