/**
 * A violated internal invariant, which means a bug. Only the active controller and the test kit's
 * audit catch it; anywhere else the process exits (see "Errors and assertions" in docs/internals/conventions.md).
 */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
  readonly details: unknown;

  constructor(message: string, details?: unknown) {
    super(details === undefined ? message : `${message}: ${describe(details)}`);
    this.details = details;
  }
}

/**
 * Throws InvariantError unless `condition` holds. Assertions stay enabled in production, so pass a
 * constant message; `details` is evaluated only on failure.
 */
export function assert(
  condition: boolean,
  message: string,
  details?: () => unknown,
): asserts condition {
  if (!condition) throw new InvariantError(message, details?.());
}

/** Returns `value`, or throws InvariantError if it is null or undefined. */
export function must<T>(value: T | undefined | null, message: string): T {
  if (value === undefined || value === null) throw new InvariantError(message);
  return value;
}

/** Marks the default branch of an exhaustive `switch`. Throws InvariantError if it is reached. */
export function unreachable(value: never): never {
  throw new InvariantError("Unreachable case", value);
}

function describe(details: unknown): string {
  return JSON.stringify(details, (_key, value: unknown) =>
    typeof value === "bigint" ? `${value}n` : value,
  );
}
