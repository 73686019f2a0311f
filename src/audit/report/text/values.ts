// How all sentences and formats write a time, offsets, a name or a fault.
import type { FaultEvent, OffsetRange } from "../../checks/results/types.ts";
import type { Finding, Quote, TraceStep } from "../model/types.ts";
import { formatCount, formatList } from "./grammar.ts";

/** For example "4.2 s". */
export function formatSeconds(durationMs: number): string {
  return `${(durationMs / 1000).toFixed(1)} s`;
}

/** The time of a trace's step or of a line of output, such as "4.215 s". */
export function formatStepTime({ timeMs }: Pick<TraceStep, "timeMs">, originMs: number): string {
  return `${((timeMs - originMs) / 1000).toFixed(3)} s`;
}

/** For example "worker: Cannot store the order (12 times)". */
export function formatQuote({ process, text, count }: Quote): string {
  return `${process}: ${text}${count === 1 ? "" : ` (${formatCount(count)} times)`}`;
}

/** For example "3-7, 12". */
export function formatOffsets(ranges: readonly OffsetRange[], maxRanges?: number): string {
  const texts = ranges.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`));
  return formatList(texts, maxRanges);
}

/** Kafka's name for a partition, such as "orders-0". It is empty for a finding without one. */
export function partitionName({ topic, partition }: Pick<Finding, "topic" | "partition">): string {
  return topic === null ? "" : `${topic}-${partition}`;
}

/** For example "Node 2 lost power (at 4.2 s, scenario unreplicated-tail)". */
export function describeFault(fault: FaultEvent, originMs: number): string {
  const scenario = fault.scenario === null ? "" : `, scenario ${fault.scenario}`;
  return `${fault.description} (at ${formatSeconds(fault.startMs - originMs)}${scenario})`;
}

/** Quotes a name that a client chose, such as a group id, and escapes its control characters. */
export function quote(name: string): string {
  return JSON.stringify(name);
}

export function acksConfig(acks: number): string {
  return `acks=${acks === -1 ? "all" : acks}`;
}
