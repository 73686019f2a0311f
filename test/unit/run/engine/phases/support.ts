import type { LiveState } from "../../../../../src/run/engine/phases/monitor.ts";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import { requestFacts, type RequestOptions } from "../../../audit/checks/support/scripted-run.ts";

/** A live state on a scripted clock. Each tick of a wait takes a second, and runs `onTick`. */
export class ScriptedState implements LiveState {
  readonly traffic: ObservedTraffic;
  nowMs = 1_000_000;
  onTick = (): void => undefined;
  #lastTickMs = 0;

  constructor(traffic = new ObservedTraffic()) {
    this.traffic = traffic;
  }

  append(fact: RunFact): void {
    this.traffic.read({ ...fact, timeMs: this.nowMs });
  }

  async syncDelivery(): Promise<void> {
    await this.until(() => this.#lastTickMs === this.nowMs);
  }

  until(condition: (nowMs: number) => boolean): Promise<boolean> {
    while (!condition(this.nowMs)) this.tick();
    return Promise.resolve(true);
  }

  tick(count = 1): void {
    for (let index = 0; index < count; index += 1) {
      this.nowMs += 1_000;
      this.onTick();
      this.#lastTickMs = this.nowMs;
    }
  }

  send(api: string, options: RequestOptions = {}): void {
    for (const fact of requestFacts(api, this.nowMs, options)) this.append(fact);
  }

  /** Sends a request each second, for long enough that the requests are steady. */
  sendSteadily(api: string, options: RequestOptions = {}): void {
    for (let count = 0; count < 5; count += 1) {
      this.send(api, options);
      this.tick();
    }
  }
}
