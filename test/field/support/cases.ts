// The format of a case's case.yaml. README.md has an example.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse, stringify } from "yaml";
import * as z from "zod";
import { HARMS, truthSources } from "./truth.ts";

export const FIELD_FOLDER = fileURLToPath(new URL("..", import.meta.url));
export const CASES_FOLDER = join(FIELD_FOLDER, "cases");

const anyVariant = z.strictObject({
  core: z.boolean().default(false),
  note: z.string().optional(),
  /** Files to copy within the folder, as `TARGET: SOURCE`. */
  files: z.record(z.string(), z.string()).default({}),
  /** For each file, texts that occur once in it, and their replacements. */
  edits: z.record(z.string(), z.record(z.string(), z.string())).default({}),
  /** Keys that replace those of holdfast.yaml. Null removes one. */
  description: z.record(z.string(), z.unknown()).default({}),
  /** Stores that replace the `outputs` of the case's truth, for example to add a dead-letter topic. */
  outputs: truthSources.shape.outputs.optional(),
});

const variant = z.discriminatedUnion("verdict", [
  anyVariant.extend({ verdict: z.literal("passed") }),
  anyVariant.extend({
    verdict: z.literal("failed"),
    /** The mistake is found if an error claims one of these, and the truth shows it. */
    harm: z.array(z.enum(HARMS)).min(1),
    /** The true cause, in words. */
    cause: z.string(),
    /** The cause codes that say so. Empty if Holdfast has none that does. */
    causeCodes: z.array(z.string()),
    /** Set if the case is for `explore`: whether an exploration finds the mistake. */
    exploration: z.enum(["found", "missed"]).optional(),
  }),
]);

const caseFile = z.strictObject({
  title: z.string(),
  /** The public reports of its bug. */
  reports: z.array(z.url()).default([]),
  /** The released client or framework that has the bug, such as "sarama 1.48.0". It gives the case a row in docs/studies/client-bugs.md. */
  component: z.string().optional(),
  /** Whether the case was committed before Holdfast first ran on it. */
  blind: z.boolean().default(false),
  /** Folders, relative to the case, whose files it has too. */
  include: z.array(z.string()).default([]),
  /** The servers that are started for it. */
  needs: z
    .array(z.enum(["postgres", "redis", "http-service", "http-recorder", "search-service"]))
    .default([]),
  truth: truthSources,
  variants: z.record(z.string().regex(/^[a-z0-9-]+$/), variant),
});

/** One variant of a case. Its name is `CASE/VARIANT`. */
export type Variant = Omit<z.infer<typeof caseFile>, "variants"> &
  z.infer<typeof variant> & { readonly name: string; readonly folder: string };

export function caseNames(): string[] {
  return readdirSync(CASES_FOLDER).toSorted();
}

/** Returns the variants that a word stands for: `all`, `core`, `CASE` or `CASE/VARIANT`. Throws if there is none. */
export function variantsOf(word: string): [Variant, ...Variant[]] {
  const isSet = word === "all" || word === "core";
  const [first, ...rest] = caseNames()
    .filter((name) => isSet || name === word.split("/")[0])
    .flatMap(readCase)
    .filter(({ name, core }) => (word === "core" ? core : !word.includes("/") || name === word));
  if (first === undefined)
    throw new Error(`There is no case or variant "${word}" in ${CASES_FOLDER}.`);
  return [first, ...rest];
}

/** Replaces the folder `target` by the files of a variant. */
export function writeVariant(source: Variant, target: string): void {
  rmSync(target, { recursive: true, force: true });
  // A user may have run an example in place.
  const filter = (path: string) => basename(path) !== "software";
  for (const folder of [...source.include, "."])
    cpSync(join(source.folder, folder), target, { recursive: true, filter });
  for (const [to, from] of Object.entries(source.files))
    cpSync(join(target, from), join(target, to));
  for (const [file, edits] of Object.entries(source.edits))
    editFile(join(target, file), (text) => Object.entries(edits).reduce(replaceOnce, text));
  editFile(join(target, "holdfast.yaml"), (text) =>
    stringify({ ...parse(text), ...source.description }, (_, value: unknown) => value ?? undefined),
  );
}

export function editFile(file: string, edit: (text: string) => string): void {
  writeFileSync(file, edit(readFileSync(file, "utf8")));
}

export function readYaml<T>(file: string, schema: z.ZodType<T>): T {
  const parsed = schema.safeParse(parse(readFileSync(file, "utf8")));
  if (!parsed.success) throw new Error(`${file} is invalid:\n${z.prettifyError(parsed.error)}`);
  return parsed.data;
}

function readCase(name: string): Variant[] {
  const folder = join(CASES_FOLDER, name);
  const { variants, ...common } = readYaml(join(folder, "case.yaml"), caseFile);
  return Object.entries(variants).map(([key, each]) => {
    const truth = { ...common.truth, outputs: each.outputs ?? common.truth.outputs };
    return Object.assign(each, common, { name: `${name}/${key}`, folder, truth });
  });
}

function replaceOnce(text: string, [before, after]: readonly [string, string]): string {
  const parts = text.split(before);
  if (parts.length !== 2)
    throw new Error(`The file has "${before}" ${parts.length - 1} times instead of once.`);
  return parts.join(after);
}
