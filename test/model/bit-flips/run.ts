import { must } from "../../../src/base/assert.ts";
import { randomBelow, SeededRandom } from "../../../src/base/random.ts";
import { check, type Flip, type Outcome, type Start, start } from "./check.ts";
import { crashedDirectories } from "./journal.ts";
import { closedDirectory, type Files } from "./machine.ts";
import { harmlessReason, kindOf } from "./kinds.ts";

export interface FlipRun {
  readonly violations: readonly string[];
  readonly table: string;
  readonly seconds: number;
}

const OUTCOMES: readonly Outcome[] = ["start fails", "read fails", "logged", "silent"];
/** Every Nth flip is checked again after a second start. */
const RESTART_EVERY = 4;
/**
 * Every Nth flip is applied to a directory without a clean shutdown marker, so that recovery runs.
 */
const UNCLEAN_EVERY = 5;
/** Event loop iterations after which a start counts as hung. */
const MAX_TICKS = 200_000;

/**
 * Flips `flips` bits, each in a fresh copy of the directory, spread evenly over the kinds of files.
 */
export async function run(options: {
  readonly flips: number;
  readonly seed: number;
  readonly only?: number | null;
  readonly kinds?: readonly string[];
}): Promise<FlipRun> {
  const startedMs = performance.now();
  const closed = await closedDirectory();
  const killed = new Map([...closed].filter(([path]) => !path.endsWith(".kafka_cleanshutdown")));
  const crashed = await crashedDirectories(closed);
  const journals = new Map([
    ["journal after kill -9", crashed.killed],
    ["journal after power loss", crashed.poweredOff],
  ]);
  const expected = new Map<Files, Start>();
  for (const files of [closed, killed, ...journals.values()])
    expected.set(files, await start(files));
  const byKind = pathsByKind(closed);
  for (const kind of journals.keys()) byKind.set(kind, [crashed.journalPath]);
  const counts = new Map<string, number>();
  const violations: string[] = [];
  const random = new SeededRandom(options.seed);
  const kinds = options.kinds ?? [...byKind.keys()];
  for (let index = 0; index < options.flips; index += 1) {
    const kind = kinds[index % kinds.length] ?? "";
    const isKilled = index % UNCLEAN_EVERY === 0 && kind !== "clean shutdown marker";
    const files = journals.get(kind) ?? (isKilled ? killed : closed);
    const flipped = choose(files, byKind.get(kind) ?? [], random);
    if (options.only !== undefined && options.only !== null && options.only !== index) continue;
    try {
      const outcome = await inTime(
        check(
          files,
          must(expected.get(files), "each directory must have been started intact"),
          flipped,
          index % RESTART_EVERY === 0,
        ),
      );
      if (outcome === "silent" && harmlessReason(kind) === null) {
        throw new Error(
          "the flip went undetected in a kind of file that is not known to be harmless",
        );
      }
      count(counts, `${kind}|${outcome}`);
    } catch (error) {
      const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
      const location = `${flipped.path} byte ${flipped.bit >> 3} bit ${flipped.bit & 7}`;
      violations.push(`#${index} ${files === killed ? "(killed) " : ""}${location}: ${text}`);
      count(counts, `${kind}|violation`);
    }
  }
  const seconds = (performance.now() - startedMs) / 1000;
  return { violations, table: formatTable(kinds, counts), seconds };
}

function pathsByKind(files: Files): Map<string, string[]> {
  const byKind = new Map<string, string[]>();
  for (const [path, content] of files) {
    const kind = kindOf(path);
    if (content.length === 0) continue;
    byKind.set(kind, [...(byKind.get(kind) ?? []), path]);
  }
  return byKind;
}

/** Picks a bit uniformly at random from the given files. */
function choose(files: Files, paths: readonly string[], random: SeededRandom): Flip {
  const bitsOf = (path: string): number => 8 * (files.get(path)?.length ?? 0);
  const total = paths.reduce((sum, path) => sum + bitsOf(path), 0);
  let bit = randomBelow(random, total);
  for (const path of paths) {
    if (bit < bitsOf(path)) return { path, bit };
    bit -= bitsOf(path);
  }
  throw new Error("the files are empty");
}

function count(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

/**
 * Rejects if the promise has not settled within MAX_TICKS event loop iterations, a limit that does
 * not depend on machine speed.
 */
async function inTime<T>(promise: Promise<T>): Promise<T> {
  const state = { isDone: false };
  const done = promise.finally(() => {
    state.isDone = true;
  });
  done.catch(() => undefined);
  for (let tick = 0; tick < MAX_TICKS && !state.isDone; tick += 1) {
    await new Promise((resolve) => setImmediate(resolve));
  }
  if (!state.isDone) throw new Error("the start hangs");
  return await done;
}

function formatTable(kinds: readonly string[], counts: ReadonlyMap<string, number>): string {
  const heads = [...OUTCOMES, "violation"];
  const lines = [`${"kind of file".padEnd(34)}${heads.map((head) => head.padStart(15)).join("")}`];
  const reasons: string[] = [];
  for (const kind of kinds) {
    const cells = heads.map((head) => counts.get(`${kind}|${head}`) ?? 0);
    lines.push(`${kind.padEnd(34)}${cells.map((cell) => String(cell).padStart(15)).join("")}`);
    const reason = harmlessReason(kind);
    if (reason !== null && (counts.get(`${kind}|silent`) ?? 0) > 0) {
      reasons.push(`silent in ${kind}: ${reason}`);
    }
  }
  return [...lines, ...reasons].join("\n");
}
