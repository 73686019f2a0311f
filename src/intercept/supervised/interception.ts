import type { Logger } from "../../base/logger.ts";
import { LedgerWriter } from "../ledger/files.ts";
import type { LedgerOptions } from "../ledger/host.ts";
import type { InterceptorCalls, SupervisorChannel } from "./calls.ts";
import { RequestFaults } from "./request-faults.ts";

/** The request faults, the request log and the ledger of one broker process, under a supervisor's control. */
export class Interception {
  readonly faults: RequestFaults;
  /** Undefined if the cluster has no ledger. */
  ledger: LedgerWriter | undefined;
  readonly calls: InterceptorCalls = {
    ping: () => null,
    openRequestLog: ({ path }) => {
      this.faults.openLog(path);
      return null;
    },
    ledgerSizes: () => this.ledger?.sizes ?? null,
    addRequestFault: ({ rule }) => {
      this.faults.add(rule);
      return null;
    },
    removeRequestFault: ({ faultId }) => {
      this.faults.remove(faultId);
      return null;
    },
    decideClaim: ({ claimId, faultId }) => {
      this.faults.decide(claimId, faultId);
      return null;
    },
    holdRequests: ({ apis }) => {
      this.faults.heldApis = apis;
      return null;
    },
    releaseRequest: ({ holdId, rule = null }) => {
      this.faults.release(holdId, rule);
      return null;
    },
  };
  readonly #logger: Logger;
  readonly #channel: SupervisorChannel;

  constructor(logger: Logger, channel: SupervisorChannel) {
    this.#logger = logger;
    this.#channel = channel;
    this.faults = new RequestFaults(logger, channel);
  }

  openLedger(options: LedgerOptions): void {
    const { notify } = this.#channel;
    const onFailure = (reason: string): void => notify({ kind: "ledger-failure", reason });
    this.ledger = new LedgerWriter({ logger: this.#logger, onFailure }, options);
  }

  /** Closes the files, for a host that outlives the broker. Nothing is written afterwards. */
  close(): void {
    this.faults.closeLog();
    this.ledger?.close();
  }
}
