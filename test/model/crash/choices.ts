import { must } from "../../../src/base/assert.ts";
import { randomBelow, type Random } from "../../../src/base/random.ts";
import {
  type Choice,
  dependsOn,
  type FileChoice,
  PAGE_BYTES,
  type Pending,
  type PendingFile,
  type Tear,
  type Tree,
} from "./power-model.ts";

/** A choice in flat form: for each unit, the index of the version that survives. */
type Row = readonly number[];

/**
 * One piece of unsynced state that survives a power loss independently: a directory entry change, a
 * file's length, or a page.
 */
interface Unit {
  readonly kind: "name" | "length" | "page";
  /** Index into `pending.names` for a name change, and into `pending.files` otherwise. */
  readonly index: number;
  /** Index into the file's pending pages. */
  readonly page: number;
  /** Number of versions, including the durable one. */
  readonly count: number;
  /** Trace position of the newest version. */
  readonly at: number;
}

/** The disk states that a power loss at one crash point can leave. */
export interface Choices {
  /**
   * Whether `choices` covers every possible state, including torn pages. Otherwise it is a sample.
   */
  readonly isExhaustive: boolean;
  /** The first choice keeps everything. Later ones may repeat a state. */
  readonly choices: Iterable<Choice>;
}

/**
 * Enumerates which unsynced changes survive a power loss.
 *
 * If there are at most `limit` states, yields all of them. Otherwise yields the most revealing ones
 * (everything, nothing, all but one, only one, names without data, data without names, torn pages),
 * followed by random samples.
 *
 * If `newest` is a trace position, an exhaustive enumeration skips states in which nothing of that
 * event survives, because the previous crash point covered them.
 */
export function choicesOf(
  pending: Pending,
  options: { readonly limit: number; readonly random: Random; readonly newest: number | null },
): Choices {
  const { limit, random, newest } = options;
  const units = unitsOf(pending);
  const rowCount = rowCountOf(pending, units, limit);
  const tornCount = 1 + maxTearCount(pending);
  const isExhaustive = rowCount * tornCount <= limit;
  if (isExhaustive) return { isExhaustive, choices: allOf(pending, units, newest) };
  if (rowCount <= limit) return { isExhaustive, choices: wholeOf(pending, units) };
  return { isExhaustive, choices: sampledChoices(pending, units, limit, random) };
}

/** Yields every state, with and without a torn page. */
function* allOf(
  pending: Pending,
  units: readonly Unit[],
  newest: number | null,
): Generator<Choice> {
  yield newestChoice(pending, units);
  const contents = contentsOf(pending, newest);
  for (const layout of layoutsOf(pending, newest)) {
    yield* statesOf(pending, layout, (index) => contents(index).whole);
    for (const torn of namedFiles(pending, layout.tree)) {
      yield* statesOf(pending, layout, (index) => {
        const { whole, torn: tornOnes } = contents(index);
        return index === torn ? tornOnes : whole;
      });
    }
  }
}

/** Yields every state without a torn page, plus the torn variants of the newest state. */
function* wholeOf(pending: Pending, units: readonly Unit[]): Generator<Choice> {
  const newest = newestChoice(pending, units);
  yield newest;
  const contents = contentsOf(pending, null);
  for (const layout of layoutsOf(pending, null)) {
    yield* statesOf(pending, layout, (index) => contents(index).whole);
  }
  for (const tear of tearsOf(pending, newest)) yield { ...newest, tear };
}

/** The directory tree that results from one subset of the pending name changes. */
interface Layout {
  readonly names: readonly boolean[];
  readonly tree: Tree;
  /** Whether this tree can only arise if the newest event survives. */
  isNew: boolean;
}

/** Returns the distinct directory trees that subsets of the pending name changes produce. */
function layoutsOf(pending: Pending, newest: number | null): Iterable<Layout> {
  const layouts = new Map<string, Layout>();
  const isNewest = pending.names.map(({ at }) => newest === null || at === newest);
  for (const names of nameSetsOf(pending.names)) {
    const tree = pending.treeOf(names);
    const isNew = newest === null || names.some((isKept, at) => isKept && isNewest[at] === true);
    const layout = layouts.get(tree.identity);
    if (layout === undefined) layouts.set(tree.identity, { names, tree, isNew });
    else layout.isNew &&= isNew;
  }
  return layouts.values();
}

/** One possible content of a file, with the first choice that produces it. */
interface Content {
  readonly choice: FileChoice;
  readonly tear: Tear | null;
  /** Whether this content can only arise if the newest event survives. */
  isNew: boolean;
}

interface Contents {
  readonly whole: readonly Content[];
  /** Contents that have a torn page and differ from all those in `whole`. */
  readonly torn: readonly Content[];
}

/**
 * Returns a memoized lookup of the distinct contents of a file, by file index. Many combinations of
 * page versions and lengths give the same content.
 */
function contentsOf(pending: Pending, newest: number | null): (index: number) => Contents {
  const known = new Map<number, Contents>();
  return (index) => {
    const contents = known.get(index) ?? contentsOfFile(pending, index, newest);
    known.set(index, contents);
    return contents;
  };
}

function contentsOfFile(pending: Pending, index: number, newest: number | null): Contents {
  const file = must(pending.files[index], "the file index must be in range");
  const versions = [file.lengths, ...file.pages.map((page) => page.versions)];
  const whole = new Map<number, Content>();
  const torn = new Map<number, Content>();
  const note = (found: Map<number, Content>, content: Content): void => {
    const number = pending.contentOf(file, content.choice, content.tear);
    const known = found.get(number);
    if (known === undefined) found.set(number, content);
    else known.isNew &&= content.isNew;
  };
  for (const [length = 0, ...pages] of productOf(versions.map((of) => [...of.keys()]))) {
    const choice: FileChoice = { length, pages };
    const isNew =
      newest === null ||
      [length, ...pages].some((version, at) => versions[at]?.[version]?.at === newest);
    note(whole, { choice, tear: null, isNew });
    for (const tear of tearsOfFile(file, index, choice)) note(torn, { choice, tear, isNew });
  }
  for (const number of whole.keys()) torn.delete(number);
  return { whole: [...whole.values()], torn: [...torn.values()] };
}

/** Yields each combination of file contents in the given tree that involves the newest event. */
function* statesOf(
  pending: Pending,
  { names, tree, isNew }: Layout,
  contentsOf: (index: number) => readonly Content[],
): Generator<Choice> {
  const named = namedFiles(pending, tree);
  const oldest = pending.files.map(({ pages }) => ({ length: 0, pages: pages.map(() => 0) }));
  for (const contents of productOf(named.map(contentsOf))) {
    if (!isNew && !contents.some((content) => content.isNew)) continue;
    const files: FileChoice[] = [...oldest];
    let tear: Tear | null = null;
    for (const [at, content] of contents.entries()) {
      files[named[at] ?? 0] = content.choice;
      tear ??= content.tear;
    }
    yield { names, files, tear };
  }
}

/** Returns the indexes of the pending files that are reachable in the tree. */
function namedFiles({ files }: Pending, { nodes }: Tree): readonly number[] {
  return files.flatMap(({ node }, index) => (nodes.has(node) ? [index] : []));
}

/** Yields the Cartesian product of the lists. */
function* productOf<T>([first, ...rest]: readonly (readonly T[])[]): Generator<readonly T[]> {
  if (first === undefined) {
    yield [];
    return;
  }
  for (const others of productOf(rest)) {
    for (const one of first) yield [one, ...others];
  }
}

/**
 * Returns the indexes of the page and length units of files that are reachable after the given name
 * changes.
 */
function namedUnits(
  { files, treeOf }: Pending,
  units: readonly Unit[],
  names: readonly boolean[],
): readonly number[] {
  const { nodes } = treeOf(names);
  return units.flatMap(({ kind, index }, at) => {
    const node = kind === "name" ? undefined : files[index]?.node;
    return node !== undefined && nodes.has(node) ? [at] : [];
  });
}

function* sampledChoices(
  pending: Pending,
  units: readonly Unit[],
  limit: number,
  random: Random,
): Generator<Choice> {
  yield newestChoice(pending, units);
  yield choiceOf(
    pending,
    units,
    units.map(() => 0),
  );
  let left = limit;
  for (const choice of targetedChoices(pending, units)) {
    yield choice;
    left -= 1;
    if (left <= limit / 4) break;
  }
  for (; left > 0; left -= 1) yield sample(pending, units, random);
}

function newestChoice(pending: Pending, units: readonly Unit[]): Choice {
  return choiceOf(
    pending,
    units,
    units.map((unit) => unit.count - 1),
  );
}

/** Counts the states without torn pages. Stops counting once above `limit`. */
function rowCountOf(pending: Pending, units: readonly Unit[], limit: number): number {
  let rowCount = 0;
  for (const names of nameSetsOf(pending.names)) {
    const named = namedUnits(pending, units, names);
    rowCount += sizeOf(named.map((at) => must(units[at], "the unit index must be in range")));
    if (rowCount > limit) break;
  }
  return rowCount;
}

function sizeOf(units: readonly Unit[]): number {
  return units.reduce((count, unit) => Math.min(count * unit.count, 1e9), 1);
}

/**
 * Yields every subset of the name changes that includes the prerequisites of each of its members.
 */
function* nameSetsOf(
  names: Pending["names"],
  chosen: readonly boolean[] = [],
): Generator<readonly boolean[]> {
  const change = names[chosen.length];
  if (change === undefined) {
    yield chosen;
    return;
  }
  yield* nameSetsOf(names, [...chosen, false]);
  const lacksOne = chosen.some(
    (isKept, at) =>
      !isKept && dependsOn(change, must(names[at], "an earlier name change must exist")),
  );
  if (!lacksOne) yield* nameSetsOf(names, [...chosen, true]);
}

/** Returns an upper bound on the number of torn variants of any one state. */
function maxTearCount({ files }: Pending): number {
  let count = 0;
  for (const { pages } of files) {
    for (const { versions } of pages) {
      const counts = versions.slice(1).map(({ value }, index) => {
        const older = must(versions[index], "the previous version must exist").value;
        return 2 * tornBytesOf(older, value).length;
      });
      count += Math.max(0, ...counts);
    }
  }
  return count;
}

function* targetedChoices(pending: Pending, units: readonly Unit[]): Generator<Choice> {
  const newest = newestChoice(pending, units);
  const only = (keep: (unit: Unit, index: number) => boolean): Row =>
    units.map((unit, index) => (keep(unit, index) ? unit.count - 1 : 0));
  const make = (row: Row): Choice => choiceOf(pending, units, row);
  yield make(only(({ kind }) => kind === "name"));
  yield make(only(({ kind }) => kind !== "name"));
  // The new length over zero-filled pages; then new pages hidden by the old length.
  yield make(only(({ kind }) => kind !== "page"));
  yield make(only(({ kind }) => kind !== "length"));
  // Newest units first: older ones were already tried at earlier crash points.
  const order = units.map((_, index) => index).sort((a, b) => atOf(units, b) - atOf(units, a));
  const tears = tearsOf(pending, newest);
  for (const index of order) {
    yield make(only((_, other) => other === index));
    yield make(only((_, other) => other !== index));
    yield make(only(({ kind }, other) => other === index || kind === "name"));
    const tear = tears.next();
    if (tear.done !== true) yield { ...newest, tear: tear.value };
  }
  for (const tear of tears) yield { ...newest, tear };
  // In-order writeback: everything before some earlier event survives.
  const moments = [...new Set(units.map(({ at }) => at))].sort((a, b) => b - a);
  for (const moment of moments) yield make(only(({ at }) => at < moment));
}

function sample(pending: Pending, units: readonly Unit[], random: Random): Choice {
  const survivalOf = { name: percent(random), length: percent(random), page: percent(random) };
  const row = units.map(({ kind, count }) => {
    if (randomBelow(random, 100) >= survivalOf[kind]) return 0;
    return randomBelow(random, 4) === 0 ? randomBelow(random, count) : count - 1;
  });
  const choice = choiceOf(pending, units, row);
  const tears = randomBelow(random, 4) === 0 ? [...tearsOf(pending, choice)] : [];
  if (tears.length === 0) return choice;
  return {
    ...choice,
    tear: must(tears[randomBelow(random, tears.length)], "the tear index must be in range"),
  };
}

function percent(random: Random): number {
  return must([0, 10, 50, 90, 100][randomBelow(random, 5)], "the index must be below 5");
}

/** Yields the ways in which one of the chosen page versions can be torn. */
function* tearsOf({ files }: Pending, choice: Choice): Generator<Tear> {
  for (const [index, chosen] of choice.files.entries()) {
    yield* tearsOfFile(
      must(files[index], "the choice must refer to a pending file"),
      index,
      chosen,
    );
  }
}

function* tearsOfFile({ pages }: PendingFile, index: number, choice: FileChoice): Generator<Tear> {
  for (const [page, chosen] of choice.pages.entries()) {
    if (chosen === 0) continue;
    const { versions } = must(pages[page], "the choice must refer to a pending page");
    const older = must(versions[chosen - 1], "the previous version must exist").value;
    const newer = must(versions[chosen], "the chosen version must exist").value;
    for (const byte of tornBytesOf(older, newer)) {
      yield { file: index, page, byte, isGarbled: false };
      yield { file: index, page, byte, isGarbled: true };
    }
  }
}

/** Cache for `tornBytesOf`, keyed by the newer version, whose predecessor never changes. */
const tornBytes = new WeakMap<Buffer, readonly number[]>();

/**
 * Returns the positions at which a page write can tear: the sector boundaries within the changed
 * range, its middle, and its last byte.
 */
function tornBytesOf(older: Buffer, newer: Buffer): readonly number[] {
  const known = tornBytes.get(newer);
  if (known !== undefined) return known;
  const changed = changedRange(older, newer);
  const bytes = new Set<number>();
  if (changed !== null) {
    const { start, end } = changed;
    for (let sector = 512; sector < PAGE_BYTES; sector += 512) {
      if (sector > start && sector < end) bytes.add(sector);
    }
    bytes.add(Math.floor((start + end) / 2)).add(end - 1);
  }
  tornBytes.set(newer, [...bytes]);
  return [...bytes];
}

function changedRange(older: Buffer, newer: Buffer): { start: number; end: number } | null {
  let start = 0;
  while (start < PAGE_BYTES && older[start] === newer[start]) start += 1;
  if (start === PAGE_BYTES) return null;
  let end = PAGE_BYTES;
  while (older[end - 1] === newer[end - 1]) end -= 1;
  return { start, end };
}

function unitsOf({ names, files }: Pending): Unit[] {
  const units: Unit[] = names.map(({ at }, index) => ({
    kind: "name",
    index,
    page: 0,
    count: 2,
    at,
  }));
  for (const [index, { lengths, pages }] of files.entries()) {
    const base = { index, page: 0 };
    if (lengths.length > 1) {
      const at = lengths.at(-1)?.at ?? -1;
      units.push({ ...base, kind: "length", count: lengths.length, at });
    }
    for (const [page, { versions }] of pages.entries()) {
      const at = versions.at(-1)?.at ?? -1;
      units.push({ kind: "page", index, page, count: versions.length, at });
    }
  }
  return units;
}

function choiceOf(pending: Pending, units: readonly Unit[], row: Row): Choice {
  const names: boolean[] = [];
  const files = pending.files.map(({ pages }) => ({ length: 0, pages: pages.map(() => 0) }));
  for (const [at, { kind, index, page }] of units.entries()) {
    const chosen = row[at] ?? 0;
    const file = files[index];
    if (kind === "name") names.push(chosen === 1);
    else if (file !== undefined && kind === "length") file.length = chosen;
    else if (file !== undefined) file.pages[page] = chosen;
  }
  return { names: withPredecessors(pending, names), files, tear: null };
}

/** Drops the name changes whose prerequisites did not survive. */
function withPredecessors({ names }: Pending, wanted: readonly boolean[]): boolean[] {
  const kept: boolean[] = [];
  for (const [index, change] of names.entries()) {
    const lacksOne = names.some(
      (earlier, at) => at < index && kept[at] === false && dependsOn(change, earlier),
    );
    kept.push(wanted[index] === true && !lacksOne);
  }
  return kept;
}

function atOf(units: readonly Unit[], index: number): number {
  return units[index]?.at ?? -1;
}
