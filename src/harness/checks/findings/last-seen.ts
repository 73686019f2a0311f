import type { Arrivals } from "../evidence/arrivals.ts";
import { getOrCreate } from "../evidence/collections.ts";
import { type Commit, commitPast, type GroupProgress, type Reader } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Copy } from "../evidence/histories.ts";
import { type IdentifiedAttempt, isReadable, type Journey } from "../evidence/journeys.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { Send } from "../evidence/sends.ts";
import { interruptionAfter, restartBetween } from "./nearby-fault.ts";

/** The furthest point that an id has reached. */
export type Sighting =
  | { readonly lastSeen: "never-sent" }
  | { readonly lastSeen: "rejected" | "acknowledged"; readonly attempt: IdentifiedAttempt }
  | StoredSighting;

/** A readable record, and what the consumers have done with it. */
export interface StoredSighting extends Copy {
  readonly lastSeen: "stored" | "fetched" | "committed";
  readonly clientId: string | null;
  readonly group: string | null;
  /** The commit that moved past it, even without a fetch. */
  readonly commit: Commit | undefined;
  /** The commit that moved further than `commit`. */
  readonly nextCommit: Commit | undefined;
}

/** Tells from an id's journey how far it came. */
export class Sightings {
  readonly #evidence: Evidence;
  readonly #arrivals: Arrivals;
  readonly #progress = new Map<LogIndex, GroupProgress[]>();
  readonly #readers = new Map<LogIndex, Reader[]>();

  constructor(evidence: Evidence, arrivals: Arrivals) {
    this.#evidence = evidence;
    this.#arrivals = arrivals;
  }

  of({ attempts, copies }: Journey): Sighting {
    const topic = this.#lastTopicOf(attempts);
    const copy = copies.find((each) => each.log.topic === topic && isReadable(each));
    if (copy !== undefined) return this.#ofCopy(copy);
    const attempt = attempts.findLast(({ send }) => send.topic === topic);
    if (attempt === undefined) return { lastSeen: "never-sent" };
    return (
      this.#committedInputOf(copies, attempt.send) ?? {
        lastSeen: attempt.send.outcome === "acknowledged" ? "acknowledged" : "rejected",
        attempt,
      }
    );
  }

  /** Whether the id is in a topic from which the application can still receive it. */
  isAwaitingCommit({ copies }: Journey): boolean {
    return copies.some(
      (copy) =>
        this.#isInput(copy.log.topic) &&
        isReadable(copy) &&
        this.#ofCopy(copy).commit === undefined,
    );
  }

  /** Returns a topic that has the id, and that is neither a sink nor read by the application, as for dead letters. */
  unnamedTopicOf({ copies }: Journey): string | undefined {
    return copies.find(
      (copy) =>
        isReadable(copy) &&
        !copy.log.topic.endsWith("-changelog") &&
        !this.#arrivals.isSinkTopic(copy.log.topic) &&
        !this.#isInput(copy.log.topic),
    )?.log.topic;
  }

  /** Returns the committed input of a write that an interruption has cut off. That write did not lose it: the commit did. */
  #committedInputOf(copies: readonly Copy[], send: Send): StoredSighting | undefined {
    if (send.outcome === "acknowledged" || send.error !== null) return undefined;
    const copy = copies.findLast((each) => this.#isInput(each.log.topic) && isReadable(each));
    const sighting = copy && this.#ofCopy(copy);
    if (sighting?.commit === undefined) return undefined;
    const { timeMs } = sighting.commit;
    const interruption =
      timeMs < send.resultMs
        ? interruptionAfter(this.#evidence, timeMs)
        : restartBetween(this.#evidence, send.arrivalMs, timeMs);
    return interruption === null ? undefined : sighting;
  }

  /** Returns the last topic on the way to a sink. One that has no consumer, such as a changelog, is not on it. */
  #lastTopicOf(attempts: Journey["attempts"]): string | undefined {
    if (attempts.length < 2) return attempts[0]?.send.topic;
    const topics = [...new Set(attempts.map(({ send }) => send.topic))];
    return (
      topics.findLast((topic) => this.#arrivals.isSinkTopic(topic)) ??
      topics.findLast((topic) => this.#isInput(topic)) ??
      topics.at(-1)
    );
  }

  #isInput(topic: string): boolean {
    if (topic === this.#arrivals.deliveries.source?.topic) return true;
    return this.#evidence.logs.all.some(
      (log) => log.topic === topic && this.#readersOf(log).length > 0,
    );
  }

  #ofCopy({ log, offset }: Copy): StoredSighting {
    const { consumers, transactions } = this.#evidence;
    const groups = getOrCreate(this.#progress, log, () => consumers.progressOn(log, transactions));
    const progress = groups.find((each) => commitPast(each, offset) !== undefined) ?? groups[0];
    const commit = progress && commitPast(progress, offset);
    const range = { first: offset, last: offset };
    const reader = this.#readersOf(log).find(({ fetched }) => fetched.within(range).length > 0);
    const afterFetch = commit === undefined ? "fetched" : "committed";
    return {
      lastSeen: reader === undefined ? "stored" : afterFetch,
      log,
      offset,
      clientId: reader?.clientId ?? null,
      group: progress?.group ?? null,
      commit,
      nextCommit: progress && commit && commitPast(progress, commit.offset),
    };
  }

  #readersOf(log: LogIndex): Reader[] {
    return getOrCreate(this.#readers, log, () => this.#evidence.consumers.readersOf(log));
  }
}
