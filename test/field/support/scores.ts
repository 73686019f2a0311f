// The recorded results of the corpus, and the order in which it is played.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { partOf } from "../../support/parts.ts";
import { FIELD_FOLDER, type Variant, variantsOf } from "./cases.ts";
import type { Result } from "./grade.ts";
import { readJson, writeJson } from "./study.ts";

const LATEST_FILE = join(FIELD_FOLDER, "results/latest.json");
const FIRST_FILE = join(FIELD_FOLDER, "results/first.json");
const MACHINE_FILE = join(FIELD_FOLDER, "results/machine.json");

/** Results by the name of their variant. */
export type Results = Readonly<Record<string, Result>>;

export interface Scores {
  readonly latest: Results;
  /** The first result of each blind variant. Invariant: an entry never changes. */
  readonly first: Readonly<Record<string, Pick<Result, "outcome" | "hasRightCause">>>;
  /** The hardware on which the whole core was last recorded. */
  readonly machine: string;
}

export function readScores(): Scores {
  return {
    latest: readJson(LATEST_FILE) ?? {},
    first: readJson(FIRST_FILE) ?? {},
    machine: readJson(MACHINE_FILE),
  } as Scores;
}

export function writeScores({ latest, first, machine }: Scores): void {
  writeJson(LATEST_FILE, latest);
  writeJson(FIRST_FILE, first);
  writeJson(MACHINE_FILE, machine);
}

/** Adds a result. It counts as blind only if the variant is marked so, and has no recorded result yet. */
export function withResult(scores: Scores, { name, blind }: Variant, result: Result): Scores {
  const { latest, first } = scores;
  const { outcome, hasRightCause } = result;
  const isFirst = blind && !(name in first) && !(name in latest);
  return {
    ...scores,
    latest: { ...latest, [name]: result },
    first: isFirst ? { ...first, [name]: { outcome, hasRightCause } } : first,
  };
}

/** Returns the variants of a shard such as `2/3`, longest first. One without a result counts as the longest. */
export function queueOf(variants: readonly Variant[], shard: string, recorded: Results): Variant[] {
  const secondsOf = ({ name }: Variant) => recorded[name]?.seconds ?? Number.MAX_SAFE_INTEGER;
  const distinct = new Map(variants.map((each) => [each.name, each]));
  return partOf([...distinct.values()], shard).toSorted((a, b) => secondsOf(b) - secondsOf(a));
}

/** Returns the variants without a result, the quickest first, as far as the results of similar variants tell. */
export function unplayedOf(variants: readonly Variant[], recorded: Results): Variant[] {
  const playedByKind = Map.groupBy(
    variantsOf("all").filter(({ name }) => name in recorded),
    kindOf,
  );
  const expectedSecondsOf = (variant: Variant): number => {
    const similar = playedByKind.get(kindOf(variant)) ?? [];
    const seconds = similar.map(({ name }) => recorded[name]!.seconds);
    return medianOf(seconds) ?? Number.MAX_SAFE_INTEGER;
  };
  return variants
    .filter(({ name }) => !(name in recorded))
    .map((variant) => ({ variant, seconds: expectedSecondsOf(variant) }))
    .toSorted((a, b) => a.seconds - b.seconds)
    .map(({ variant }) => variant);
}

/** Returns a key for variants whose runs take about as long: a consumer and a dependency each add steps, and a JVM restarts slowly. */
function kindOf({ truth, needs, folder, include }: Variant): string {
  const files = [...include, "."].flatMap((each) => readdirSync(join(folder, each)));
  const hasJvm = files.some((file) => /\.(java|properties)$/.test(file));
  return [truth.inputs.startsWith("topic:"), needs.length > 0, hasJvm].join();
}

function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
}
