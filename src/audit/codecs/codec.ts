/** A parsed schema. */
export interface ParsedSchema {
  /** Returns the encoder of a Protobuf message, or of the only type. Throws if the choice is missing or wrong. */
  encoderOf(message?: string): Encoder | Promise<Encoder>;
  /** Decodes the bytes after the schema id in Confluent's wire format. Throws if they do not fit. */
  decode(bytes: Buffer): unknown;
}

export interface Encoder {
  /** Protobuf's message indexes, which follow the schema id in Confluent's wire format. */
  readonly messageIndexes?: Buffer;
  /** Encodes a JSON text. Throws a SyntaxError, or a Mismatch. */
  encode(json: string): Buffer;
}

/** A JSON value does not fit its schema. `path` is like `.lines[0].price`, and empty for the whole value. */
export class Mismatch extends Error {
  readonly path: string;

  constructor(path: string, problem: string) {
    super(`${path === "" ? "it" : `the field ${path.replace(/^\./, "")}`} ${problem}`);
    this.path = path;
  }

  static ofType(path: string, expected: string, value: unknown): Mismatch {
    if (value === undefined) return new Mismatch(path, `is missing, and must be ${expected}`);
    return new Mismatch(path, `must be ${expected}, not ${JSON.stringify(value)}`);
  }

  static ofName(path: string, known: readonly string[]): Mismatch {
    return new Mismatch(path, `is not in the schema, which has ${known.join(", ")}`);
  }
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function mapValues(
  object: Record<string, unknown>,
  convert: (value: unknown, key: string) => unknown,
): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(object).map(([key, value]) => [key, convert(value, key)]),
  );
}

/** Reads a number, or digits in quotes: JSON has no exact numbers above 2^53. Returns undefined for anything else. */
export function integerOf(value: unknown): bigint | undefined {
  if (typeof value === "number") return Number.isSafeInteger(value) ? BigInt(value) : undefined;
  return typeof value === "string" && /^-?\d+$/.test(value) ? BigInt(value) : undefined;
}
