import { hash } from "node:crypto";
import { must } from "../../../src/base/assert.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import type { Image } from "./trace.ts";

/** Creates an in-memory disk with the contents of `image`. */
export function diskOf(image: Image): MemoryDisk {
  const disk = new MemoryDisk();
  for (const path of image.directories) void disk.mkdir(path);
  for (const [path, content] of image.files) {
    disk.openNow(path, { create: true }).writeNow([content], 0);
  }
  return disk;
}

/**
 * Takes an immutable snapshot of a disk. `before` is the disk's earlier image, whose unchanged
 * buffers are reused.
 */
export function imageOf(disk: MemoryDisk, before: Image): Image {
  const files = new Map<string, Buffer>();
  for (const [path, content] of disk.files()) {
    const known = before.files.get(path);
    // Reusing the buffer keeps its cached hash.
    files.set(path, known?.equals(content) === true ? known : Buffer.from(content));
  }
  return { files, directories: disk.directories() };
}

/** Interns strings as consecutive numbers, which are faster to compare. */
class Numbering {
  readonly #numbers = new Map<string, number>();
  readonly texts: string[] = [];

  of(text: string): number {
    let number = this.#numbers.get(text);
    if (number === undefined) {
      number = this.texts.length;
      this.#numbers.set(text, number);
      this.texts.push(text);
    }
    return number;
  }
}

const nameSets = new Numbering();
const contentHashes = new Numbering();
const contentNumbers = new WeakMap<Buffer, number>();

/**
 * Returns a number that identifies a file content. Image buffers are immutable, so each is hashed
 * only once.
 */
export function contentNumber(content: Buffer): number {
  let number = contentNumbers.get(content);
  if (number === undefined) {
    number = contentHashes.of(hash("sha1", content, "base64"));
    contentNumbers.set(content, number);
  }
  return number;
}

/** Returns a number that identifies a set of directories and file paths, regardless of order. */
export function nameSetNumber(directories: readonly string[], paths: readonly string[]): number {
  return nameSets.of([...directories.map((path) => `${path}/`), ...paths].sort().join("\n"));
}

/**
 * Builds an image key from its name set and its contents in path order. Keys are comparable only
 * within one process.
 */
export function keyOf(nameSet: number, contents: readonly number[]): string {
  return `${nameSet}:${contents.join()}`;
}

export function imageKey({ files, directories }: Image): string {
  const paths = [...files.keys()].sort();
  const contents = paths.map((path) =>
    contentNumber(must(files.get(path), "a listed file must exist")),
  );
  return keyOf(nameSetNumber(directories, paths), contents);
}

/**
 * Converts an image key to a hash of all names and contents that is comparable across processes.
 */
export function hashOfKey(key: string): string {
  const [nameSet = "", contents = ""] = key.split(":");
  const hashes = contents === "" ? [] : contents.split(",").map(hashNumbered);
  return hash("sha1", [nameSets.texts[Number(nameSet)], ...hashes].join("\n"), "base64");
}

function hashNumbered(number: string): string {
  return must(contentHashes.texts[Number(number)], "the content number must be known");
}

/** Describes the differences between two images. */
export function imageDifferences(one: Image, other: Image): string[] {
  const paths = new Set([...one.files.keys(), ...other.files.keys()]);
  const files = [...paths].flatMap((path) => {
    const before = one.files.get(path);
    const after = other.files.get(path);
    if (before === undefined) return [`${path} is new`];
    if (after === undefined) return [`${path} is gone`];
    if (before.equals(after)) return [];
    return [`${path} has different content (${before.length} and ${after.length} bytes)`];
  });
  const directories = [...new Set([...one.directories, ...other.directories])]
    .filter((path) => one.directories.includes(path) !== other.directories.includes(path))
    .map((path) => `directory ${path} exists in only one image`);
  return [...files, ...directories];
}
