// What the supervisor and the host of an interceptor say to each other, over IPC or within one process.
import type { RequestRecord, RequestRule } from "../faults/rules.ts";
import type { LedgerSizes } from "../ledger/host.ts";

/** The supervisor's calls to an interceptor. Calls run in order, and take effect before they return. */
export interface InterceptorCalls {
  /** Does nothing. Its result follows all messages that the node has sent so far. */
  ping(input: null): null;
  openRequestLog(input: { readonly path: string }): null;
  /** Returns null if the node writes no ledger. */
  ledgerSizes(input: null): LedgerSizes | null;
  addRequestFault(input: { readonly rule: RequestRule }): null;
  removeRequestFault(input: { readonly faultId: number }): null;
  /** Responds to a `request-fault-claim` with the fault that the request gets, if any. */
  decideClaim(input: { readonly claimId: number; readonly faultId: number | null }): null;
  /** Makes each further request of these APIs, and of no others, wait for `releaseRequest`. */
  holdRequests(input: { readonly apis: readonly string[] }): null;
  /** Lets a held request proceed. It gets the fault `rule` without a claim. */
  releaseRequest(input: { readonly holdId: number; readonly rule?: RequestRule | undefined }): null;
}

/** A message from an interceptor to the supervisor. */
export type InterceptorMessage =
  /** The ledger lacks an entry, and may lack all later ones. `reason` is the end of a sentence. */
  | { readonly kind: "ledger-failure"; readonly reason: string }
  /** A request waits for `releaseRequest`. */
  | { readonly kind: "request-held"; readonly holdId: number; readonly request: RequestRecord }
  /** A request that was held has succeeded or failed. */
  | { readonly kind: "request-served"; readonly holdId: number }
  /** A request matches these request faults, and waits for `decideClaim`. */
  | {
      readonly kind: "request-fault-claim";
      readonly claimId: number;
      readonly faultIds: readonly number[];
    }
  /** The node has applied a request fault that it claimed. */
  | { readonly kind: "request-fault-applied"; readonly faultId: number }
  /** The node is killed or frozen now, for a request fault with the action `kill` or `power-off`. */
  | { readonly kind: "request-fault-crash"; readonly faultId: number };

/** The host's end of the channel to the supervisor. */
export interface SupervisorChannel {
  /** Sends a message, and then calls `onSent`. The supervisor's next call may arrive before it returns. */
  readonly notify: (message: InterceptorMessage, onSent?: () => void) => void;
  /** Sends SIGKILL to the broker, or freezes it for good if the action is `power-off`. */
  readonly crash: (action: RequestRule["action"]) => void;
}
