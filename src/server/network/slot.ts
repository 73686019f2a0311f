import type { RequestOutcome, RequestHooks } from "./connection.ts";

/** A request that has started but whose response has not been written yet. */
export class InFlightRequest implements RequestHooks {
  readonly frame: Buffer;
  readonly requestBytes: number;
  readonly mayOverlap: boolean;
  readonly #isOpen: () => boolean;
  #outcome: RequestOutcome | null = null;
  #isSent = false;
  #closeCallbacks: (() => void)[] | null = null;
  #sentCallbacks: (() => void)[] | null = null;

  constructor(frame: Buffer, mayOverlap: boolean, isOpen: () => boolean) {
    this.frame = frame;
    this.requestBytes = frame.length;
    this.mayOverlap = mayOverlap;
    this.#isOpen = isOpen;
  }

  /** The request's outcome, or null while it is still being processed. */
  get outcome(): RequestOutcome | null {
    return this.#outcome;
  }

  onClose(callback: () => void): void {
    if (!this.#isOpen()) callback();
    else if (this.#outcome === null) (this.#closeCallbacks ??= []).push(callback);
  }

  onSent(callback: () => void): void {
    if (this.#isSent) callback();
    else (this.#sentCallbacks ??= []).push(callback);
  }

  finish(outcome: RequestOutcome): void {
    this.#outcome = outcome;
    this.#closeCallbacks = null;
  }

  /** Runs the `onSent` callbacks: the response has been sent or dropped. */
  sent(): void {
    this.#isSent = true;
    const callbacks = this.#sentCallbacks ?? [];
    this.#sentCallbacks = null;
    for (const callback of callbacks) callback();
  }

  /** Runs the `onClose` callbacks: the response is no longer wanted. */
  cancel(): void {
    const callbacks = this.#closeCallbacks ?? [];
    this.#closeCallbacks = null;
    for (const callback of callbacks) callback();
  }
}
