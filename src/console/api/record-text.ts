// The text of a record's parts as the table shows it, which is also the text that a search finds.
import { printable } from "../../audit/report/text/printable.ts";
import type { TopicRecord } from "./records.ts";

/** Returns a key or a value on one line. A browser collapses its runs of spaces too. */
export function lineOf(text: string): string {
  return printable(text.replace(/[ \t\r\n]+/g, " "));
}

/** For example "trace=abc", "id=0x00ff", or only the name if the value is null. */
export function headerTextOf({ name, value }: TopicRecord["headers"][number]): string {
  if (value === null) return printable(name);
  return printable(`${name}=${value.encoding === "hex" ? "0x" : ""}${value.data}`);
}
