import type { Clock } from "../../base/clock.ts";
import type { ActiveRule, CallRule, DependencyCall } from "../../faults/model/dependency.ts";
import type { Request } from "./protocols/protocol.ts";

/** A client that retries in a tight loop would otherwise fill the memory. */
const MAX_HITS = 10_000;

/** A rule that has been added, with its hits. */
export class Rule implements ActiveRule {
  readonly hits: DependencyCall[] = [];
  readonly fault: CallRule["fault"];
  readonly #rule: CallRule;
  readonly #clock: Clock;
  readonly #onEnd: (stalled: "release" | "discard") => void;
  readonly #waiters = new Set<() => void>();
  #remaining: number;
  #isEnded = false;

  constructor(rule: CallRule, clock: Clock, onEnd: (stalled: "release" | "discard") => void) {
    this.fault = rule.fault;
    this.#rule = rule;
    this.#clock = clock;
    this.#onEnd = onEnd;
    this.#remaining = rule.fault.action === "demote" ? 1 : (rule.times ?? Infinity);
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Whether the rule keeps this dependency down. An outage begins with a hit, so that the run records each. */
  isDown(endpoint: string): boolean {
    return this.fault.action === "down" && this.hits.length > 0 && this.#covers(endpoint);
  }

  matches(endpoint: string, request: Request, numberOf: (input: number) => number): boolean {
    if (this.isDown(endpoint)) return true;
    const { operation = request.operation, input, followsInput } = this.#rule;
    if (followsInput === true && request.followsInput !== true) return false;
    const hasInput =
      input === undefined ||
      (input === "any"
        ? request.inputs.length > 0
        : request.inputs.some((each) => numberOf(each) === numberOf(input)));
    return (
      this.#covers(endpoint) && operation === request.operation && hasInput && this.#suits(request)
    );
  }

  hit(call: DependencyCall): void {
    this.#remaining -= 1;
    if (this.hits.length < MAX_HITS) this.hits.push(call);
    for (const wake of this.#waiters) wake();
  }

  async waitForHit(timeoutMs: number): Promise<DependencyCall | null> {
    if (this.hits.length === 0 && !this.#isEnded) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          timer.cancel();
          this.#waiters.delete(wake);
          resolve();
        };
        const timer = this.#clock.after(timeoutMs, wake);
        this.#waiters.add(wake);
      });
    }
    return this.hits[0] ?? null;
  }

  end(stalled: "release" | "discard" = "release"): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#onEnd(stalled);
    for (const wake of this.#waiters) wake();
  }

  #covers(endpoint: string): boolean {
    return this.#remaining > 0 && (this.#rule.endpoint ?? endpoint) === endpoint;
  }

  /** Whether a real server could do this to the call (rule `real-faults`). */
  #suits(request: Request): boolean {
    const { fault } = this;
    if (fault.action === "demote") return request.toReadOnly !== undefined;
    if (fault.action === "error") return request.failure?.(fault.error) !== undefined;
    if (fault.action !== "error-after-effect") return true;
    return request.failure?.(fault.error)?.kind === "farewell";
  }
}
