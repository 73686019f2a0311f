import type { CodedDoubt } from "../checks/doubt.ts";
import type { Doubt } from "../checks/types.ts";

type Code = CodedDoubt["code"];
type DoubtsByCode = { readonly [Each in CodedDoubt as Each["code"]]: Each };

/** The reason and the remedy of each doubt. A code without them does not compile. */
const WORDS: { readonly [Each in Code]: (doubt: DoubtsByCode[Each]) => Doubt } = {
  "fault-missed": ({ names }) => ({
    reason: `These faults never hit the application: ${names.join(", ")}.`,
    remedy:
      "It ended first, or sent no request that they aim at. Supply input with --feed, run a short command again and again with --repeat, or leave them out with --skip.",
  }),
  "nothing-to-test": ({ names }) => ({
    reason: `These scenarios had nothing to test in this application: ${names.join(", ")}.`,
    remedy: "Their last steps in the report say why. Choose others with --faults.",
  }),
  "no-fault-hit": () => ({
    reason: "No fault hit the application.",
    remedy:
      "Supply input with --feed, run a short command again and again with --repeat, or choose other scenarios with --faults.",
  }),
  "no-traffic": () => ({
    reason: "No client has produced or consumed a record.",
    remedy:
      "Check that the application uses this cluster's bootstrap servers, and audit after it has worked.",
  }),
  "nothing-received": () => ({
    reason: "The application's consumers received no record.",
    remedy: "Supply input with --feed topic:NAME, and say with --expect where it must arrive.",
  }),
};

/** Puts a doubt into words. */
export function describeDoubt<Each extends Code>(
  doubt: DoubtsByCode[Each] & { readonly code: Each },
): Doubt {
  return WORDS[doubt.code](doubt);
}
