import { expect } from "vitest";
import { SystemClock } from "../../../../../src/base/clock.ts";
import {
  type DeliveryOptions,
  deliverySpecOf,
} from "../../../../../src/run/application/delivery/spec.ts";
import {
  DeliveryTracker,
  type DeliveryTrackerDependencies,
} from "../../../../../src/run/application/delivery/tracker.ts";
import { Deliveries } from "../../../../../src/audit/checks/inputs/deliveries.ts";
import type { RunEvent, RunFact } from "../../../../../src/timeline/run-events.ts";
import type { EventReader } from "../../../../../src/timeline/writer.ts";

/** Returns a tracker whose timeline has only live readers, and adds its events to `events`. */
export function trackerOf(...args: Parameters<typeof trackerWithTimeline>): DeliveryTracker {
  return trackerWithTimeline(...args).tracker;
}

/** Like `trackerOf`, with a function that records an event of another part of the run. */
export function trackerWithTimeline(
  options: DeliveryOptions,
  dependencies: Partial<DeliveryTrackerDependencies> = {},
  events: RunEvent[] = [],
) {
  const { clock = new SystemClock() } = dependencies;
  const deliveries = new Deliveries();
  const readers: EventReader[] = [deliveries, { read: (event) => void events.push(event) }];
  const append = (fact: RunFact): void => {
    for (const reader of readers) reader.read({ timeMs: clock.wallMs(), ...fact });
  };
  const tracker = new DeliveryTracker(deliverySpecOf(options), {
    deliveries,
    timeline: {
      nowMs: () => clock.wallMs(),
      follow(reader) {
        readers.push(reader);
        return reader;
      },
      append,
    },
    clock,
    env: {},
    instanceCount: 1,
    hasDriver: false,
    connect: () => expect.unreachable(),
    schemaRegistryUrl: "",
    requestsTo: () => expect.unreachable(),
    writeStdin: () => expect.unreachable(),
    ...dependencies,
  });
  return { tracker, append };
}

/** Ends the run, and resolves with its deliveries. */
export async function finish(tracker: DeliveryTracker): Promise<DeliveryTracker["deliveries"]> {
  await tracker.finish();
  return tracker.deliveries;
}
