import { type Random, randomBelow } from "../../../src/base/random.ts";
import type { FaultOptions } from "./faults.ts";

/** The faults of a run, and the names that it draws from. */
export type FaultMix = Required<Pick<FaultOptions, "faults" | "mix">>;

/** With fewer kinds of fault, a run would test little. */
const MIN_ENABLED = 4;
const WEIGHTS = [1, 1, 2, 4];

/**
 * Draws the fault mix of one run, as in swarm testing (Groce et al., 2012). Returns a random subset
 * of `names`, in which each name is repeated according to its weight.
 *
 * If every run drew from all faults, all runs would be alike: a crash would soon reset whatever
 * state a rarer fault had built up, and no fault would ever occur five times in a row.
 */
export function drawFaultMix(names: readonly string[], random: Random): string[] {
  // Each fault has its own generator, so that adding a fault changes little in the other runs.
  const drawn = names.map((name) => {
    const own = random.fork(name);
    return { name, rank: own.uint32(), weight: WEIGHTS[randomBelow(own, WEIGHTS.length)] ?? 1 };
  });
  const enabledCount = MIN_ENABLED + randomBelow(random, Math.ceil(names.length / 2));
  return drawn
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, enabledCount)
    .flatMap(({ name, weight }) => Array.from({ length: weight }, () => name));
}

/** Adds faults to a mix. Together they get about `ratio` times the weight of those already in it. */
export function addFaults(
  { faults, mix }: FaultMix,
  added: FaultMix["faults"],
  ratio: number,
): FaultMix {
  const names = Object.keys(added);
  const weight = Math.ceil((ratio * mix.length) / names.length);
  const weighted = names.flatMap((name) => Array.from({ length: weight }, () => name));
  return { faults: { ...faults, ...added }, mix: [...mix, ...weighted] };
}
