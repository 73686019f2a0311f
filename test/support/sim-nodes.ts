import { SeededRandom } from "../../src/base/random.ts";
import { ProcessClock } from "../../src/sim/runtime/clock.ts";
import { type SimRpcHost, SimRpcNet } from "../../src/sim/runtime/rpc.ts";
import { SimLoop } from "./sim-world.ts";

/** A simulation of processes that have no disk and talk to each other over simulated RPC. */
export class SimNodes extends SimLoop {
  readonly random: SeededRandom;
  readonly net: SimRpcNet;

  constructor(seed = 1, options: { readonly maxMessageBytes?: number } = {}) {
    super();
    this.random = new SeededRandom(seed);
    this.net = new SimRpcNet({ clock: this.clock, random: this.random }, options);
  }

  /** Starts a process on the machine with this name. */
  process(machine: string): { readonly rpc: SimRpcHost; readonly clock: ProcessClock } {
    return { rpc: this.net.host(machine), clock: new ProcessClock(this.clock) };
  }

  /** Runs events until the condition holds. Rejects if none are left before it does. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.step();
  }

  /** Runs all events of the next `ms` milliseconds of virtual time. */
  async runFor(ms: number): Promise<void> {
    let isOver = false;
    this.clock.schedule("timer", ms, () => (isOver = true));
    await this.until(() => isOver);
  }
}
