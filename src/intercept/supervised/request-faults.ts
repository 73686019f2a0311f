import { SystemClock } from "../../base/clock.ts";
import { ignore } from "../../base/ignore.ts";
import type { Logger } from "../../base/logger.ts";
import { SUPERVISOR_CLIENT_ID } from "../call.ts";
import type { RequestFaultHost, RequestRecord, RequestRule } from "../faults/rules.ts";
import type { SupervisorChannel } from "./calls.ts";
import { RequestLogWriter } from "./request-log.ts";

/**
 * The request faults of a supervised node. The node matches requests against the rules, and the
 * supervisor decides which of the matching ones get the fault, because only it sees all nodes.
 */
export class RequestFaults implements RequestFaultHost {
  readonly exemptClientId = SUPERVISOR_CLIENT_ID;
  rules: readonly RequestRule[] = [];
  heldApis: readonly string[] = [];
  readonly #logger: Logger;
  readonly #channel: SupervisorChannel;
  /** The callbacks of the claims that wait for the supervisor's decision, by claim id. */
  readonly #claims = new Map<number, (faultId: number | null) => void>();
  #nextClaimId = 1;
  /** The callbacks of the requests that wait for the supervisor to release them, by hold id. */
  readonly #holds = new Map<number, (rule: RequestRule | null) => void>();
  #nextHoldId = 1;
  #log: RequestLogWriter | null = null;

  constructor(logger: Logger, channel: SupervisorChannel) {
    this.#channel = channel;
    this.#logger = logger;
  }

  openLog(path: string): void {
    this.#log = new RequestLogWriter({ clock: new SystemClock(), logger: this.#logger }, path);
  }

  closeLog(): void {
    this.#log?.close();
  }

  add(rule: RequestRule): void {
    this.rules = [...this.rules, rule];
  }

  remove(faultId: number): void {
    this.rules = this.rules.filter(({ id }) => id !== faultId);
  }

  async hold(request: RequestRecord): ReturnType<RequestFaultHost["hold"]> {
    const holdId = this.#nextHoldId++;
    const rule = await new Promise<RequestRule | null>((resolve) => {
      this.#holds.set(holdId, resolve);
      this.#channel.notify({ kind: "request-held", holdId, request });
    });
    return { rule, onServed: () => this.#channel.notify({ kind: "request-served", holdId }) };
  }

  release(holdId: number, rule: RequestRule | null): void {
    this.#holds.get(holdId)?.(rule);
    this.#holds.delete(holdId);
  }

  /** If the supervisor exits first, the node shuts down, which closes the request's connection. */
  claim(rules: readonly RequestRule[]): Promise<RequestRule | null> {
    const claimId = this.#nextClaimId++;
    return new Promise((resolve) => {
      this.#claims.set(claimId, (faultId) =>
        resolve(rules.find(({ id }) => id === faultId) ?? null),
      );
      this.#channel.notify({
        kind: "request-fault-claim",
        claimId,
        faultIds: rules.map(({ id }) => id),
      });
    });
  }

  /** Receives the supervisor's decision on a claim. */
  decide(claimId: number, faultId: number | null): void {
    this.#claims.get(claimId)?.(faultId);
    this.#claims.delete(claimId);
  }

  confirm({ id }: RequestRule): void {
    // A test that has waited for this hit expects to find the request in the log.
    this.#log?.flush();
    this.#channel.notify({ kind: "request-fault-applied", faultId: id });
  }

  /**
   * The broker is killed or frozen at once, so that it cannot replicate or fsync while a message is on its way. For
   * a power loss, the supervisor then discards the page cache.
   */
  crash({ id, action }: RequestRule): void {
    this.#log?.flush();
    this.#logger.warn(
      { faultId: id, action },
      "Crashing on purpose after a response, as a request fault demands",
    );
    this.#channel.notify({ kind: "request-fault-crash", faultId: id }, () =>
      this.#channel.crash(action),
    );
  }

  log(request: RequestRecord): (errors: readonly string[]) => void {
    return this.#log?.add(request) ?? ignore;
  }
}
