import type { CodedDoubt } from "../checks/doubt.ts";
import type { Doubt } from "../checks/types.ts";

type Code = CodedDoubt["code"];
type DoubtsByCode = { readonly [Each in CodedDoubt as Each["code"]]: Each };

/** The reason and the remedy of each doubt. A code without them does not compile. */
const WORDS: { readonly [Each in Code]: (doubt: DoubtsByCode[Each]) => Doubt } = {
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
