/** A 64-bit config value, held both as exact text and as a JavaScript number. */
export interface LongSetting {
  readonly text: string;
  /** The numeric value, clamped to ±(2^53 - 1). */
  readonly value: number;
}

/** The names of Kafka's ConfigDef.Type, in lower case. */
export type ConfigKind =
  | "boolean"
  | "string"
  | "int"
  | "short"
  | "long"
  | "double"
  | "list"
  | "class"
  | "password";

/** Parses, validates and formats the values of one config type. */
export interface ConfigType<T> {
  readonly kind: ConfigKind;
  /** Describes the valid values, phrased to follow "must be". */
  readonly allowed: string;
  /**
   * Parses and validates `text`. Throws ConfigValueError with the message that Kafka's ConfigDef
   * would give.
   */
  parse(name: string, text: string): T;
  /** Formats a value in the normalized form that Kafka's DescribeConfigs reports. */
  format(value: T): string;
}

/** An invalid config value. The message matches Kafka's ConfigException. */
export class ConfigValueError extends Error {
  override readonly name = "ConfigValueError";
}

/** The inclusive range of a numeric config. An omitted bound defaults to the limit of the type. */
export interface Bounds {
  readonly min?: number;
  readonly max?: number;
  /** One additional valid value outside the range. */
  readonly or?: number;
}

const LONG_MAX = 2n ** 63n - 1n;

/** Long.MAX_VALUE as text. Many Kafka configs use it to mean "never" or "unlimited". */
export const LONG_MAX_TEXT = String(LONG_MAX);

export const BOOLEAN: ConfigType<boolean> = {
  kind: "boolean",
  allowed: "true or false",
  parse: (name, text) => {
    const lower = text.trim().toLowerCase();
    if (lower === "true") return true;
    if (lower === "false") return false;
    throw invalid(name, text, "Expected value to be either true or false");
  },
  format: String,
};

/** Returns the config type for 32-bit integers within `bounds`. */
export function intType(bounds: Bounds): ConfigType<number> {
  const type = integerType("int", 2n ** 31n - 1n, bounds);
  return { ...type, parse: (name, text) => type.parse(name, text).value, format: String };
}

/** Returns the config type for 16-bit integers within `bounds`. */
export function shortType(bounds: Bounds): ConfigType<number> {
  const type = integerType("short", 2n ** 15n - 1n, bounds);
  return { ...type, parse: (name, text) => type.parse(name, text).value, format: String };
}

/** Returns the config type for 64-bit integers within `bounds`. */
export function longType(bounds: Bounds): ConfigType<LongSetting> {
  return integerType("long", LONG_MAX, bounds);
}

/** Returns the config type for floating-point numbers within `bounds`. */
export function doubleType(bounds: Bounds): ConfigType<number> {
  const { min = -Infinity, max = Infinity } = bounds;
  return {
    kind: "double",
    allowed:
      min === -Infinity
        ? "a number"
        : max === Infinity
          ? `a number of at least ${min}`
          : `a number from ${min} to ${max}`,
    parse: (name, text) => {
      // Java's Double.parseDouble accepts a type suffix.
      const digits = text.trim().replace(/[dDfF]$/, "");
      const value = /^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$/.test(digits) ? Number(digits) : NaN;
      if (Number.isNaN(value)) throw invalid(name, text, "Not a number of type DOUBLE");
      checkBounds(name, javaDouble(value), value, bounds);
      return value;
    },
    format: javaDouble,
  };
}

/** The config type for arbitrary strings. */
export const STRING: ConfigType<string> = textType("string", "a string");

/** The config type for Java class names. */
export const CLASS: ConfigType<string> = textType("class", "a class name");

/** The config type for secrets, whose values DescribeConfigs never returns. */
export const PASSWORD: ConfigType<string> = textType("password", "a string");

export function oneOfType<const T extends string>(values: readonly T[]): ConfigType<T> {
  return {
    kind: "string",
    allowed: `one of ${values.join(", ")}`,
    parse: (name, text) => findValue(name, text.trim(), values),
    format: (value) => value,
  };
}

/** Returns the config type for one of `values`, matched case-insensitively. */
export function anyCaseType(values: readonly string[]): ConfigType<string> {
  return {
    kind: "string",
    allowed: `one of ${values.join(", ")}`,
    parse: (name, text) => {
      const upper = text.trim().toUpperCase();
      if (values.some((value) => value.toUpperCase() === upper)) return text.trim();
      const reason = `String must be one of (case insensitive): ${values.join(", ")}`;
      throw invalid(name, text, reason);
    },
    format: (value) => value,
  };
}

/**
 * Returns the config type for a comma-separated list of non-empty items, optionally restricted to
 * `values`. Whitespace around items is ignored.
 */
export function listType<const T extends string = string>(
  values?: readonly T[],
): ConfigType<readonly T[]> {
  return {
    kind: "list",
    allowed:
      values === undefined
        ? "a comma-separated list without empty items"
        : `a comma-separated list of ${values.join(", ")}`,
    parse: (name, text) => {
      const items = javaSplit(text);
      if (items.includes("")) {
        throw new ConfigValueError(`Configuration '${name}' values must not be empty.`);
      }
      return values === undefined
        ? (items as T[]) // Safe: without `values`, T is string.
        : items.map((item) => findValue(name, item, values));
    },
    format: (items) => items.join(","),
  };
}

/**
 * The config type of the `*.replication.throttled.replicas` topic configs: `*`, or a list of
 * `partition:broker` pairs.
 */
export const THROTTLED_REPLICAS: ConfigType<readonly string[]> = {
  kind: "list",
  allowed: "* or a list of partition:broker pairs",
  parse: (name, text) => {
    const items = javaSplit(text);
    const isWildcard = items.length === 1 && items[0] === "*";
    if (isWildcard || items.every((item) => /^\d+:\d+$/.test(item))) return items;
    throw invalid(
      name,
      `[${items.join(", ")}]`,
      `${name} must be the literal '*' or a list of replicas in the following format: ` +
        "[partitionId]:[brokerId],[partitionId]:[brokerId],...",
    );
  },
  format: (items) => items.join(","),
};

/** Splits a comma-separated list, dropping empty items. */
export function splitList(text: string): readonly string[] {
  return javaSplit(text).filter((item) => item !== "");
}

export function invalid(name: string, text: string, reason: string): ConfigValueError {
  return new ConfigValueError(`Invalid value ${text} for configuration ${name}: ${reason}`);
}

function javaSplit(text: string): string[] {
  const trimmed = text.trim();
  return trimmed === "" ? [] : trimmed.split(/\s*,\s*/);
}

function textType(kind: ConfigKind, allowed: string): ConfigType<string> {
  return { kind, allowed, parse: (_name, text) => text.trim(), format: (value) => value };
}

function integerType(
  kind: "int" | "short" | "long",
  typeMax: bigint,
  bounds: Bounds,
): ConfigType<LongSetting> {
  const bottom = bounds.min === undefined ? -typeMax - 1n : BigInt(bounds.min);
  const top = bounds.max === undefined ? typeMax : BigInt(bounds.max);
  const extraValue = bounds.or === undefined ? "" : `, or ${bounds.or}`;
  return {
    kind,
    allowed: `an integer from ${bottom} to ${top}${extraValue}`,
    parse: (name, text) => {
      const digits = text.trim();
      const exact = /^[+-]?\d+$/.test(digits) ? BigInt(digits.replace(/^\+/, "")) : null;
      if (exact === null || exact < -typeMax - 1n || exact > typeMax) {
        throw invalid(name, text, `Not a number of type ${kind.toUpperCase()}`);
      }
      const value = clamp(exact);
      checkBounds(name, String(exact), value, bounds);
      return { text: String(exact), value };
    },
    format: ({ text }) => text,
  };
}

function clamp(exact: bigint): number {
  if (exact > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER;
  if (exact < BigInt(Number.MIN_SAFE_INTEGER)) return Number.MIN_SAFE_INTEGER;
  return Number(exact);
}

function checkBounds(name: string, text: string, value: number, bounds: Bounds): void {
  const { min = -Infinity, max = Infinity, or } = bounds;
  if (value === or || (value >= min && value <= max)) return;
  if (or !== undefined) {
    throw invalid(name, text, `Value must be between ${min} and ${max} or equal to ${or}`);
  }
  throw invalid(
    name,
    text,
    value < min ? `Value must be at least ${min}` : `Value must be no more than ${max}`,
  );
}

function findValue<T extends string>(name: string, text: string, values: readonly T[]): T {
  const value = values.find((allowed) => allowed === text);
  if (value !== undefined) return value;
  throw invalid(name, text, `String must be one of: ${values.join(", ")}`);
}

/** Formats a number like Java's Double.toString. */
function javaDouble(value: number): string {
  const size = Math.abs(value);
  if (size === 0 || (size >= 1e-3 && size < 1e7)) {
    return Number.isInteger(value) ? `${value}.0` : String(value);
  }
  const [digits = "", exponent = ""] = value.toExponential().split("e");
  return `${digits.includes(".") ? digits : `${digits}.0`}E${Number(exponent)}`;
}
