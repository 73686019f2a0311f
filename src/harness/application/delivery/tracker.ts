import { randomInt } from "node:crypto";
import {
  type Delivery,
  FEED_CLIENT_ID,
  type OutputLine,
  type SinkContents,
} from "../../timeline/observations.ts";
import { type Clock, delay, SystemClock } from "../../../base/clock.ts";
import type { ClusterClient } from "../../../client/cluster-client.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { RecordPositions } from "../../../client/group-lag.ts";
import { within } from "../../../client/wait.ts";
import { isExternal } from "../../targets/external/options.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import type { FeedControl } from "../../faults/application.ts";
import type { RunOptions } from "../../engine/options.ts";
import { AcceptedIds, FIRST_FED_ID } from "./common/accepted-ids.ts";
import { Arrivals } from "./common/arrivals.ts";
import { feedControlOf } from "./feeds/control.ts";
import type { Feed } from "./feeds/feed.ts";
import { Feeder } from "./feeds/feeder.ts";
import { FileFeed } from "./feeds/file.ts";
import { HttpFeed } from "./feeds/http.ts";
import { StdinFeed } from "./feeds/stdin.ts";
import { TcpFeed } from "./feeds/tcp.ts";
import { TopicFeed } from "./feeds/topic.ts";
import { emptyFile, LineFile } from "./common/line-file.ts";
import { OutputMatcher } from "./common/output-matcher.ts";
import { ExecSink } from "./sinks/exec.ts";
import { FileSink } from "./sinks/file.ts";
import { HttpSink } from "./sinks/http.ts";
import type { Sink } from "./sinks/sink.ts";
import { StdoutSink } from "./sinks/stdout.ts";
import { TopicSink } from "./sinks/topic.ts";
import { type FinalRead, SinkWatcher } from "./sinks/watcher.ts";
import { type DeliverySpec, deliverySpecOf, type FeedSpec, type SinkSpec } from "./spec.ts";
import { reasonOf } from "./common/text.ts";
import type { EventSink } from "../../timeline/writer.ts";

export interface DeliveryTrackerDependencies {
  readonly timeline: EventSink;
  readonly options: RunOptions;
  /** Creates a client for the cluster with this client id. The tracker closes it. */
  readonly connect: (clientId: string) => ClusterClient;
  /** Writes a line, given without a line break, to the stdin of a running instance. Resolves with whether it was written. */
  readonly writeStdin: (line: string) => Promise<boolean>;
  /** Whether the run waits for every id, so that more input is of no use while one is late. */
  readonly catchUp?: boolean;
  readonly clock?: Clock;
}

/** The state of the delivery during a run. */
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

/** How long `poll` waits for the sinks. A slower read goes on, and a later poll has its result. */
const POLL_TIMEOUT_MS = 1_000;
/** With `catchUp`, the feed slows down while an id has been pending for this long. */
const LATE_MS = 6_000;
/** How long the application gets to read the rest of a TCP feed before a restart. */
const SOCKET_DRAIN_MS = 1_000;

/** Supplies a run's input, and tracks which ids the application has accepted and which have reached a sink. */
export class DeliveryTracker {
  readonly #spec: DeliverySpec;
  readonly #clock: Clock;
  readonly #catchUp: boolean;
  readonly #accepted: AcceptedIds;
  readonly #arrivals = new Arrivals();
  readonly #feed: Feed | null;
  readonly #feeder: Feeder | null;
  readonly #acceptedOutput: OutputMatcher | null;
  readonly #acceptedFile: LineFile | null;
  readonly #sinks: readonly {
    readonly spec: SinkSpec;
    readonly sink: Sink;
    readonly watcher: SinkWatcher;
  }[];
  /** The reads of the accepted file, one after the other. */
  #acceptedRead = Promise.resolve();
  #acceptedError: string | null = null;
  #isPrepared = false;
  #finished: Promise<Delivery | null> | null = null;

  /** Throws ClusterError INVALID_ARGUMENT if the options are invalid. */
  constructor(dependencies: DeliveryTrackerDependencies) {
    const { options, timeline, clock = new SystemClock() } = dependencies;
    this.#spec = deliverySpecOf(options);
    this.#clock = clock;
    this.#catchUp = dependencies.catchUp === true;
    const { feed: feedSpec, accepted: source, rate } = this.#spec;
    const accepted = new AcceptedIds(feedSpec === null ? "reported" : "fed", timeline);
    const feed = feedSpec && feedOf(feedSpec, this.#spec, dependencies);
    const firstId = randomInt(FIRST_FED_ID.min, FIRST_FED_ID.max);
    this.#accepted = accepted;
    this.#feed = feed;
    this.#feeder = feed && new Feeder({ feed, accepted, clock, firstId, rate });
    this.#acceptedOutput = source?.kind === "stdout" ? new OutputMatcher(source.pattern) : null;
    this.#acceptedFile = source?.kind === "file" ? new LineFile(source.path) : null;
    this.#sinks = this.#spec.sinks.map((spec) => {
      const sink = sinkOf(spec, clock, dependencies);
      return {
        spec,
        sink,
        watcher: new SinkWatcher({
          spec,
          sink,
          accepted,
          arrivals: this.#arrivals,
          clock,
          timeline,
        }),
      };
    });
  }

  /** The means by which scenarios steer the feed, if it writes to a topic. */
  get feedControl(): FeedControl | undefined {
    const [feed, feeder] = [this.#feed, this.#feeder];
    if (!(feed instanceof TopicFeed) || feeder === null) return undefined;
    const arrivals = this.#sinks.length > 0 ? this.#arrivals : null;
    return feedControlOf({ feed, feeder, accepted: this.#accepted, arrivals, clock: this.#clock });
  }

  /** The number of partitions of a topic feed, or 0. */
  get fedPartitionCount(): number {
    return this.#feed instanceof TopicFeed ? this.#feed.partitionCount : 0;
  }

  /** The accepted records of a topic feed. The lists grow. */
  get fedRecords(): RecordPositions | null {
    const [{ feed }, { lanes: partitions, offsets }] = [this.#spec, this.#accepted];
    return feed?.kind === "topic" ? { topic: feed.topic, partitions, offsets } : null;
  }

  /**
   * Runs before the application starts. Creates the feed's topic, empties the feed's file and the accepted
   * file, and notes what the sinks already hold. Rejects with ClusterError START_FAILED.
   */
  async prepare(): Promise<void> {
    const { feed, accepted } = this.#spec;
    if (feed !== null) await preparing(feed.name, this.#feed?.prepare?.());
    if (accepted?.kind === "file") await preparing(accepted.name, emptyFile(accepted.path));
    for (const { spec, sink } of this.#sinks) {
      // The old result of a query cannot have this run's fed ids.
      if (feed === null || sink.oldLines === undefined)
        await preparing(spec.name, sink.prepare?.());
    }
    this.#isPrepared = true;
  }

  /** Takes every line of the application's output. */
  onOutput(line: OutputLine): void {
    const matcher = this.#acceptedOutput;
    if (matcher !== null) {
      for (const id of matcher.capturesOf(line))
        this.#accepted.add(id, line.timeMs, { lane: matcher.laneOf(line) });
    }
    for (const { sink } of this.#sinks) sink.onOutput?.(line);
  }

  /** Starts the feed, if there is one. An input that fails is just not accepted. */
  startFeed(): void {
    if (this.#sinks.length > 0) this.#feeder?.onProgress(0, -1);
    this.#feeder?.start();
  }

  /**
   * Runs a graceful shutdown of the application. A TCP feed pauses before and during it, as behind a load
   * balancer: a line counts as accepted once it is written, but is lost with a socket that the application has not read.
   */
  async duringShutdown(shutdown: () => Promise<void>): Promise<void> {
    if (this.#feeder === null || this.#spec.feed?.kind !== "tcp") return shutdown();
    this.#feeder.isPaused = true;
    try {
      await delay(this.#clock, SOCKET_DRAIN_MS);
      await shutdown();
    } finally {
      this.#feeder.isPaused = false;
    }
  }

  /** Stops the feed for good. Resolves when no input is in flight, and abandons those that take too long. */
  async stopFeed(): Promise<void> {
    await this.#feeder?.stop();
  }

  /** Reads what is new in the accepted file and the sinks. The feed adapts to the result. Never rejects. */
  async poll(): Promise<DeliveryProgress> {
    const watchers = this.#sinks.map(({ watcher }) => watcher);
    // Before `prepare`, the accepted file and the sinks may hold the ids of an earlier run.
    if (this.#isPrepared) {
      const reading = this.#readAcceptedFile().then(() =>
        Promise.all(watchers.map((each) => each.poll())),
      );
      await within(POLL_TIMEOUT_MS, reading, this.#clock);
    }
    const { count: arrived, lastIndex: lastArrivedIndex } = this.#arrivals;
    if (watchers.length > 0) this.#adaptFeed();
    return {
      accepted: this.#accepted.ids.length,
      arrived,
      arrivals: watchers.reduce((sum, { arrivalCount }) => sum + arrivalCount, 0),
      firstPendingIndex: this.#arrivals.firstPendingIndex,
      lastArrivedIndex,
      feedError: this.#feeder?.error ?? this.#acceptedError,
      sinkError: watchers.find(({ error }) => error !== null)?.error ?? null,
    };
  }

  /** Returns how many of the first `count` accepted ids have not arrived. */
  countPending(count: number): number {
    let pendingCount = 0;
    for (let index = this.#arrivals.firstPendingIndex; index < count; index += 1)
      if (!this.#arrivals.has(index)) pendingCount += 1;
    return pendingCount;
  }

  /**
   * Runs after the application has stopped, and closes the tracker. It reads each sink again from the beginning,
   * because a record that a poll saw may have been truncated since. Returns null if there is no `expect`.
   */
  finish(): Promise<Delivery | null> {
    return (this.#finished ??= this.#finish());
  }

  #adaptFeed(): void {
    if (this.#feeder === null) return;
    const { count, lastIndex, firstPendingIndex } = this.#arrivals;
    const pendingSinceMs = this.#accepted.acceptedMs[firstPendingIndex] ?? Infinity;
    this.#feeder.onProgress(count, lastIndex);
    this.#feeder.isSlowed = this.#catchUp && this.#clock.wallMs() > pendingSinceMs + LATE_MS;
  }

  async #finish(): Promise<Delivery | null> {
    await this.stopFeed();
    await this.#readAcceptedFile();
    const source = this.#spec.feed ?? this.#spec.accepted;
    if (source === null || this.#sinks.length === 0) return null;
    const reads = await Promise.all(this.#sinks.map(({ watcher }) => watcher.finish()));
    const { ids, acceptedMs, lanes, offsets } = this.#accepted;
    const inputTopic = source.kind === "topic" ? source.topic : null;
    return {
      source: source.name,
      inputTopic,
      ids,
      acceptedMs,
      lanes,
      offsets,
      sinks: this.#withErrors(reads),
    };
  }

  /** Gives a sink an error if one of its caveats concerns an id that no sink has, or if the accepted ids are incomplete. */
  #withErrors(reads: readonly FinalRead[]): SinkContents[] {
    const found = new Arrivals();
    for (const { contents } of reads) for (const index of contents.indexes) found.add(index);
    const hasMissingId = (text: string) =>
      this.#accepted.find(text).some((index) => !found.has(index));
    const isComplete = found.count === this.#accepted.ids.length;
    return reads.map(({ contents, caveats }) => {
      const caveat = isComplete
        ? undefined
        : caveats.find(({ texts }) => texts?.some(hasMissingId) ?? true);
      return {
        ...contents,
        error: contents.error ?? this.#acceptedError ?? caveat?.reason ?? null,
      };
    });
  }

  /** An incomplete last line never counts: the beginning of an id would be reported as missing. */
  #readAcceptedFile(): Promise<void> {
    this.#acceptedRead = this.#acceptedRead.then(async () => {
      const timeMs = this.#clock.wallMs();
      try {
        await this.#acceptedFile?.read((line) =>
          this.#accepted.add(line.trim(), timeMs, { lane: 0 }),
        );
        this.#acceptedError = null;
      } catch (cause) {
        this.#acceptedError = `Cannot read the accepted ids: ${reasonOf(cause)}.`;
      }
    });
    return this.#acceptedRead;
  }
}

function feedOf(
  feed: FeedSpec,
  { templates }: DeliverySpec,
  { options, connect, writeStdin }: DeliveryTrackerDependencies,
): Feed {
  switch (feed.kind) {
    case "topic":
      return new TopicFeed(connect(FEED_CLIENT_ID), feed.topic, templates, {
        mayCreate: !isExternal(options),
      });
    case "http":
      return new HttpFeed(feed.url, templates);
    case "file":
      return new FileFeed(feed.path, templates.value);
    case "stdin":
      return new StdinFeed(writeStdin, templates.value, instanceCountOf(options));
    case "tcp":
      return new TcpFeed(feed.port, templates.value);
  }
}

function sinkOf(
  sink: SinkSpec,
  clock: Clock,
  { options, connect }: DeliveryTrackerDependencies,
): Sink {
  switch (sink.kind) {
    case "topic":
      return new TopicSink(() => connect(SUPERVISOR_CLIENT_ID), sink.topic);
    case "file":
      return new FileSink(sink.path);
    case "stdout":
      return new StdoutSink(sink.pattern);
    case "exec":
      return new ExecSink(sink.command, options.env ?? {});
    case "http":
      return new HttpSink(sink.url, clock);
  }
}

function instanceCountOf(options: RunOptions): number {
  const processes = Object.values(options.processes ?? {}).filter(({ driver }) => driver !== true);
  if (processes.length === 0) return options.instances ?? 1;
  return processes.reduce((sum, { instances = 1 }) => sum + instances, 0);
}

async function preparing(name: string, work: Promise<void> | undefined): Promise<void> {
  await work?.catch((cause: unknown) => {
    throw new ClusterError("START_FAILED", `Cannot prepare ${name}: ${reasonOf(cause)}.`, {
      cause,
    });
  });
}
