// Splits an output into tokens, without the parts that say only when, where and at which attempt it was written.

/** Matches a sign of binary data: a control character other than a tab or line break, or U+FFFD, which replaces invalid UTF-8. */
export const BINARY = /[^\P{Cc}\t\n\r]|\uFFFD/u;

const TIME =
  /\d+-\d\d-\d\d(?:T|\b)|\d+:\d\d(?::\d\d(?:[.,]\d+)?)?|(?<=\d) ?[nµum]?s\b|\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec|[AP]M)\b/g;
/** A field that describes the writer, with its value, as in `"host":"alpha"` or `attempt=2`. A restart or a retry changes it. */
const WRITER =
  /(?<![a-z\d])(?:host|instance|pod|container|node|worker|thread|pid|attempts?)(?:[._-]?(?:name|id))?(?:\\*" ?: ?\\*"?|=\\*"?)[\p{L}\d._-]+/giu;
const TOKEN = /-?[\p{L}\d][\p{L}\d_-]*/gu;

export function tokensOf(text: string): string[] {
  return text.replaceAll(WRITER, " ").replaceAll(TIME, " ").match(TOKEN) ?? [];
}
