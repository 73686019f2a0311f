// TEMPORARY: the interfaces between the parts of a run while they are being written. Each part's class
// replaces its interface here, and this file goes away.
import type { Delivery, OutputLine } from "../audit/api/observations.ts";
import type { ClusterClient } from "../client/cluster-client.ts";
import type { RunOptions } from "./options.ts";

/** `class DeliveryTracker` in src/run/delivery/tracker.ts. `deliverySpecOf(options)` in delivery/spec.ts parses its options. */
export interface DeliveryTrackerDependencies {
  readonly options: RunOptions;
  /** Creates a client for the cluster with this client id. The tracker closes it. */
  readonly connect: (clientId: string) => ClusterClient;
  /** Writes a line to the stdin of a running instance. Resolves with whether it was written. */
  readonly writeStdin: (line: string) => Promise<boolean>;
}
export interface DeliveryTracker {
  /** Before the application starts: empties `file:` feeds and accepted files, notes what the sinks already hold. */
  prepare(): Promise<void>;
  /** Every line of the application's output. */
  onOutput(line: OutputLine): void;
  /** Starts the feed, if there is one. It never throws; an input that fails is just not accepted. */
  startFeed(): void;
  /** Resolves when no input is in flight. */
  stopFeed(): Promise<void>;
  /** Reads what is new in the accepted file and the sinks, and returns the state. Bounded in time; never rejects. */
  poll(): Promise<DeliveryProgress>;
  /** After the application has stopped: reads everything to its end, closes, and returns null if there is no `expect`. */
  finish(): Promise<Delivery | null>;
}
export interface DeliveryProgress {
  readonly accepted: number;
  /** Distinct accepted ids in any sink. */
  readonly arrived: number;
  /** Records or lines with an accepted id, including duplicates. A replay of old input is progress too. */
  readonly arrivals: number;
  /** The index of the oldest accepted id that has not arrived, or `accepted` if there is none. */
  readonly firstPendingIndex: number;
  /** The index of the newest accepted id that has arrived, or -1. */
  readonly lastArrivedIndex: number;
  /** Why the last input was not accepted, such as "connect ECONNREFUSED" or "HTTP 400: ...". Null after a success. */
  readonly feedError: string | null;
  /** Why a sink could not be read this time. */
  readonly sinkError: string | null;
}
