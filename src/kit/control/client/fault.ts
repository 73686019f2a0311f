import { ignore } from "../../../base/ignore.ts";
import type { FaultInfo, WaitOptions } from "../api/types.ts";
import { checked } from "./arguments.ts";
import type { Connection } from "./connection.ts";

/**
 * An injected request fault or disk fault.
 *
 * @group Classes
 */
export class Fault {
  /** The id by which `cluster.requests()` and the control API refer to this fault. */
  readonly id: number;
  readonly #connection: Connection;

  /** @internal */
  constructor(connection: Connection, id: number) {
    this.#connection = connection;
    this.id = id;
  }

  /** Returns how many requests or disk calls have got this fault so far. Works after `remove()` too. */
  async hits(): Promise<number> {
    return (await this.info()).hits;
  }

  /** @internal */
  info(): Promise<FaultInfo> {
    return this.#connection.call("fault", { id: this.id });
  }

  /** Resolves when the fault has hit `count` times in total. The default is once. */
  async waitForHit(
    options: WaitOptions & { readonly count?: number | undefined } = {},
  ): Promise<void> {
    await this.#connection.call("waitForHit", { ...checked(options), id: this.id });
  }

  /** Removes the fault. Requests that it is already delaying stay delayed. */
  async remove(): Promise<void> {
    await this.#connection.call("removeFault", { id: this.id });
  }

  /** Removes the fault at the end of an `await using` block. It never rejects, which would hide the block's own error. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.remove().catch(ignore);
  }
}
