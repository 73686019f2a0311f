import { partitionPoint } from "../../../base/binary-search.ts";
import { programOf } from "../../../timeline/run-events.ts";
import type { Call } from "../processes/calls.ts";
import type { Arrivals } from "./arrivals.ts";
import { type GroupProgress, type Pass, passOf, usualCommitGapMsOf } from "./consumers.ts";
import { DeadLetters } from "./dead-letters.ts";
import type { Evidence } from "./evidence.ts";
import { attemptBehind, type Copy } from "./histories.ts";
import { type IdentifiedAttempt, isReadable, type IdHistory } from "./id-histories.ts";
import type { LogIndex } from "./log-index.ts";

/** A record that a read_committed consumer can see, with the times at which it was fetched and committed. */
export interface Consumption extends Copy {
  readonly clientId: string | null;
  readonly progress: GroupProgress | undefined;
  /** The times at which the record was fetched, up to `commitMs`. */
  readonly fetchesMs: readonly number[];
  /** When the group moved past it, even without a fetch. */
  readonly commitMs: number | undefined;
  /** How a share group did that. */
  readonly outcome: Pass["outcome"];
  readonly usualCommitGapMs: number | undefined;
  readonly process: string | undefined;
}

/**
 * The last hop that an input has reached, and what happened to it there. A hop is one part of the application: it takes a
 * record from a topic or from outside Kafka, and writes to the next topic or calls a dependency. A simple service has one.
 */
export interface LastHop {
  readonly input: number;
  readonly acceptedMs: number;
  /** The record that brought it to the hop. Undefined if the hop has accepted it from outside Kafka. */
  readonly source: Consumption | undefined;
  /** In a join, the record with the same id that the hop has committed before `source`. */
  readonly firstHalf: Consumption | undefined;
  /**
   * The last attempt to write the input to the next topic. It is set only if that topic has no committed copy, as after an
   * error, an abort or a loss.
   */
  readonly write: IdentifiedAttempt | undefined;
  readonly calls: readonly Call[];
  /** The closest earlier and later input of the same partition that have arrived. */
  readonly previous: number | undefined;
  readonly next: number | undefined;
  /** When the application was seen to move on: the arrival of `next` or, without one, of this input's partial output. Else Infinity. */
  readonly passedMs: number;
}

/** Finds the last hop of an input, from the history of its id. */
export class LastHops {
  readonly evidence: Evidence;
  readonly arrivals: Arrivals;
  readonly deadLetters: DeadLetters;
  readonly #progress = new Map<LogIndex, GroupProgress[]>();
  readonly #commitGapsMs = new Map<GroupProgress, number>();
  /** The inputs that have arrived, by partition. */
  readonly #arrived: ReadonlyMap<number, readonly number[]>;
  readonly #inputTopics: ReadonlySet<string | null | undefined>;

  constructor(evidence: Evidence, arrivals: Arrivals) {
    this.evidence = evidence;
    this.arrivals = arrivals;
    this.deadLetters = new DeadLetters(evidence.source);
    const { deliveries } = arrivals;
    this.#arrived = Map.groupBy(
      [...deliveries.ids.keys()].filter((input) =>
        deliveries.isComplete((sink) => sink.finalCount(input)),
      ),
      (input) => deliveries.partitionOf(input),
    );
    const read = evidence.logs.all.filter((log) => evidence.consumers.readersOf(log).length > 0);
    this.#inputTopics = new Set([deliveries.source?.topic, ...read.map(({ topic }) => topic)]);
  }

  of(input: number, history: IdHistory): LastHop {
    const { activity } = this.evidence;
    const { deliveries } = this.arrivals;
    const topic = this.#lastTopicOf(history);
    const stored = history.copies.find((copy) => copy.log.topic === topic && isReadable(copy));
    const [source, firstHalf] = this.#sourcesOf(history, stored ?? this.#inputsOf(history).at(-1));
    const arrived = this.#arrived.get(deliveries.partitionOf(input)) ?? [];
    const next = arrived[partitionPoint(arrived, (each) => each <= input)];
    return {
      input,
      acceptedMs: deliveries.unaccepted.get(input)?.timeMs ?? deliveries.acceptedMs[input] ?? 0,
      source,
      firstHalf,
      write: stored ? undefined : history.attempts.findLast(({ send }) => send.topic === topic),
      calls: this.#callsOf(input, source),
      previous: arrived[partitionPoint(arrived, (each) => each < input) - 1],
      next,
      passedMs: activity.arrivalsMs.get(next ?? input) ?? Infinity,
    };
  }

  /** Returns the record of an input that the feed has written to a topic. */
  fedRecordOf(input: number): Consumption | undefined {
    const { deliveries } = this.arrivals;
    const log = this.evidence.logs.ofInput(deliveries, input);
    const offset = deliveries.offsets[input];
    return log === null || offset === undefined ? undefined : this.#consumptionOf({ log, offset });
  }

  /** Whether the id is in a topic from which the application can still receive it. */
  isAwaitingCommit(history: IdHistory): boolean {
    return this.#inputsOf(history).some((copy) => this.#consumptionOf(copy).commitMs === undefined);
  }

  /** Returns a topic that has the id, and that is neither a sink nor read by the application, as for dead letters. */
  unnamedTopicOf({ copies }: IdHistory): string | undefined {
    return copies
      .filter(isReadable)
      .map(({ log }) => log.topic)
      .find(
        (topic) =>
          !topic.endsWith("-changelog") &&
          !this.arrivals.isSinkTopic(topic) &&
          !this.#inputTopics.has(topic),
      );
  }

  /** Returns the dependency calls that carry an input, except those of earlier hops, which precede the fetch of `source`. */
  #callsOf(input: number, source: Consumption | undefined): readonly Call[] {
    const calls = this.evidence.activity.callsOf(input);
    if (source === undefined || source.log.topic === this.arrivals.deliveries.source?.topic)
      return calls;
    return calls.filter(({ timeMs }) => timeMs >= (source.fetchesMs[0] ?? Infinity));
  }

  #inputsOf({ copies }: IdHistory): Copy[] {
    return copies.filter((copy) => this.#inputTopics.has(copy.log.topic) && isReadable(copy));
  }

  /**
   * Returns the furthest topic to which the id was sent. It prefers a sink, then a topic that the application reads, and
   * then any other, such as a changelog.
   */
  #lastTopicOf({ attempts }: IdHistory): string | undefined {
    const topics = [...new Set(attempts.map(({ send }) => send.topic))];
    return (
      topics.findLast((topic) => this.arrivals.isSinkTopic(topic)) ??
      topics.findLast((topic) => this.#inputTopics.has(topic)) ??
      topics.at(-1)
    );
  }

  /**
   * Returns the records from which the last hop has read the id, the last committed first. There are several in a join,
   * where one group reads the id from two topics. A topic that the program writes itself, such as a retry topic, is no
   * join.
   */
  #sourcesOf(history: IdHistory, copy: Copy | undefined): Consumption[] {
    if (copy === undefined) return [];
    const last = this.#consumptionOf(copy);
    const send = attemptBehind(history, copy)?.send;
    const writer = send && this.evidence.activity.processOf("Produce", send, send.resultMs);
    const isOwn = programOf(writer ?? "") === programOf(last.process ?? "");
    if (last.commitMs === undefined || isOwn) return [last];
    const halves = this.#inputsOf(history)
      .filter(({ log }) => log.topic !== copy.log.topic)
      .map((each) => this.#consumptionOf(each))
      .filter(
        (each) => each.commitMs !== undefined && each.progress?.group === last.progress?.group,
      );
    return [last, ...halves].sort((a, b) => (b.commitMs ?? 0) - (a.commitMs ?? 0));
  }

  #consumptionOf({ log, offset }: Copy): Consumption {
    const { consumers, transactions, fetches, activity } = this.evidence;
    const groups = this.#progress.getOrInsertComputed(log, () =>
      consumers.progressOn(log, transactions),
    );
    const progress = groups.find((each) => passOf(each, offset) !== undefined) ?? groups[0];
    const { timeMs: commitMs, outcome } = (progress && passOf(progress, offset)) ?? {};
    const own = fetches.of(log, offset).filter(({ timeMs }) => timeMs <= (commitMs ?? Infinity));
    const last = own.at(-1);
    return {
      log,
      offset,
      progress,
      commitMs,
      outcome,
      usualCommitGapMs:
        progress &&
        this.#commitGapsMs.getOrInsertComputed(progress, () => usualCommitGapMsOf(progress)),
      clientId: last?.clientId ?? null,
      fetchesMs: own.map(({ timeMs }) => timeMs),
      process:
        last &&
        activity.processOf(
          "Fetch",
          { ...last, topic: log.topic, partition: log.partition },
          last.timeMs,
        ),
    };
  }
}
