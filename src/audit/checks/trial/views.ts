import type { RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import { Deliveries } from "../inputs/deliveries.ts";
import { mayBeKnown } from "../verdict/known.ts";
import { Liveness } from "../liveness/liveness.ts";
import { ObservedTraffic } from "../processes/process-traffic.ts";
import { EarlyCommits } from "./early-commits.ts";

/**
 * The state of a run that several readers of its timeline share. A trial has one, and so has its audit. It gets each
 * event first, so every other reader finds it up to date.
 */
export class RunViews implements EventReader {
  readonly traffic = new ObservedTraffic();
  readonly deliveries: Deliveries = new Deliveries(() => this.liveness.firstTailInput);
  readonly liveness = new Liveness(this.traffic, this.deliveries, ({ known = [] }) =>
    mayBeKnown(known, "missing", "lost", "stalled"),
  );
  readonly commits = new EarlyCommits(this.deliveries, this.traffic);

  read(event: RunEvent): void {
    this.traffic.read(event);
    this.deliveries.read(event);
    this.liveness.read(event);
    this.commits.read(event);
  }
}
