/** Files whose stack frames belong to the fault injection layer, and so are never the call site. */
const DECORATORS: ReadonlySet<string> = new Set(["call-site", "faulty-disk"]);
/**
 * Matches a frame such as `at async Segment.#writeSnapshot
 * (file:///…/src/storage/segment.ts:301:5)`, in `src` or `dist`.
 */
const FRAME =
  /^\s+at (?:async )?(?:new )?(?:(.+?) )?\(?[^()]*\/(?:src|dist)\/\w[^()]*?\/([\w-]+)\.[jt]s(?:\?[^:]*)?:\d+:\d+\)?$/;

/**
 * Identifies the code that called the disk, as "<file> <function>", for example "segment.ts
 * datasync". It omits line numbers so that it is the same in `src` and `dist`. An unnamed function
 * is "(anonymous)", and a caller outside this program is "unknown".
 */
export function callSite(stack: string | undefined = new Error().stack): string {
  for (const line of (stack ?? "").split("\n")) {
    const match = FRAME.exec(line);
    const file = match?.[2];
    if (file === undefined || DECORATORS.has(file)) continue;
    return `${file}.ts ${functionName(match?.[1])}`;
  }
  return "unknown";
}

/**
 * Strips the class and alias from a frame's function name: "Segment.#writeSnapshot [as x]" becomes
 * "#writeSnapshot".
 */
function functionName(qualified: string | undefined): string {
  const name =
    qualified
      ?.replace(/ \[as .*\]$/, "")
      .split(".")
      .at(-1) ?? "";
  return name === "" || name === "<anonymous>" ? "(anonymous)" : name;
}
