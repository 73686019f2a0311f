// The interface between a protocol and the relay. A protocol never sees a rule or a fault.
import type { Address } from "../../../base/address.ts";
import type { DependencyProtocol } from "../../../faults/model/dependency.ts";
import type { CallEffect } from "../../../timeline/run-events.ts";

/** The bytes of a call that a framer holds back to find its ids. The rest of a larger call is streamed. */
export const MAX_BUFFERED_BYTES = 1024 * 1024;
/** The calls that may await their response on one connection. With more, a framer falls back to TCP, which keeps no list. */
export const MAX_CALLS_IN_FLIGHT = 10_000;

export interface Protocol {
  readonly name: DependencyProtocol;
  /** Whether a request may go to another connection than the one before it. */
  readonly isStateless: boolean;
  /** Whether a connection begins with the call `connect`, to which a server that is down responds with an error. */
  readonly hasGreeting: boolean;
  /** Whether a client's first bytes are of this protocol. */
  recognizes(bytes: Buffer): boolean;
  open(link: Link): Framer;
}

/** Divides the bytes of one connection into calls, and passes all of them on to its link. */
export interface Framer {
  onRequest(bytes: Buffer): void;
  onResponse(bytes: Buffer): void;
  /** Returns the client's bytes that it has held back. It gets no others afterwards. */
  takeUnsent?(): Buffer;
  /** Returns what a server sends when it goes down with this error, if it can send anything now. */
  farewell?(error: string): Buffer | undefined;
}

/** The start of a call. */
export interface Request {
  readonly operation: string;
  readonly inputs: readonly number[];
  /** Whether an earlier call of its transaction has carried an input. */
  readonly followsInput?: boolean;
  /** Returns how this call gets an error, or undefined if a real server could not give it. */
  failure?(error: string): Failure | undefined;
  /** Returns the bytes to send in place of the call's, with which the server rejects its writes. The caller must send them. */
  readonly toReadOnly?: (() => Buffer) | undefined;
}

export type Failure =
  /** The client gets these bytes, and its connection is closed. */
  | { readonly kind: "farewell"; readonly bytes: Buffer; readonly status: string }
  /** The server gets these bytes instead of the call's, and raises the error itself. */
  | { readonly kind: "substitute"; readonly bytes: Buffer };

/** A call in flight. Its framer adds what it learns. */
export interface Call {
  readonly inputs: Set<number>;
  /** Whether its bytes have been let through to the server. */
  readonly isSent: boolean;
  /** Set it as soon as the effect is certain, and before the bytes that show it are passed on. */
  result: { readonly status: string | null; readonly effect: CallEffect } | null;
}

/** A framer's connection. Calls end in the order in which they began. */
export interface Link {
  readonly upstream: Address;
  /** The ports under which a client may know the relay. */
  readonly relayPorts: readonly number[];
  inputsIn(bytes: Buffer): readonly number[];
  /** Whether this call would get a fault. It would not while that of the call in flight is in force. */
  isTargeted(request: Request): boolean;
  /** Whether the call in flight has been at the server for a while, and no fault keeps its response away. */
  isUnanswered(): boolean;
  /** Sends the first bytes of a call to the server. */
  begin(request: Request, bytes: Buffer): Call;
  /** Sends other bytes to the server. */
  send(bytes: Buffer): void;
  /** Sends bytes to the client, which may be a part of the response to a call. */
  respond(bytes: Buffer, call?: Call): void;
  /** Reports that the response is complete. */
  end(call: Call): void;
  /** Calls the function if the client sends nothing more for a while. It may be waiting for a response. */
  whenClientPauses(action: () => void): void;
  /** Gives up reading the connection. The bytes that follow, beginning with `takeUnsent`, are plain TCP. */
  fallBack(): void;
}
