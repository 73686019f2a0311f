import type { CallEffect } from "../../../../timeline/run-events.ts";
import type { Call, Link } from "../protocol.ts";
import { decodeError, type Fragment, HEADER_BYTES, stringAt } from "./messages.ts";
import { DEADLOCK, DEADLOCK_DETECTED, MISSING_PORTAL, READ_ONLY_STATUS } from "./outcomes.ts";

const SUCCESS = "00000";

/** Messages of the client that await their response. */
export interface RoundTrip {
  /** Undefined if they run no statement. */
  call: Call | undefined;
  unansweredExecutes: number;
  /** After `sync` the response ends with ReadyForQuery, and after `flush` with that of the last Execute. */
  terminator: "sync" | "flush" | null;
  isQuery: boolean;
  isCopyData: boolean;
  /** The types of the outstanding responses to messages that the relay has added. The client must not get them. */
  ownResponseTypes: string;
}

/** Matches a server's messages to the round trips, which it serves in order. */
export class Responses {
  readonly #link: Link;
  /** Oldest first. */
  readonly #trips: RoundTrip[] = [];
  /** The messages that have not been passed on. One write for many of them is much faster. */
  #unsent: Buffer[] = [];
  /** The status of the last ReadyForQuery: `I` for idle, `T` in a transaction, and `E` in an aborted one. */
  #transactionStatus = "I";
  /** The SQLSTATE of an error since then. The server skips all messages up to the next Sync. */
  #error: string | null = null;
  /** The command tag with which the oldest round trip has ended a transaction. */
  #ending: "COMMIT" | "ROLLBACK" | null = null;
  /** The kind of message that has begun the COPY whose data the server awaits. */
  #copy: "query" | "execute" | null = null;
  /** Whether ReadyForQuery has ended the last round trip. */
  #isReady = true;

  constructor(link: Link) {
    this.#link = link;
  }

  /** The number of round trips that await their response. */
  get pendingCount(): number {
    return this.#trips.length;
  }

  /** Whether no transaction is open, not even an implicit one. */
  get isIdle(): boolean {
    return this.#isReady && this.#transactionStatus === "I" && this.#trips.length === 0;
  }

  /** Whether the server would reject any further statement. */
  get isAborted(): boolean {
    return this.#transactionStatus === "E" || this.#error !== null;
  }

  expect(trip: RoundTrip): void {
    this.#trips.push(trip);
    this.#skipIgnoredData();
  }

  read({ type, bytes, isFirst, isLast }: Fragment): void {
    if (this.#takeOwnResponse(type)) return;
    if (type === "E" && isFirst) this.#onError(bytes, isLast);
    else this.#unsent.push(bytes);
    if (!isLast) return;
    if (type === "Z") this.#onReady(stringAt(bytes, HEADER_BYTES));
    // CommandComplete, EmptyQueryResponse or PortalSuspended.
    else if (type === "C" || type === "I" || type === "s")
      this.#onExecuted(stringAt(bytes, HEADER_BYTES));
    else if (type === "G") this.#onCopyIn();
  }

  /** Passes on the messages that have been read. */
  flush(): void {
    this.#link.respond(Buffer.concat(this.#unsent), this.#trips[0]?.call);
    this.#unsent = [];
  }

  #takeOwnResponse(type: string): boolean {
    const [trip] = this.#trips;
    if (trip?.ownResponseTypes.startsWith(type) !== true) return false;
    trip.ownResponseTypes = trip.ownResponseTypes.slice(1);
    if (type === "C") this.#unsent.push(READ_ONLY_STATUS);
    return true;
  }

  #onError(message: Buffer, isWhole: boolean): void {
    const { sqlstate, isFatal } = decodeError(message);
    // 34000 is invalid_cursor_name.
    const isOurs = isWhole && sqlstate === "34000" && message.includes(MISSING_PORTAL);
    this.#unsent.push(isOurs ? DEADLOCK_DETECTED : message);
    const status = isOurs ? DEADLOCK : sqlstate;
    this.#error = status;
    const call = this.#trips[0]?.call;
    // No ReadyForQuery follows a fatal error, which may also come just after a commit.
    if (isFatal && call !== undefined) call.result = { status, effect: "unknown" };
    else if (!this.#awaitsReady()) this.#end("none");
    if (this.#copy === "execute") this.#copy = null;
  }

  #onExecuted(tag: string): void {
    if (tag === "COMMIT" || tag === "ROLLBACK") this.#ending = tag;
    const [trip] = this.#trips;
    if (trip !== undefined) trip.unansweredExecutes -= 1;
    if (trip?.terminator === "flush" && trip.unansweredExecutes <= 0 && !this.#awaitsReady())
      this.#end("uncommitted");
    if (this.#copy === "execute") this.#copy = null;
  }

  /** The COPY has begun, and its data is the next call. The server ignores a Sync that followed its Execute. */
  #onCopyIn(): void {
    this.#copy = this.#trips[0]?.isQuery === true ? "query" : "execute";
    this.#end("uncommitted");
  }

  #onReady(status: string): void {
    // The server has skipped these after an error.
    while (this.#trips.length > 0 && !this.#awaitsReady()) this.#end("none");
    this.#end(status === "I" ? "applied" : "uncommitted");
    this.#transactionStatus = status;
    this.#isReady = true;
    this.#error = null;
    this.#copy = null;
    this.#skipIgnoredData();
  }

  #awaitsReady(): boolean {
    const [trip] = this.#trips;
    return trip?.terminator === "sync" || (trip?.isCopyData === true && this.#copy === "query");
  }

  /** A client may send the data of a COPY that has failed, and gets no response to it. */
  #skipIgnoredData(): void {
    while (this.#copy === null && this.#trips[0]?.isCopyData === true && !this.#awaitsReady())
      this.#end("none");
  }

  /** Ends the oldest round trip, which has this effect unless it has failed or has ended a transaction. */
  #end(effect: CallEffect): void {
    const call = this.#trips[0]?.call;
    if (call !== undefined)
      call.result = { status: this.#error ?? SUCCESS, effect: this.#effectOr(effect) };
    this.flush();
    this.#trips.shift();
    this.#ending = null;
    this.#isReady = false;
    if (call !== undefined) this.#link.end(call);
  }

  #effectOr(effect: CallEffect): CallEffect {
    if (this.#ending === "COMMIT") return "applied";
    return this.#ending === "ROLLBACK" || this.#error !== null ? "none" : effect;
  }
}
