// Writes the result of `holdfast init` into the text of holdfast.yaml, between the user's own keys and comments.
import { isDeepStrictEqual } from "node:util";
import { type Document, isCollection, isMap, isNode, isSeq } from "yaml";
import { SHELL } from "../../run/application/execution/process-tree.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { printable } from "../../audit/report/text/printable.ts";
import { KEYS, UNFILLED } from "./run-file.ts";
import { parseYaml } from "./yaml.ts";

/** Begins each line of the notes at the end of the file, which the next `holdfast init` replaces. */
const NOTE = "#> ";

/** The comment above a key that `init` adds. */
const COMMENTS: Readonly<Record<string, string>> = {
  command: "It gets the brokers in KAFKA_BOOTSTRAP_SERVERS, or in place of {brokers}.",
  compose: "Holdfast stands in for the Kafka service, and starts the others.",
  dependency: "The servers whose calls get faults too.",
  feed: "Where Holdfast supplies numbered input.",
  value: "Each input.",
  expect: "Where each id must arrive. It must not be the place for rejected input, or a log.",
  topic: "The topics that must exist before the application starts, as NAME:PARTITIONS.",
  "base-port": "The port on localhost at which the application expects a broker.",
};

export interface Revision {
  /** The options of the text, and those that it is to have. */
  readonly before: RunOptions;
  readonly after: RunOptions;
  /** The names of the options that the user must fill in. */
  readonly unfilled: readonly string[];
  readonly notes: readonly string[];
}

/** Returns the new text of the file. Only the values that differ are written. */
export function revised(text: string, { before, after, unfilled, notes }: Revision): string {
  const ownLines = text.split(/\r\n?|\n/).filter((line) => !line.startsWith(NOTE.trim()));
  const document = parseYaml(ownLines.join("\n"));
  const old = valuesOf(before, document);
  const wanted = valuesOf(after, document);
  for (const { key, name } of KEYS) {
    const value = unfilled.includes(name) ? UNFILLED : wanted[name];
    if (document.has(key)) update(document, [key], old[name], value);
    else if (value !== undefined) add(document, key, value);
  }
  const body = document.toString({ lineWidth: 0, flowCollectionPadding: false });
  const ending = notes.map((line) => `${NOTE}${printable(line)}\n`).join("");
  return ending === "" ? body : `${body}\n${ending}`;
}

/** Returns the options in the forms that the file has for them. */
function valuesOf(options: RunOptions, document: Document): Readonly<Record<string, unknown>> {
  const { command, expect, dependencies, topics, startTimeoutMs } = options;
  const topicList = Object.entries(topics ?? {}).map(([name, { partitions }]) =>
    partitions === undefined ? name : `${name}:${partitions}`,
  );
  return {
    ...options,
    ...(isDeepStrictEqual(command?.slice(0, -1), SHELL) && { command: command?.at(-1) }),
    ...(expect?.length === 1 && { expect: expect[0] }),
    ...(dependencies?.length === 0 && { dependencies: undefined }),
    ...(topics && !isMap(document.get("topic")) && { topics: topicList }),
    startTimeoutMs: durationText(startTimeoutMs),
  };
}

function durationText(timeMs: number | undefined): string | undefined {
  if (timeMs === undefined) return undefined;
  return timeMs === Infinity ? "unlimited" : `${timeMs / 1_000}s`;
}

function add(document: Document, key: string, value: unknown): void {
  const name = document.createNode(key);
  name.spaceBefore = document.contents !== null;
  if (key in COMMENTS) name.commentBefore = ` ${COMMENTS[key]}`;
  if (!isMap(document.contents)) document.contents = document.createNode({});
  document.set(name, document.createNode(value, { flow: key === "command" }));
}

/** Changes as little as it can, because a comment belongs to its node. */
function update(document: Document, path: readonly string[], old: unknown, value: unknown): void {
  const node = document.getIn(path, true);
  if (value === undefined) document.deleteIn(path);
  else if (isDeepStrictEqual(old, value)) return;
  else if (isCollection(node) && typeof value === "object") {
    const olds = new Map(Object.entries(old ?? {}));
    const news = new Map(Object.entries(value ?? {}));
    if (isSeq(node)) node.items.splice(news.size);
    for (const key of new Set([...olds.keys(), ...news.keys()]))
      update(document, [...path, key], olds.get(key), news.get(key));
  } else {
    const replacement = document.createNode(value);
    if (isNode(node))
      Object.assign(replacement, { comment: node.comment, commentBefore: node.commentBefore });
    document.setIn(path, replacement);
  }
}
