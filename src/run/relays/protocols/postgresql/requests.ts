import { type Link, MAX_BUFFERED_BYTES, type Request } from "../protocol.ts";
import { binaryValuesIn, type Fragment, HEADER_BYTES, stringAt } from "./messages.ts";
import { DEADLOCK, FAILING_EXECUTE, failingQuery, SHUTDOWN, TERMINATED } from "./outcomes.ts";
import { readOnlyOf } from "./read-only.ts";
import type { Responses, RoundTrip } from "./responses.ts";
import { type Statement, statementsIn, UNKNOWN_STATEMENT } from "./sql.ts";

/** The prepared statements, and the portals, that are remembered. `DEALLOCATE` and `COMMIT` end them unnoticed. */
const MAX_NAMES = 10_000;
/** Parse, Bind, Describe, Execute, Close and CopyData. A client expects no response until it has sent more. */
const DEFERRED = new Set("PBDECd");
/** Sync, Query and FunctionCall, to which the server responds with ReadyForQuery. */
const SYNCING = new Set("SQF");
const COPY_DATA: Statement = { operation: "COPY", canDeadlock: false, start: 0 };

/** A prepared statement or a portal. */
interface Prepared {
  readonly statement: Statement;
  readonly inputs: readonly number[];
}

/** The messages of a round trip that is being read. */
class Batch {
  readonly trip: RoundTrip = {
    call: undefined,
    unansweredExecutes: 0,
    terminator: null,
    isQuery: false,
    isCopyData: false,
    ownResponseTypes: "",
  };
  readonly inputs = new Set<number>();
  /** Whether its transaction had inputs before it. */
  followsInput = false;
  /** Null once its start has been sent. */
  held: Buffer[] | null = [];
  heldBytes = 0;
  first: Statement | null = null;
  /** The statement that names the call: a `COMMIT`, or else the first that can deadlock, or else the last. */
  main: Statement | null = null;
  /** The first held message that can deadlock, and what takes its place then. */
  victim: { readonly index: number; readonly substitute: () => Buffer } | null = null;
  /** Whether the client waits for a response. */
  isDue = false;
}

/**
 * Divides a client's messages into calls. A call is a round trip: a Query, the messages up to a Sync or Flush, or the
 * data of a COPY. So a batch of statements is one call.
 */
export class Requests {
  readonly #link: Link;
  readonly #responses: Responses;
  readonly #statements = new Map<string, Prepared>();
  readonly #portals = new Map<string, Prepared>();
  /** The inputs of the open transaction. */
  readonly #uncommitted = new Set<number>();
  #batch = new Batch();

  constructor(link: Link, responses: Responses) {
    this.#link = link;
    this.#responses = responses;
  }

  read(fragment: Fragment): void {
    const { type, bytes, isFirst, isLast } = fragment;
    if (this.#batch.main === null) {
      if (this.#responses.isIdle) this.#uncommitted.clear();
      this.#batch.followsInput = this.#uncommitted.size > 0;
    }
    if (isFirst) this.#describe(fragment);
    else this.#carry(this.#inputsIn(bytes));
    this.#hold(bytes);
    if (!isLast || DEFERRED.has(type)) return;
    this.#batch.isDue = true;
    if (SYNCING.has(type)) this.#finish("sync");
  }

  /** Call it after the last message of a read. A Flush has waited for this, because a Sync often follows it. */
  flush(): void {
    if (this.#batch.isDue) this.#finish("flush");
  }

  takeUnsent(): Buffer {
    return Buffer.concat(this.#batch.held?.splice(0) ?? []);
  }

  #describe({ type, bytes, isLast }: Fragment): void {
    if (type === "Q") this.#onQuery(bytes, isLast);
    else if (type === "P") this.#onParse(bytes);
    else if (type === "B") this.#onBind(bytes);
    else if (type === "E") this.#onExecute(bytes);
    else if (type === "C") this.#onClose(bytes);
    else if (type === "F") this.#note(UNKNOWN_STATEMENT, []);
    else if (type === "d" || type === "c" || type === "f") {
      this.#batch.trip.isCopyData = true;
      this.#note(COPY_DATA, this.#inputsIn(bytes.subarray(HEADER_BYTES)));
    }
  }

  #onQuery(message: Buffer, isWhole: boolean): void {
    const sql = stringAt(message, HEADER_BYTES);
    const statements = statementsIn(sql);
    this.#batch.trip.isQuery = true;
    this.#note(
      statements[0] ?? UNKNOWN_STATEMENT,
      this.#link.inputsIn(message.subarray(HEADER_BYTES)),
    );
    for (const statement of statements.slice(1)) this.#note(statement, []);
    const victim = statements.find(({ canDeadlock }) => canDeadlock);
    if (victim !== undefined && isWhole)
      this.#offer(() => failingQuery(sql.slice(0, victim.start)));
  }

  #onParse(message: Buffer): void {
    const name = stringAt(message, HEADER_BYTES);
    const rest = message.subarray(HEADER_BYTES + name.length + 1);
    const [statement = UNKNOWN_STATEMENT] = statementsIn(stringAt(rest, 0));
    remember(this.#statements, name, { statement, inputs: this.#link.inputsIn(rest) });
  }

  #onBind(message: Buffer): void {
    const portal = stringAt(message, HEADER_BYTES);
    const nameOffset = HEADER_BYTES + portal.length + 1;
    const name = stringAt(message, nameOffset);
    const { statement = UNKNOWN_STATEMENT, inputs = [] } = this.#statements.get(name) ?? {};
    const bound = [...inputs, ...this.#inputsIn(message.subarray(nameOffset + name.length + 1))];
    remember(this.#portals, portal, { statement, inputs: bound });
    // The call begins before its Execute has arrived.
    if (this.#batch.heldBytes + message.length >= MAX_BUFFERED_BYTES) this.#note(statement, bound);
  }

  #onExecute(message: Buffer): void {
    const portal = this.#portals.get(stringAt(message, HEADER_BYTES));
    this.#batch.trip.unansweredExecutes += 1;
    this.#note(portal?.statement ?? UNKNOWN_STATEMENT, portal?.inputs ?? []);
    if (portal?.statement.canDeadlock === true) this.#offer(() => FAILING_EXECUTE);
  }

  #onClose(message: Buffer): void {
    const target = stringAt(message, HEADER_BYTES);
    (target.startsWith("S") ? this.#statements : this.#portals).delete(target.slice(1));
  }

  /** Adds a statement to the batch. */
  #note(statement: Statement, inputs: readonly number[]): void {
    const batch = this.#batch;
    const isCommit = statement.operation === "COMMIT";
    const isMainFixed = batch.main?.operation === "COMMIT" || batch.main?.canDeadlock === true;
    batch.first ??= statement;
    if (isCommit || !isMainFixed) batch.main = statement;
    this.#carry(inputs);
    if (!isCommit) return;
    this.#carry([...this.#uncommitted]);
    this.#uncommitted.clear();
  }

  #carry(inputs: readonly number[]): void {
    for (const input of inputs) {
      (this.#batch.trip.call ?? this.#batch).inputs.add(input);
      this.#uncommitted.add(input);
    }
  }

  /** Offers the message that is being read as the victim of a deadlock. */
  #offer(substitute: () => Buffer): void {
    if (this.#responses.isAborted) return;
    this.#batch.victim ??= { index: this.#batch.held?.length ?? 0, substitute };
  }

  #inputsIn(bytes: Buffer): readonly number[] {
    const values = binaryValuesIn(bytes);
    const inputs = this.#link.inputsIn(bytes);
    return values === "" ? inputs : [...inputs, ...this.#link.inputsIn(Buffer.from(`${values} `))];
  }

  #hold(bytes: Buffer): void {
    const batch = this.#batch;
    if (batch.held === null) this.#link.send(bytes);
    else {
      batch.held.push(bytes);
      batch.heldBytes += bytes.length;
      if (batch.heldBytes < MAX_BUFFERED_BYTES) return;
      this.#begin();
      this.#responses.expect(batch.trip);
    }
  }

  #finish(terminator: "sync" | "flush"): void {
    const { trip, held } = this.#batch;
    trip.terminator = terminator;
    if (held !== null) {
      this.#begin();
      if (trip.call !== undefined || terminator === "sync") this.#responses.expect(trip);
    }
    this.#batch = new Batch();
  }

  #begin(): void {
    const { trip, held, first, main, victim, inputs, followsInput } = this.#batch;
    const messages = held ?? [];
    this.#batch.held = null;
    if (first === null || main === null) {
      this.#link.send(Buffer.concat(messages));
      return;
    }
    const failure: Request["failure"] = (error) => {
      if (error === SHUTDOWN) return TERMINATED;
      if (error !== DEADLOCK || victim === null) return undefined;
      const substitute = messages.with(victim.index, victim.substitute());
      return { kind: "substitute", bytes: Buffer.concat(substitute) };
    };
    const toReadOnly = readOnlyOf(trip, first.operation, messages);
    const request = { operation: main.operation, inputs: [...inputs], followsInput, failure };
    trip.call = this.#link.begin({ ...request, toReadOnly }, Buffer.concat(messages));
  }
}

function remember(names: Map<string, Prepared>, name: string, prepared: Prepared): void {
  names.set(name, prepared);
  if (names.size > MAX_NAMES) names.delete(names.keys().next().value ?? "");
}
