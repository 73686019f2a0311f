import type { Clock } from "../../base/clock.ts";
import type { Offload } from "../../base/offload.ts";
import { type Random, randomBelow } from "../../base/random.ts";

const MAX_DELAY_MS = 200;

/** Work for threads that are busy: much may happen before it is done. */
export function busyOffload(
  offload: Offload,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
): Offload {
  const turn = (): Promise<void> =>
    new Promise((resolve) => void clock.after(randomBelow(random, MAX_DELAY_MS), resolve));
  return {
    decompress: (type, bytes, maxBytes) =>
      turn().then(() => offload.decompress(type, bytes, maxBytes)),
    compress: (type, bytes, level) => turn().then(() => offload.compress(type, bytes, level)),
  };
}
