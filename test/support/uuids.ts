import type { Uuid } from "../../src/base/ids.ts";
import { randomUuid, SeededRandom } from "../../src/base/random.ts";

const SEED = "cluster image";
let random = new SeededRandom(SEED);

/** Returns the next UUID of a fixed sequence. */
export function nextUuid(): Uuid {
  return randomUuid(random);
}

/** Starts the sequence again. A topic's id decides where its replicas go, so tests depend on it. */
export function restartUuids(): void {
  random = new SeededRandom(SEED);
}
