// Changes the examples of the documents, as their negative controls do.
import { codeBlocksOf } from "./markdown.ts";

/** Returns the text of the code block that shows the file `title`. */
export function fileOn(page: string, title: string): string {
  const block = codeBlocksOf(page).find((each) => each.title === title);
  if (block === undefined) throw new Error(`${page} has no code block with the title ${title}`);
  return block.text;
}

/** Replaces each key of `edits` with its value. Throws unless each key occurs exactly once, so that no edit is skipped silently. */
export function edited(text: string, edits: Readonly<Record<string, string>>): string {
  return Object.entries(edits).reduce((result, [before, after]) => {
    const parts = result.split(before);
    if (parts.length === 2) return parts.join(after);
    throw new Error(`Expected ${before} once, but found it ${parts.length - 1} times in:\n${text}`);
  }, text);
}
