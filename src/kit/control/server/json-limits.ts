import { ClusterError } from "../../../client/errors.ts";

/** JSON.parse reads any depth, but JSON.stringify and other recursive code overflow the stack after a few thousand levels. */
const MAX_DEPTH = 1000;

/** Returns the brackets and commas of a JSON text, without those in its strings. */
export function punctuationOf(json: string): string {
  return json.replace(/\\./gs, "").replace(/"[^"]*"|[^"[\]{},]+/g, "");
}

/** Throws INVALID_ARGUMENT, which names `subject`, if a JSON text is nested too deeply. */
export function checkNesting(subject: string, json: string): void {
  let depth = 0;
  for (const character of punctuationOf(json)) {
    depth += Number("[{".includes(character)) - Number("]}".includes(character));
    if (depth <= MAX_DEPTH) continue;
    const message = `${subject} exceeds the limit of ${MAX_DEPTH} levels of nesting`;
    throw new ClusterError("INVALID_ARGUMENT", message);
  }
}
