// Reads the links and the commands of a Markdown page.
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The text of a page without its fenced code blocks. */
export function proseOf(page: string): string {
  return readFileSync(page, "utf8").replace(/^ *```[^]*?^ *```/gm, "");
}

/** The explicit anchors of a page, and those that GitHub generates for its headings. */
function anchorsOf(page: string): string[] {
  const explicit = [...proseOf(page).matchAll(/<a id="([^"]+)">/g)].map((match) => match[1]!);
  const headings = [...proseOf(page).matchAll(/^#+ (.+)$/gm)].map((match) =>
    match[1]!
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
  // GitHub numbers the repetitions of a heading from 1.
  const numbered = headings.map((heading, index) => {
    const count = headings.slice(0, index).filter((each) => each === heading).length;
    return count === 0 ? heading : `${heading}-${count}`;
  });
  return [...explicit, ...numbered];
}

function relativeLinksOf(page: string): string[] {
  return [...proseOf(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map((match) => match[1]!)
    .filter((target) => !/^[a-z]+:/.test(target));
}

function resolves(page: string, link: string): boolean {
  const [file = "", anchor] = link.split("#");
  const target = file === "" ? page : join(dirname(page), file);
  return existsSync(target) && (anchor === undefined || anchorsOf(target).includes(anchor));
}

/** The relative links of the pages, each with whether its file and its heading exist. */
export function linksOf(pages: readonly string[]) {
  return pages.flatMap((page) =>
    relativeLinksOf(page).map((link) => ({ page, link, isBroken: !resolves(page, link) })),
  );
}

/** A fenced code block. */
export interface CodeBlock {
  readonly language: string;
  /** The name of the file that the block shows, from `title="NAME"` on the fence. */
  readonly title: string | undefined;
  /** The name of the file of which the block is an excerpt, from `from="NAME"` on the fence. */
  readonly from: string | undefined;
  /** The exit code of the block's last command, from `exit=N` on the fence. The default is 0. */
  readonly exitCode: number;
  readonly text: string;
}

export function codeBlocksOf(page: string): CodeBlock[] {
  const blocks = readFileSync(page, "utf8").matchAll(/^( *)```(\w*)(.*)\n([^]*?)^\1```$/gm);
  return Array.from(blocks, ([, indent, language, attributes, text]) => ({
    language: language!,
    title: / title="(.+)"/.exec(attributes!)?.[1],
    from: / from="(.+)"/.exec(attributes!)?.[1],
    exitCode: Number(/ exit=(\d+)/.exec(attributes!)?.[1] ?? 0),
    text: text!.replace(new RegExp(`^${indent!}`, "gm"), ""),
  }));
}

/** The comments in shell commands. A `#` inside a word, quotes or a here-document starts none. */
export function shellCommentsIn(commands: string): string[] {
  const hereDocument = /(<<-? *(['"]?)(\w+)\2.*\n)[^]*?^\t*\3$/gm;
  const quotedOrComment = /\\.|'[^']*'|"(?:\\[^]|[^"\\])*"|(?<=^|[\s;&|])#.*/g;
  const matches = commands.replace(hereDocument, "$1").match(quotedOrComment) ?? [];
  return matches.filter((match) => match.startsWith("#"));
}

/**
 * Returns a bash script that does what a reader of the blocks would: it saves each block that has a title, and runs each
 * `sh` block. It stops at the first command that fails. The last command of a block must exit with the block's `exitCode`.
 */
export function scriptOf(blocks: readonly CodeBlock[]): string {
  const steps = blocks.flatMap(({ language, title, exitCode, text }) => {
    if (title !== undefined) {
      return `mkdir -p '${dirname(title)}'\ncat > '${title}' <<'END_OF_FILE'\n${text}END_OF_FILE`;
    }
    if (language !== "sh") return [];
    const commands = text.replaceAll("\\\n", " ").trimEnd().split("\n");
    return commands.map((each, index) =>
      checked(each, index === commands.length - 1 ? exitCode : 0),
    );
  });
  return ["set -e", ...steps].join("\n");
}

function checked(command: string, code: number): string {
  if (code !== 0) {
    return `status=0; { ${command}\n} || status=$?\n[ $status = ${code} ] || { echo "Expected exit code ${code}, got $status" >&2; exit 1; }`;
  }
  // `set -e` ignores a failure on the left of `&&`.
  return command.includes("&&") ? `{ ${command}\n} || exit` : command;
}

/** Breaks a paragraph or a list item between words, for a generated page. */
export function wrapped(text: string): string {
  const indent = text.startsWith("- ") ? "  " : "";
  return text.match(/\S.{0,145}(?= |$)|\S+/g)!.join(`\n${indent}`);
}
