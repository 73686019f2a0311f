import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { recordingNames } from "./recordings.ts";
import { findSyncSites, type PlacedSite, rewrittenCopy } from "./sync-sites.ts";
import type { TaskResult, MutateTask, RecordingId, Task } from "./worker.ts";
import { Workers } from "./workers.ts";

/**
 * Seeds per recording name that are run to learn which call sites it reaches. Crash recordings vary
 * more and get CRASH_SEEDS.
 */
const SEEDS = 2;
const CRASH_SEEDS = 8;

/** Max states to explore for one call site before it counts as not found. */
const MAX_STATES = 100_000;

/** Maps each call site to the recording that last detected its removal. Rewritten with UPDATE=1. */
const FOUND_BY = "test/model/crash/found-by.json";

type FoundBy = Record<string, string>;
type Mutated = Extract<TaskResult, { readonly kind: "mutated" }>;
type Reach = Map<string, { readonly id: RecordingId; readonly eventCount: number }[]>;

/**
 * Mutation test: disables each fsync call site in turn and expects a violation. An undetected
 * mutation means that the fsync is unnecessary or the checks are too weak.
 *
 * Tries the recording from found-by.json first, then all recordings that reach the site. Returns
 * the number of undetected mutations.
 */
export async function mutate(root: string, jobs: number, only: string | null): Promise<number> {
  const all = findSyncSites(root);
  const sites = all.filter(
    ({ id }) => only === null || only.split(",").some((part) => id.includes(part)),
  );
  const copy = rewrittenCopy(root, all);
  const workers = new Workers(copy.path, jobs);
  const before = readFoundBy(root);
  const foundBy: FoundBy = {};
  const startedMs = performance.now();
  try {
    const run = async (tasks: readonly MutateTask[], isLastChance: boolean): Promise<void> => {
      await workers.run(tasks.values(), (task, result) => {
        if (result.kind !== "mutated") return;
        if (result.violation !== null) {
          foundBy[task.site.id] = result.violation.recording;
          if (process.env["UPDATE"] === "1") writeFoundBy(root, all, { ...before, ...foundBy });
        }
        if (result.violation === null && !isLastChance) return;
        console.log(
          `${siteLocation(sites, task)} -> ${describeResult(task, result).slice(0, 240)}`,
        );
      });
    };
    // Group the sites by recording, so that they share cached images.
    const known = sites
      .map((site) => ({ site, place: before[site.id] ?? "" }))
      .filter(({ place: entry }) => entry !== "")
      .sort((a, b) => a.place.localeCompare(b.place));
    await run(
      known.map(({ site, place: entry }) => taskOf(site, [idOf(entry)], isExact(entry))),
      false,
    );
    const missed = sites.filter(({ id }) => foundBy[id] === undefined);
    const reach = await reachOf(workers, missed.length === 0 ? [] : recordingNames());
    await run(
      missed.map((site) => taskOf(site, idsOf(site, reach, before[site.id]), false)),
      true,
    );
  } finally {
    workers.close();
    copy.remove();
  }
  const foundCount = Object.keys(foundBy).length;
  const missedCount = sites.length - foundCount;
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
  console.log(`${sites.length} call sites, ${foundCount} found, ${missedCount} not, ${seconds} s`);
  return missedCount;
}

function readFoundBy(root: string): FoundBy {
  return JSON.parse(readFileSync(join(root, FOUND_BY), "utf8")) as FoundBy;
}

function writeFoundBy(root: string, sites: readonly PlacedSite[], foundBy: FoundBy): void {
  const entries = sites.flatMap(({ id }) => {
    const entry = foundBy[id];
    return entry === undefined ? [] : [[id, entry] as const];
  });
  const sorted = entries.sort(([a], [b]) => a.localeCompare(b));
  writeFileSync(join(root, FOUND_BY), `${JSON.stringify(Object.fromEntries(sorted), null, 2)}\n`);
}

function taskOf(
  { id, isSkipped }: PlacedSite,
  ids: readonly RecordingId[],
  isExact: boolean,
): MutateTask {
  return { kind: "mutate", site: { id, isSkipped }, ids, isExact, maxStates: MAX_STATES };
}

/** Whether a found-by entry names a seed. Without one it stands for all recoveries of that name. */
function isExact(entry: string): boolean {
  return entry.includes("@");
}

function idOf(entry: string): RecordingId {
  const [name = "", seed = "0"] = entry.split("@");
  return { name, seed: Number(seed) };
}

/**
 * Orders the recordings that reach a call site: round-robin over the names, starting with the last
 * one that detected it, then plain and short recordings before the others.
 */
function idsOf({ id: siteId }: PlacedSite, reach: Reach, place = ""): RecordingId[] {
  const orderOf = ({ id, eventCount }: { id: RecordingId; eventCount: number }): number =>
    (id.name === idOf(place).name ? 0 : id.name.includes("/") ? 1e9 : 1e6) + eventCount;
  const found = (reach.get(siteId) ?? []).sort((a, b) => orderOf(a) - orderOf(b));
  const rank = new Map<string, number>();
  const ranked = found.map(({ id }) => {
    const place = rank.get(id.name) ?? 0;
    rank.set(id.name, place + 1);
    return { id, place };
  });
  return ranked.sort((a, b) => a.place - b.place).map(({ id }) => id);
}

function siteLocation(sites: readonly PlacedSite[], { site }: MutateTask): string {
  const line = sites.find(({ id }) => id === site.id)?.line;
  return site.id.replace(" ", `:${line} `);
}

function describeResult({ ids }: MutateTask, { violation, stateCount }: Mutated): string {
  if (violation !== null) {
    const { recording, state, texts } = violation;
    const [text = ""] = (texts[0] ?? "").split("\n");
    return `found after ${stateCount} states: ${recording}:${state} ${text}`;
  }
  if (ids.length === 0) return "NOT REACHED";
  return `NOT FOUND in ${stateCount} states of ${ids.length} recordings`;
}

/** Runs the named recordings and maps each call site to those that reach it. */
async function reachOf(workers: Workers, names: readonly string[]): Promise<Reach> {
  const reach: Reach = new Map();
  const tasks: Extract<Task, { readonly kind: "reach" }>[] = names.flatMap((name) =>
    Array.from({ length: seedCountOf(name) }, (_, seed) => ({ kind: "reach", id: { name, seed } })),
  );
  await workers.run(tasks.values(), ({ id }, result) => {
    if (result.kind !== "reached") return;
    for (const siteId of result.siteIds) {
      const found = reach.get(siteId) ?? [];
      found.push({ id, eventCount: result.eventCount });
      reach.set(siteId, found);
    }
  });
  return reach;
}

/**
 * Returns how many seeds of a recording to run. One run of a "/recovery" recording covers all its
 * recoveries.
 */
function seedCountOf(name: string): number {
  if (name.endsWith("/crash")) return CRASH_SEEDS;
  return name.endsWith("/recovery") ? 1 : SEEDS;
}
