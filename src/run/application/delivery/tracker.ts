import { randomInt } from "node:crypto";
import { delay } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import { within } from "../../../client/wait.ts";
import type { Deliveries } from "../../../audit/checks/inputs/deliveries.ts";
import {
  type Content,
  type IdFinder,
  IdMatcher,
  isSerial,
} from "../../../audit/checks/evidence/id-matcher.ts";
import { Decoder } from "../../../audit/codecs/decoder.ts";
import type { FeedControl } from "../../../faults/model/application.ts";
import type { InputFailure, OutputLine, RunEvent } from "../../../timeline/run-events.ts";
import type { TimelineWriter } from "../../../timeline/writer.ts";
import { withBrokers } from "../addresses/broker-placeholders.ts";
import { withPlaceholder } from "../addresses/dependency-option.ts";
import { filledScript } from "../execution/shell-placeholders.ts";
import type { AcceptedIds } from "./accepted.ts";
import { CheckCommand, type SentInput } from "./check-command.ts";
import type { EndpointContext } from "./common/endpoint.ts";
import { claimFile, releaseFile } from "./common/file-claim.ts";
import { RegistryClient } from "./common/registry-client.ts";
import { digestOf, reasonOf } from "./common/text.ts";
import { feedControlOf } from "./feeds/control.ts";
import type { Feed, Receipt } from "./feeds/feed.ts";
import { Feeder } from "./feeds/feeder.ts";
import { Inputs } from "./feeds/inputs.ts";
import { NEW_TOPIC_PARTITIONS } from "./feeds/topic.ts";
import { valueTextOf } from "./feeds/variants.ts";
import { SinkForms } from "./sinks/output-forms.ts";
import { SchemaFetcher } from "./sinks/schema-fetcher.ts";
import type { Sink } from "./sinks/sink.ts";
import { type OutputSearch, SinkWatcher } from "./sinks/watcher.ts";
import { checkAssignedIds, type DeliverySpec, hasOwnIds, showsDualWrites } from "./spec.ts";

export interface DeliveryTrackerDependencies extends EndpointContext {
  readonly timeline: Pick<TimelineWriter, "append" | "follow" | "nowMs">;
  /** It must follow `timeline`. */
  readonly deliveries: Deliveries;
  /** The cluster as the command of the option `check` gets it: in `{brokers}`, and in its variables. */
  readonly checkContext?: { readonly brokers: string; readonly env: EndpointContext["env"] };
  /** Whether a process that only supplies input is part of the application. */
  readonly hasDriver: boolean;
  /** Whether the run waits for every id, so that more input is of no use while one is late. */
  readonly catchUp?: boolean;
}

/**
 * Fed ids have 14 digits and start with 3 to 9. They differ from timestamps in any common unit, and stay exact
 * in JSON encoders that print only 14 significant digits of a double, as Lua's does.
 */
const FED_IDS = { min: 3e13, max: 9e13 };
/** The distance between the first ids of two trials. None feeds that many. */
const IDS_PER_TRIAL = 1_000_000_007;
/** How long `poll` waits for the sinks. A slower read goes on, and is recorded when it ends. */
const POLL_TIMEOUT_MS = 1_000;
/** With `catchUp`, the feed slows down while an id has been pending for this long. */
const LATE_MS = 6_000;

let lastFirstId = randomInt(FED_IDS.min, FED_IDS.max);

/** Begins a range of ids that no other trial of this process has, so that a sink may hold the rows of them all. */
function nextFirstId(): number {
  lastFirstId += IDS_PER_TRIAL;
  if (lastFirstId > FED_IDS.max) lastFirstId -= FED_IDS.max - FED_IDS.min;
  return lastFirstId;
}

/** Supplies a run's input, and records on the timeline which ids the application has accepted and which are in a sink. */
export class DeliveryTracker {
  /** The inputs of the run, and those that have arrived so far. */
  readonly deliveries: Deliveries;
  readonly check: CheckCommand | undefined;
  readonly #spec: DeliverySpec;
  readonly #dependencies: DeliveryTrackerDependencies;
  readonly #matcher: IdMatcher;
  readonly #registry: RegistryClient;
  readonly #schemas: SchemaFetcher;
  readonly #inputs: Inputs;
  readonly #feed: Feed | null;
  readonly #feeder: Feeder | null;
  /** The number of each accepted input by its fed id. */
  readonly #fedInputs = new Map<string, number>();
  /** By id, the inputs that were not accepted, and that no sink has had so far. */
  readonly #failedInputs = new Map<string, InputFailure & { readonly sentMs: number }>();
  readonly #accepted: AcceptedIds | null;
  readonly #sinks: readonly { name: string; sink: Sink; watcher: SinkWatcher }[];
  /** The names of the sinks that wait for the values of the option `setup`. */
  #waitingSinks: readonly string[];
  /** The reads of the accepted ids, one after the other. */
  #acceptedRead = Promise.resolve();
  #inputError: string | null = null;
  /** Without a sink, the number of inputs up to the first that the groups have not committed. */
  #committedCount = 0;
  #isPrepared = false;
  #finished: Promise<void> | null = null;

  constructor(spec: DeliverySpec, dependencies: DeliveryTrackerDependencies) {
    const { timeline, clock, deliveries } = dependencies;
    const decoder = new Decoder();
    const origin = hasOwnIds(spec) ? "reported" : "fed";
    const matcher = new IdMatcher(origin, decoder);
    this.deliveries = deliveries;
    this.#spec = spec;
    this.#dependencies = dependencies;
    this.#matcher = matcher;
    this.#registry = new RegistryClient(dependencies.schemaRegistryUrl);
    this.#schemas = new SchemaFetcher(this.#registry, decoder, timeline);
    this.#schemas.isOptional = origin === "fed" && spec.sinks.every(({ idAt }) => !idAt);
    this.#inputs = new Inputs(spec.templates, spec.schemas, clock, dependencies.saved);
    this.#feed = spec.feed?.open(this.#inputs, dependencies, spec.acceptedBody) ?? null;
    this.#feeder =
      this.#feed &&
      new Feeder({
        feed: this.#feed,
        clock,
        firstId: nextFirstId(),
        rate: spec.rate,
        onAccepted: (fedId, receipt) => {
          const id = this.#idOf(fedId) ?? fedId;
          if (this.#recordIfReused(id))
            throw new Error("the response has the id of an earlier input");
          this.#fedInputs.set(fedId, this.#accept(id, receipt));
        },
        onFailed: (id, error, latencyMs) => {
          const timeMs = timeline.nowMs();
          if (showsDualWrites(spec))
            this.#failedInputs.set(id, { timeMs, error, sentMs: timeMs - latencyMs });
        },
        onResult: (error, httpStatus) => this.#noteInputError(error, httpStatus),
      });
    this.#accepted =
      spec.accepted?.open((id, partition) => {
        if (id !== "" && !this.#recordIfReused(id)) this.#accept(id, { partition });
      }) ?? null;
    this.#sinks = spec.sinks.map((each) => this.#openSink(each));
    timeline.follow({ read: (event) => this.#holdRateDuringSteps(event) });
    timeline.follow({ read: (event) => this.#accepted?.onEvent?.(event) });
    this.#waitingSinks = spec.sinks.flatMap((each) => (each.needsSetup ? each.shortName : []));
    this.check = spec.check === null ? undefined : this.#checkOf(spec.check);
  }

  /** The means by which scenarios steer the feed, if there is one. */
  get feedControl(): FeedControl | undefined {
    const feed = this.#feed;
    const feeder = this.#feeder;
    const { deliveries } = this;
    if (feed === null || feeder === null) return undefined;
    const inputOf = (id: string) => this.#fedInputs.get(id);
    const isStored = (this.#spec.feed?.topic ?? this.#spec.feed?.path) !== undefined;
    const { timeline, clock } = this.#dependencies;
    return feedControlOf({ feed, isStored, feeder, timeline, deliveries, inputOf, clock });
  }

  /**
   * Runs before the application starts. Registers the feed's schemas, creates its topic, empties the file of the feed or of the accepted
   * ids, and notes what the sinks already hold. Rejects with ClusterError START_FAILED.
   */
  async prepare(): Promise<void> {
    const { feed, accepted } = this.#spec;
    const source = feed ?? accepted;
    if (source?.path !== undefined) await preparing(source.name, claimFile(source.path));
    if (feed !== null) {
      await preparing(feed.name, this.#inputs.prepare(this.#registry));
      await preparing(feed.name, this.#feed?.prepare?.());
    }
    for (const { name, watcher } of this.#readableSinks) await preparing(name, watcher.prepare());
    this.#describe();
    this.#isPrepared = true;
  }

  /** Begins to read the sinks that have saved values. Call it when the option `setup` has succeeded. */
  async afterSetup(): Promise<void> {
    for (const { name, watcher } of this.#sinks)
      if (this.#waitingSinks.includes(name)) await preparing(name, watcher.prepare());
    this.#waitingSinks = [];
  }

  /** Whether the run has a feed, and a sink that is a topic which did not exist before the application started. */
  get lacksOutputTopic(): boolean {
    return this.#feed !== null && this.#sinks.some(({ sink }) => sink.wasMissing === true);
  }

  /**
   * Creates those topics, unless the application has. They get one partition more than the input, so that the outputs of one
   * input partition span several, as in production. Rejects with ClusterError START_FAILED.
   */
  async createOutputTopics(): Promise<void> {
    const partitionCount = (this.#feed?.partitionCount ?? NEW_TOPIC_PARTITIONS) + 1;
    for (const { name, sink } of this.#sinks) await preparing(name, sink.create?.(partitionCount));
  }

  /** Takes every line of the application's output. */
  onOutput(line: OutputLine): void {
    this.#accepted?.onOutput?.(line);
    for (const { sink } of this.#sinks) sink.onOutput?.(line);
  }

  /**
   * Returns the numbers of the inputs whose ids are in a text or bytes. The application may pass an input on before the feed has
   * its response. Such an input has no number yet, and gets the complement of its position in the feed, which is negative.
   */
  inputsIn(content: Content): readonly number[] {
    if (this.#feeder === null) return this.#matcher.find(content);
    const fed = this.#feeder.positionsIn(content).map((position) => this.numberOf(~position));
    // The application may assign other ids. The bytes of any call have small numbers.
    const assigned = this.#matcher
      .find(content)
      .filter((input) => !isSerial(this.deliveries.ids[input]));
    return [...new Set([...fed, ...assigned])];
  }

  /** Returns the final number of a result of `inputsIn` if it has been accepted by now, and else the same number. */
  numberOf(input: number): number {
    if (input >= 0 || this.#feeder === null) return input;
    return this.#fedInputs.get(this.#feeder.idAt(~input)) ?? input;
  }

  /** Resolves when each of these results of `inputsIn` has been accepted or has failed. */
  async whenDecided(inputs: readonly number[]): Promise<void> {
    await this.#feeder?.whenSettled(inputs.filter((input) => input < 0).map((input) => ~input));
  }

  /** Returns the final numbers of those results of `inputsIn` that have been accepted by now. */
  acceptedOf(inputs: readonly number[]): number[] {
    return [...new Set(inputs.map((input) => this.numberOf(input)))].filter((input) => input >= 0);
  }

  /** Starts the feed, if there is one. An input that fails is just not accepted. */
  startFeed(): void {
    this.#adaptFeed();
    this.#feeder?.start();
  }

  /** Runs a graceful shutdown of the application. A feed that must drain pauses before and during it. */
  async duringShutdown(shutdown: () => Promise<void>): Promise<void> {
    const drainMs = this.#spec.feed?.drainMs;
    if (this.#feeder === null || drainMs === undefined) return shutdown();
    this.pauseFeed(true);
    try {
      await delay(this.#dependencies.clock, drainMs);
      await shutdown();
    } finally {
      this.pauseFeed(false);
    }
  }

  pauseFeed(isPaused: boolean): void {
    if (this.#feeder !== null) this.#feeder.isPaused = isPaused;
  }

  /** Runs `action` while the feed is paused, and no input is in flight. */
  async withoutInput<Result>(action: () => Promise<Result>): Promise<Result> {
    const wasPaused = this.#feeder?.isPaused === true;
    this.pauseFeed(true);
    try {
      await this.#feeder?.whenIdle();
      return await action();
    } finally {
      this.pauseFeed(wasPaused);
    }
  }

  /** Stops the feed for good. Resolves when no input is in flight, and abandons those that take too long. */
  async stopFeed(): Promise<void> {
    await this.#feeder?.stop();
  }

  /**
   * Reads what is new in the accepted file and the sinks. The feed adapts to the result. Rejects only with ClusterError
   * INVALID_ARGUMENT, if the ids turn out to need the option `idAt`. `Sink.read` defines `mayLag`.
   */
  async poll({ mayLag = false } = {}): Promise<void> {
    // Before `prepare`, the accepted file and the sinks may hold the ids of an earlier run.
    if (!this.#isPrepared) return;
    checkAssignedIds(this.#spec, this.deliveries.ids);
    const reading = this.#readAccepted().then(() =>
      Promise.all(this.#readableSinks.map(({ watcher }) => watcher.poll(mayLag))),
    );
    await within(POLL_TIMEOUT_MS, reading, this.#dependencies.clock);
    this.#adaptFeed();
  }

  /**
   * Runs after the application has stopped, and closes the tracker. It reads each sink again from the beginning,
   * because a record that a poll saw may have been truncated since. Rejects as `poll` does.
   */
  finish(): Promise<void> {
    return (this.#finished ??= this.#finish());
  }

  async #finish(): Promise<void> {
    await this.stopFeed();
    await this.#readAccepted({ isFinal: true });
    await Promise.all(this.#readableSinks.map(({ watcher }) => watcher.finish()));
    if (!this.#schemas.isOptional) await this.#schemas.fetchLatest(this.deliveries.fetchedTopics);
    const path = (this.#spec.feed ?? this.#spec.accepted)?.path;
    if (path !== undefined && this.#isPrepared) await releaseFile(path);
    checkAssignedIds(this.#spec, this.deliveries.ids);
  }

  get #readableSinks() {
    return this.#sinks.filter(({ name }) => !this.#waitingSinks.includes(name));
  }

  #openSink(spec: DeliverySpec["sinks"][number]) {
    const { shortName: name } = spec;
    const { timeline, clock } = this.#dependencies;
    const sink = spec.open(this.#dependencies, this.#schemas);
    const { isAlternative, idAt = "" } = spec;
    const hasForms = !isAlternative && typeof idAt === "string" && !idAt.startsWith("pattern:");
    const watcher = new SinkWatcher({
      timeline,
      name,
      sink,
      searches: this.#searchesIn(spec),
      forms: hasForms ? new SinkForms(name, this.deliveries, this.#matcher) : undefined,
      hasOwnIds: hasOwnIds(this.#spec),
      deliveries: this.deliveries,
      clock,
    });
    return { name, sink, watcher };
  }

  /** Two outputs of one kind are duplicates, whatever else they have. Without kinds, only identical ones are. */
  #searchesIn({ topic, idAt }: DeliverySpec["sinks"][number]): OutputSearch[] {
    const matcherAt = (location: string | undefined) =>
      this.#withFailedInputs(this.#matcher.inSink({ topic, idAt: location }));
    if (typeof idAt === "object")
      return Object.values(idAt).map((each, kind) => ({
        matcher: matcherAt(each),
        digestOf: () => kind,
      }));
    const digestOfContent = (content: Content) => digestOf(this.#matcher.withoutIdFields(content));
    return [{ matcher: matcherAt(idAt), digestOf: digestOfContent }];
  }

  #checkOf(command: string): CheckCommand {
    const { timeline, schemaRegistryUrl, checkContext, cwd, saved } = this.#dependencies;
    const { brokers = "", env = {} } = checkContext ?? {};
    const hasKeys = this.#spec.feed?.carries === "record";
    const keyOf = (id: string): string | null =>
      this.#inputs.textOf(id).key ?? this.#feed?.chosenKeys?.get(id) ?? null;
    const sentOf = (id: string): SentInput => {
      const variant = this.#feeder?.variantOf(id);
      return {
        id: this.#idOf(id),
        key: hasKeys && variant !== "no-key" ? keyOf(id) : null,
        value: this.#feed?.bodyOf?.(id) ?? valueTextOf(this.#inputs, id, variant),
        variant,
        input: this.#fedInputs.get(id),
      };
    };
    return new CheckCommand({
      command: filledScript(command, (text) =>
        withPlaceholder(withBrokers(text, brokers), "schema-registry", schemaRegistryUrl),
      ),
      env,
      cwd,
      saved,
      timeline,
      deliveries: this.deliveries,
      sent: () => this.#feeder?.sentIds.map(sentOf) ?? [],
    });
  }

  #describe(): void {
    const { timeline, hasDriver } = this.#dependencies;
    const { feed, accepted, sinks } = this.#spec;
    const source = feed ?? accepted;
    if (source === null) return;
    timeline.append({
      kind: "description",
      source: {
        name: source.name,
        topic: source.topic ?? null,
        isFed: feed !== null,
        ...(feed?.idPointer !== undefined && { idPointer: feed.idPointer }),
        hasDriver,
      },
      sinks: sinks.map(({ shortName, topic = null, isAlternative, idAt, outputsPerInput }) => ({
        name: shortName,
        topic,
        isAlternative,
        idAt,
        outputsPerInput,
      })),
      ...(this.check && { hasCheck: true }),
    });
  }

  #idOf(fedId: string): string | null {
    return this.#feed?.idOf === undefined ? fedId : this.#feed.idOf(fedId);
  }

  /** Records an input, and returns its number on the timeline, which is its index in the matcher. */
  #accept(id: string, receipt: Receipt): number {
    const input = this.#matcher.add(id);
    this.#dependencies.timeline.append({ kind: "input", id, ...receipt });
    return input;
  }

  /** Returns whether an earlier input has this id. No output could show to which of the two it belongs. */
  #recordIfReused(id: string): boolean {
    const input = this.#matcher.indexOf(id);
    if (input !== undefined && !this.deliveries.reused.has(input))
      this.#dependencies.timeline.append({ kind: "id-reused", input });
    return input !== undefined;
  }

  /** Extends a search to the inputs that were not accepted. Most never reach a sink, so each gets its number only then. */
  #withFailedInputs(search: IdFinder): IdFinder {
    return {
      find: (content, ambiguous) => {
        const feeder = this.#feeder;
        if (feeder !== null && this.#failedInputs.size > 0)
          for (const position of feeder.positionsIn(content))
            this.#recordIfFailed(feeder.idAt(position));
        return search.find(content, ambiguous);
      },
    };
  }

  #recordIfFailed(id: string): void {
    const failed = this.#failedInputs.get(id);
    if (failed === undefined) return;
    this.#failedInputs.delete(id);
    const { sentMs, ...failure } = failed;
    const latencyMs = Math.ceil(this.#dependencies.timeline.nowMs() - sentMs);
    this.#fedInputs.set(id, this.#accept(id, { partition: -1, latencyMs, failure }));
  }

  #noteInputError(error: string | null, httpStatus?: number): void {
    if (error === this.#inputError) return;
    this.#inputError = error;
    this.#dependencies.timeline.append({ kind: "input-error", error, httpStatus });
  }

  /** A step may also wait for a recovery of its own, which a slow application would never reach at a constant rate. */
  #holdRateDuringSteps(event: RunEvent): void {
    if (event.kind === "step-begin") this.#feeder?.holdRate(true);
    else if (
      event.kind === "step-end" ||
      (event.kind === "wait-begin" && event.goal === "recovery")
    )
      this.#feeder?.holdRate(false);
  }

  #adaptFeed(): void {
    if (this.#feeder === null) return;
    if (this.#sinks.length === 0) this.#adaptToCommits(this.#feeder);
    else this.#adaptToArrivals(this.#feeder);
  }

  #adaptToArrivals(feeder: Feeder): void {
    const { clock, catchUp } = this.#dependencies;
    const { acceptedMs, arrivedCount, firstPending, newestArrived } = this.deliveries;
    // The feeder counts only the accepted inputs.
    feeder.onProgress(arrivedCount, newestArrived - this.deliveries.unaccepted.size);
    feeder.isSlowed =
      catchUp === true && clock.wallMs() > (acceptedMs[firstPending] ?? Infinity) + LATE_MS;
  }

  /** Without a sink, the commits of the feed's topic stand in for arrivals, once there are any. */
  #adaptToCommits(feeder: Feeder): void {
    const { irregular } = this.deliveries;
    if (irregular.isCommitted(0) === null) return;
    while (irregular.isCommitted(this.#committedCount) === true) this.#committedCount += 1;
    feeder.onProgress(this.#committedCount, this.#committedCount - 1);
  }

  #readAccepted({ isFinal = false } = {}): Promise<void> {
    const accepted = this.#accepted;
    if (accepted === null) return Promise.resolve();
    return (this.#acceptedRead = this.#acceptedRead
      .then(() => accepted.read?.(isFinal))
      .then(
        () => this.#noteInputError(null),
        (cause: unknown) => this.#noteInputError(reasonOf(cause)),
      ));
  }
}

async function preparing(name: string, work: Promise<void> | undefined): Promise<void> {
  await work?.catch((cause: unknown) => {
    throw new ClusterError("START_FAILED", `Cannot prepare ${name}: ${reasonOf(cause)}.`, {
      cause,
    });
  });
}
