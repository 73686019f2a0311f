import { parseArgs } from "node:util";
import { run } from "./run.ts";

/**
 * Usage: node --import tsx test/model/bit-flips/main.ts [--flips N] [--seed S] [--only K]
 *
 * Flips one bit at a time in a cleanly closed log directory, or in the journal of a crashed one, and
 * starts the storage layer on it. Everything that a client can read must be unchanged or rejected.
 * `--only K` reruns flip K of the seed.
 */
const { values } = parseArgs({
  options: {
    flips: { type: "string", default: "20000" },
    seed: { type: "string", default: "1" },
    only: { type: "string" },
  },
});

const only = values.only === undefined ? null : Number(values.only);
const result = await run({ flips: Number(values.flips), seed: Number(values.seed), only });
console.log(result.table);
for (const violation of result.violations.slice(0, 20)) console.error(`VIOLATION ${violation}`);
console.log(`${result.violations.length} violations, ${result.seconds.toFixed(1)} s`);
process.exitCode = result.violations.length === 0 ? 0 : 1;
