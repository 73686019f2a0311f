// The interface through which faults reach the application's dependencies. src/run/relays implements it.
import type { HeldCall } from "./fault-target.ts";

/** The name of the run's schema registry as a dependency. No other dependency can have a name with spaces. */
export const SCHEMA_REGISTRY = "the schema registry";

/** The SQLSTATE of a write on a connection that a failover has made read-only. */
export const READ_ONLY = "25006";

/** The protocol in which a relay reads the calls to a dependency. With `tcp`, it knows only who is sending. */
export type DependencyProtocol = "tcp" | "http" | "postgresql";

/** A call of the application to a dependency. */
export interface DependencyCall extends HeldCall {
  /** The name of the dependency. */
  readonly endpoint: string;
  readonly protocol: DependencyProtocol;
  /** The method of an HTTP request, the first keyword of an SQL statement, such as `INSERT`, or `call` for TCP. */
  readonly operation: string;
  /**
   * The numbers of the inputs whose ids it carries. A `COMMIT` carries those of its transaction. An input that is not
   * accepted yet, as when a gateway stores it before it responds, has a negative number until then.
   */
  readonly inputs: readonly number[];
}

/** A fault on one call. */
export type CallAction =
  /** The connection is reset, and the call has no effect. */
  | { readonly action: "drop-request" }
  /** The call takes effect, and the connection is reset instead of the response. */
  | { readonly action: "drop-response" }
  /** The call waits before it has any effect, until its rule ends. */
  | { readonly action: "stall" }
  | { readonly action: "delay-response"; readonly ms: number }
  /** The call has no effect, and gets an HTTP status (`503`, `429`, `500`) or an SQLSTATE (`57P01`, `40P01`). */
  | { readonly action: "error"; readonly error: string }
  /** The call takes effect, and gets an HTTP status (`500`, `504`) instead of its response. */
  | { readonly action: "error-after-effect"; readonly error: string };

/** Selects the calls that meet all of the conditions that are given. */
export interface CallFilter {
  /** The name of a dependency. */
  readonly endpoint?: string | undefined;
  readonly operation?: string | undefined;
  /** The number of an input that the call carries, or `"any"`. */
  readonly input?: number | "any" | undefined;
  /** Selects only the calls in a transaction in which an earlier call has carried an input. */
  readonly followsInput?: true | undefined;
}

/** A fault for the calls that match, from now until it ends. */
export interface CallRule extends CallFilter {
  /**
   * `down` also resets the open connections and each new one. With `error`, a PostgreSQL dependency first sends
   * them that error, as a server does when it shuts down. The dependency goes down at
   * the first call that matches. The hits are the calls in flight, and each new connection as the operation `connect`.
   *
   * `demote` makes the connections to PostgreSQL read-only that are open at the first call that matches, beginning with that
   * call. Later connections work. With `closesAtEnd`, the old ones get `57P01` when the rule ends.
   *
   * A call that cannot get an error does not match: `BEGIN` cannot deadlock, and TCP has no errors.
   */
  readonly fault:
    | CallAction
    | { readonly action: "down"; readonly error?: string | undefined }
    | {
        readonly action: "demote";
        readonly error: typeof READ_ONLY;
        readonly closesAtEnd: boolean;
      };
  /** The number of calls that get the fault. Default: all. */
  readonly times?: number | undefined;
}

/** A rule that is in force. */
export interface ActiveRule {
  /** The calls that have got the fault, oldest first. */
  readonly hits: readonly DependencyCall[];
  /** Resolves with the first call that gets the fault, or with null if none does in time or the rule ends. */
  waitForHit(timeoutMs: number): Promise<DependencyCall | null>;
  /**
   * Ends the rule. Its stalled calls proceed or, with `discard`, never take effect, and their connections are
   * reset. Later calls of this method do nothing.
   */
  end(stalled?: "release" | "discard"): void;
}

/** The relays in front of the application's dependencies, as the target of faults. */
export interface DependencyControl {
  /** The protocol of a dependency may be known only once the application has called it. */
  list(): readonly { readonly name: string; readonly protocol: DependencyProtocol }[];
  /** The rule is in force on return. Of several that match a call, the oldest applies. */
  add(rule: CallRule): ActiveRule;
}
