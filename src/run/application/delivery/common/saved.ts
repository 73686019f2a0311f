import { type RequestStep, type SavedValues, savedNamesOf } from "./request-step.ts";

/** Bounds the memory for an application that floods its output while a value is awaited. */
const MAX_DEFERRED_COUNT = 20_000;

type SecretListener = (name: string, value: string) => void;

/** The values that the options `setup` and `feed` save in a trial. They are secrets. */
export class Saved {
  /** The latest value of each name of `setup`. */
  readonly values: Record<string, string> = {};
  readonly #onSecret: SecretListener | undefined;
  /** The numbers of the calls of `expect` whose values are still awaited, ascending. */
  readonly #awaited = new Set<number>();
  #expectedCount = 0;
  readonly #deferred: { readonly action: () => void; readonly expectedCount: number }[] = [];
  /** Declares that the steps of `setup` will save no further value. */
  readonly endSetup: () => void;

  constructor(steps: readonly Pick<RequestStep, "save">[] = [], onSecret?: SecretListener) {
    this.#onSecret = onSecret;
    this.endSetup = this.expect();
    if (savedNamesOf(steps).length === 0) this.endSetup();
  }

  add(values: SavedValues): void {
    Object.assign(this.values, values);
    this.addSecrets(values);
  }

  addSecrets(values: SavedValues): void {
    for (const [name, value] of Object.entries(values)) this.#onSecret?.(name, value);
  }

  /** Declares that values are awaited. Call the result when they have been added, or will not come. */
  expect(): () => void {
    const number = this.#expectedCount++;
    this.#awaited.add(number);
    return () => {
      this.#awaited.delete(number);
      const [oldest = Infinity] = this.#awaited;
      while (this.#deferred[0] !== undefined && this.#deferred[0].expectedCount <= oldest)
        this.#deferred.shift()?.action();
    };
  }

  /** Runs an action once the values that are awaited now are known. The application may print one before it responds. */
  whenKnown(action: () => void): void {
    if (this.#awaited.size === 0) action();
    else this.#deferred.push({ action, expectedCount: this.#expectedCount });
    if (this.#deferred.length > MAX_DEFERRED_COUNT) this.#deferred.shift();
  }
}
