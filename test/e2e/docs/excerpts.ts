import { expect } from "vitest";
import type { CodeBlock } from "../../support/markdown.ts";

/** Expects each line of a block in the output, apart from its numbers. "…" stands for omitted text. */
export function expectExcerpts(output: string, shown: CodeBlock): void {
  const printed = normalize(output);
  const absent = shown.text.split(/[\n…]/).filter((each) => !printed.includes(normalize(each)));
  expect.soft(absent, `The command printed:\n${output}`).toEqual([]);
}

/** Hides what differs between two runs: times, ids, offsets, nodes and counts, and with them plurals and line breaks. */
function normalize(text: string): string {
  return text
    .replace(/\d+([.,]\d+)*/g, "N")
    .replaceAll("records", "record")
    .replace(/\s+/g, " ")
    .trim();
}
