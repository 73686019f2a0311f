import type { RecordedFault } from "../../../timeline/source.ts";
import type { Send } from "./sends.ts";

/** Kafka's default for a topic without a `max.message.bytes` of its own. */
const DEFAULT_MAX_MESSAGE_BYTES = 1_048_588;

/** A fault that has lowered a topic's `max.message.bytes`, and the time at which that was raised again. */
export interface LowLimit {
  readonly fault: RecordedFault;
  readonly endMs: number;
}

export function lowLimitsOf(faults: readonly RecordedFault[]): LowLimit[] {
  const limits = faults.flatMap((fault) => {
    const value = fault.change?.config["max.message.bytes"];
    return value === undefined ? [] : { fault, bytes: Number(value ?? DEFAULT_MAX_MESSAGE_BYTES) };
  });
  return limits.flatMap(({ fault, bytes }, index) => {
    const next = limits
      .slice(index + 1)
      .find((each) => each.fault.change?.topic === fault.change?.topic);
    return next !== undefined && bytes < next.bytes ? { fault, endMs: next.fault.startMs } : [];
  });
}

export function hasRejected({ fault, endMs }: LowLimit, { error, topic, resultMs }: Send): boolean {
  const isDuring = fault.startMs <= resultMs && resultMs < endMs;
  return error === "MESSAGE_TOO_LARGE" && topic === fault.change?.topic && isDuring;
}
