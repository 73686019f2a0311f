import type { RunEvent, SinkContentsEvent } from "../../../../../src/timeline/run-events.ts";
import { eventsOfRun } from "./scripted-run.ts";

/** How a run differs from one that accepted its ids in one order, and has found them in a file. */
export interface DeliveryChanges {
  readonly sink?: Partial<SinkContentsEvent> & { readonly topic?: string };
  readonly input?: {
    readonly ids?: readonly string[];
    readonly acceptedMs?: readonly number[];
    readonly partitions?: readonly number[];
    readonly hasDriver?: boolean;
    /** Whether the feed writes to the topic `orders`, instead of stdin. */
    readonly isTopic?: boolean;
  };
  /** The run's other events. Its inputs are the first of the ids. */
  readonly runEvents?: readonly RunEvent[];
}

const STDIN = { name: "stdin", topic: null };
export const IDS = ["101", "102", "103", "104"];

/** Returns the request to audit a run whose sink has an identical output for each element of `inputs`. */
export function delivered(inputs: readonly number[], changes: DeliveryChanges = {}) {
  const { ids = IDS, acceptedMs = [], partitions = [], hasDriver = false } = changes.input ?? {};
  const { topic = null, ...contents } = changes.sink ?? {};
  const sink = "file:out";
  let usedCount = 0;
  const events = (changes.runEvents ?? eventsOfRun()).map((event): RunEvent => {
    if (event.kind === "description") {
      const source = { ...event.source, ...(changes.input?.isTopic !== true && STDIN), hasDriver };
      return { ...event, source, sinks: [{ name: sink, topic, isAlternative: false }] };
    }
    if (event.kind === "input") return { ...event, id: ids[usedCount++]! };
    return event.kind === "sink-read" ? { ...event, sink } : event;
  });
  const accepted = ids.map((id, index): RunEvent => {
    const timeMs = acceptedMs[index] ?? 1002 + index;
    return { kind: "input", timeMs, id, partition: partitions[index] ?? 0 };
  });
  const zeros = inputs.map(() => 0);
  const runEvents: RunEvent[] = [
    ...events,
    ...accepted.slice(usedCount),
    {
      kind: "sink-contents",
      timeMs: events.at(-1)?.timeMs ?? 0,
      sink,
      inputs,
      partitions: zeros,
      offsets: [],
      digests: zeros,
      gaps: [],
      error: null,
      ...contents,
    },
  ];
  return { runEvents };
}
