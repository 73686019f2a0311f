import { ERRORS } from "./table.ts";

/** The name of a Kafka error code, including NONE. */
export type ErrorName = keyof typeof ERRORS;

const nameByCode = new Map<number, ErrorName>(
  Object.entries(ERRORS).map(([name, [code]]) => [code, name as ErrorName]),
);

/** Returns the int16 wire code of an error. */
export function errorCode(name: ErrorName): number {
  return ERRORS[name][0];
}

/** Returns the name of an error code, or UNKNOWN_SERVER_ERROR if the code is unknown. */
export function errorName(code: number): ErrorName {
  return nameByCode.get(code) ?? "UNKNOWN_SERVER_ERROR";
}

/** Parses an error name. Returns UNKNOWN_SERVER_ERROR if the name is unknown. */
export function errorNamed(text: string): ErrorName {
  return Object.hasOwn(ERRORS, text) ? (text as ErrorName) : "UNKNOWN_SERVER_ERROR";
}

/** Whether Kafka's clients retry a request that failed with the error. */
export function isRetriable(name: ErrorName): boolean {
  return ERRORS[name][1];
}

/** Returns Kafka's default message for an error. */
export function errorMessage(name: ErrorName): string {
  return ERRORS[name][2];
}

/** Returns all error names, in table order. */
export function errorNames(): readonly ErrorName[] {
  return [...nameByCode.values()];
}

/**
 * An error that is returned to the client as a Kafka error code. The name determines the code and
 * whether it is retriable.
 */
export class KafkaError extends Error {
  override readonly name = "KafkaError";
  readonly errorName: ErrorName;
  readonly code: number;
  readonly retriable: boolean;

  /** Creates the error. `message` defaults to Kafka's standard text for it. */
  constructor(name: ErrorName, message?: string, options?: ErrorOptions) {
    super(message ?? errorMessage(name), options);
    this.errorName = name;
    this.code = ERRORS[name][0];
    this.retriable = ERRORS[name][1];
  }
}

/** The reason that bytes could not be decoded or a value could not be encoded. */
export type ProtocolErrorKind =
  /** The input ends before the message does. */
  | "truncated"
  /**
   * The input violates the schema: an invalid length, boolean, varint or null, or trailing bytes.
   */
  | "malformed"
  /** The input exceeds a size or memory limit. */
  | "too-large"
  /** An int64 that is decoded as a number lies beyond ±(2^53 - 1). */
  | "unsafe-int64"
  /** The message does not have the requested version. */
  | "unsupported-version"
  /** The value lacks a required field, or has one that its type or the version cannot represent. */
  | "not-encodable";

/** A failure to decode or encode a message. It is the only error that the codec throws. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
  readonly kind: ProtocolErrorKind;

  constructor(kind: ProtocolErrorKind, message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}

/** Whether `error` is a KafkaError CORRUPT_MESSAGE. */
export function isCorruptMessage(error: unknown): error is KafkaError {
  return error instanceof KafkaError && error.errorName === "CORRUPT_MESSAGE";
}
