import { expect, test } from "vitest";
import type { RunEvent } from "../../../../../src/timeline/run-events.ts";
import { delivered } from "../support/delivered.ts";
import { Script } from "../support/script.ts";

test.for([[[0, 1, 2]], [[0, 1, 2, 3]]] as const)(
  "a sink that had %j and cannot be read at the end is inconclusive, with its last counts",
  async ([arrived]) => {
    const runEvents = delivered(arrived).runEvents.flatMap((event): RunEvent[] => {
      if (event.kind !== "sink-contents") return [event];
      const { sink, timeMs } = event;
      return [
        { kind: "sink-read", sink, timeMs, arrived, arrivalCount: arrived.length, error: null },
        { ...event, inputs: [], partitions: [], offsets: [], digests: [], error: "It is gone." },
      ];
    });
    expect(await new Script().audit({ runEvents })).toMatchObject({
      verdict: "inconclusive",
      doubts: [{ reason: "It is gone." }],
      totals: { accepted: 4, arrived: arrived.length },
    });
  },
);
