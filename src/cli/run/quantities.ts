// The times and sizes that flags and holdfast.yaml accept.
import { InvalidArgumentError } from "commander";

export const DURATION_PATTERN = /^(?:(\d*\.?\d+)(ms|s|m|h)?|unlimited)$/;
export const SIZE_PATTERN = /^(\d+)(B|KiB|MiB|GiB)?$/;

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };
const UNITS_BYTES: Readonly<Record<string, number>> = {
  B: 1,
  KiB: 1024,
  MiB: 1024 ** 2,
  GiB: 1024 ** 3,
};

/** Returns a size in bytes. */
export function parseSize(text: string): number {
  const [, amount, unit = "B"] = SIZE_PATTERN.exec(text) ?? [];
  if (amount !== undefined) return Number(amount) * (UNITS_BYTES[unit] ?? 1);
  throw new InvalidArgumentError("Expected a size such as 4096, 64KiB, 500MiB or 2GiB.");
}

/** Returns a duration in milliseconds. A number without a unit is in seconds. */
export function parseDuration(text: string): number {
  if (text === "unlimited") return Infinity;
  const [, amount, unit = "s"] = DURATION_PATTERN.exec(text) ?? [];
  const durationMs = Number(amount) * (UNITS_MS[unit] ?? 0);
  if (durationMs > 0) return durationMs;
  throw new InvalidArgumentError('Expected a time above 0 such as 90s, 5m or 1h, or "unlimited".');
}
