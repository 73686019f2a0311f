import { parseArgs } from "node:util";

/** The command-line options of the trials. */
export interface TrialOptions {
  /** Total number of rounds of each kind, including those already in the results. */
  readonly rounds: { readonly kill: number; readonly power: number };
  /** Partitions of the librdkafka producer's topic. */
  readonly partitionCount: number;
  readonly results: string;
}

/** Parses the arguments. Throws TypeError if they are invalid or select nothing. */
export function parseOptions(args: readonly string[]): TrialOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      kill: { type: "string", default: "0" },
      power: { type: "string", default: "0" },
      partitions: { type: "string", default: "1" },
      results: { type: "string", default: "test-results/trials" },
    },
  });
  const rounds = {
    kill: countOf("--kill", values.kill),
    power: countOf("--power", values.power),
  };
  if (rounds.kill + rounds.power === 0) {
    throw new TypeError("nothing to run; for example: --kill 500 --power 200");
  }
  const partitionCount = countOf("--partitions", values.partitions);
  if (partitionCount === 0) throw new TypeError("--partitions 0: expected at least 1");
  return { rounds, partitionCount, results: values.results };
}

function countOf(option: string, text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  throw new TypeError(`${option} ${text}: expected a number`);
}
