// Parsers for the values of arguments and options. They check only the syntax; the cluster checks the rest.
import { InvalidArgumentError, Option } from "commander";
import type { TopicOptions } from "../../harness/control/api/types.ts";
import { PROFILES } from "../../server/config/profiles.ts";

/** Builds the option `--profile`. */
export function profileOption(): Option {
  return new Option("--profile <name>", "With kafka: no fsync, and failover as in Apache Kafka")
    .choices(PROFILES)
    .default("durable");
}

export function parseInteger(text: string): number {
  if (!/^-?\d+$/.test(text)) throw new InvalidArgumentError("Expected an integer.");
  return Number(text);
}

export function parseNumber(text: string): number {
  if (!/^\d*\.?\d+$/.test(text)) throw new InvalidArgumentError("Expected a number.");
  return Number(text);
}

/** Adds a `KEY=VALUE` pair to those that the option already has. */
export function collectPair(
  text: string,
  pairs: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const equals = text.indexOf("=");
  if (equals <= 0) throw new InvalidArgumentError("Expected KEY=VALUE.");
  return { ...pairs, [text.slice(0, equals).trim()]: text.slice(equals + 1).trim() };
}

/** Adds a `NAME[:PARTITIONS]` topic to those that the option already has. */
export function collectTopic(
  text: string,
  topics: Readonly<Record<string, TopicOptions>> = {},
): Record<string, TopicOptions> {
  const [, name, partitions] = /^([^:]+)(?::(\d+))?$/.exec(text) ?? [];
  if (name === undefined) throw new InvalidArgumentError("Expected NAME or NAME:PARTITIONS.");
  return { ...topics, [name]: partitions === undefined ? {} : { partitions: Number(partitions) } };
}

/** Returns the seeds of a range `FROM-TO`, or 1 to N for a count N. Returns null for any other text. */
export function seedRange(text: string): number[] | null {
  const match = /^(?:(\d+)-)?(\d+)$/.exec(text);
  const [from, to] = [Number(match?.[1] ?? 1), Number(match?.[2] ?? NaN)];
  return from <= to ? Array.from({ length: to - from + 1 }, (_, index) => from + index) : null;
}
