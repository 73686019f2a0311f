/** Characters that control a terminal, reorder the text around them, or are invalid in XML. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Noncharacter_Code_Point}]/gu;

/** Replaces unprintable characters, including line breaks, with escapes such as `\u{1b}`, and a tab with spaces. */
export function printable(text: string): string {
  return text
    .replaceAll("\t", "  ")
    .replace(UNPRINTABLE, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}

/** Like `printable`, but keeps line breaks and tabs. Its escapes are those of JSON, so a line of JSON keeps its meaning. */
export function printableLines(text: string): string {
  const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(UNPRINTABLE, (character) => character.replace(/[^\n\t]/g, escape));
}
