import {
  explore,
  type ExploreOptions,
  type Findings,
  noFindings,
  type Violation,
} from "./explorer.ts";
import { Prober } from "./probe.ts";
import { limitOf, record, type Recording, workloadOf } from "./recordings.ts";
import { recordingWith, turnedOffAt } from "./site-switch.ts";
import type { SyncSite } from "./sync-sites.ts";

/** Identifies a recording by name and seed. */
export interface RecordingId {
  readonly name: string;
  readonly seed: number;
}

/** A unit of work for a worker process. */
export type Task =
  | {
      readonly kind: "explore";
      readonly id: RecordingId;
      readonly state?: string;
    }
  | { readonly kind: "reach"; readonly id: RecordingId }
  | MutateTask;

/**
 * A task that explores the recordings in order, with one call site disabled, until a violation is
 * found.
 */
export interface MutateTask {
  readonly kind: "mutate";
  readonly site: SyncSite;
  readonly ids: readonly RecordingId[];
  /**
   * Whether to explore only the recovery with the given seed, instead of all recoveries of a short
   * workload.
   */
  readonly isExact: boolean;
  readonly maxStates: number;
}

export type TaskResult =
  | ({ readonly kind: "explored"; readonly hashes: readonly string[] } & Omit<Findings, "hashes">)
  | { readonly kind: "reached"; readonly siteIds: readonly string[]; readonly eventCount: number }
  | { readonly kind: "mutated"; readonly stateCount: number; readonly violation: Violation | null };

/** The message that a worker sends after each task. */
export interface Report {
  readonly result: TaskResult;
  /** The worker's total CPU time so far. */
  readonly cpuMs: number;
}

const MAX_VIOLATIONS = 3;
const MAX_REACH = 400;
/** Per-crash-point state limits for the successive passes of a mutation task. */
const FIRST_LIMITS = [12, 60, Infinity];
/** Max number of cached images. Each takes about a kilobyte. */
const MAX_KNOWN = 100_000;

/** One prober per workload, whose recordings share a setup and many images. */
const probers = new Map<string, Prober>();

function proberOf({ name }: RecordingId): Prober {
  const workload = workloadOf(name);
  const total = [...probers.values()].reduce((sum, { size }) => sum + size, 0);
  if (total > MAX_KNOWN) probers.clear();
  const found = probers.get(workload.name) ?? new Prober(workload.setup);
  probers.set(workload.name, found);
  return found;
}

export async function perform(task: Task): Promise<TaskResult> {
  switch (task.kind) {
    case "explore": {
      const { id, state } = task;
      const { hashes, ...found } = await exploreAll(id, {
        limit: limitOf(id.name),
        maxViolations: MAX_VIOLATIONS,
        prober: proberOf(id),
        ...(state === undefined ? {} : { state }),
      });
      return { kind: "explored", hashes: [...hashes], ...found };
    }
    case "reach":
      return await reach(task);
    case "mutate":
      return await mutate(task);
  }
}

/**
 * Explores a recording. For a short workload's recoveries, explores all of them, or only the
 * seed's if a state is given.
 */
async function exploreAll({ name, seed }: RecordingId, options: ExploreOptions): Promise<Findings> {
  const findings = noFindings();
  for await (const recording of record(name, seed)) {
    if (options.state !== undefined && recording.seed !== seed) continue;
    await explore(recording, options, findings);
    if (findings.violations.length >= options.maxViolations) break;
  }
  return findings;
}

async function reach({ id }: Extract<Task, { readonly kind: "reach" }>): Promise<TaskResult> {
  const recordings = record(id.name, id.seed);
  let eventCount = 0;
  const siteIds = new Set<string>();
  // A few hundred recoveries reach every site that any recovery reaches.
  for (let count = 0; count < MAX_REACH; count += 1) {
    const { result, reached } = await recordingWith(null, () => recordings.next());
    for (const siteId of reached) siteIds.add(siteId);
    if (result.done === true) break;
    eventCount += result.value.world.trace.events.length;
  }
  return { kind: "reached", siteIds: [...siteIds], eventCount };
}

async function mutate(task: MutateTask): Promise<TaskResult> {
  const findings = noFindings();
  const found = (violation: Violation | null): TaskResult => {
    return { kind: "mutated", stateCount: findings.stateCount, violation };
  };
  // Breadth first: a few states at many crash points find a violation sooner than all states at
  // one.
  for (const limit of FIRST_LIMITS) {
    for (const id of task.ids) {
      const violation = await mutateOne(task, id, limit, findings);
      if (violation !== null) return found(violation);
      if (findings.stateCount > task.maxStates) return found(null);
    }
  }
  return found(null);
}

async function mutateOne(
  { site, maxStates, isExact }: MutateTask,
  id: RecordingId,
  firstLimit: number,
  findings: Findings,
): Promise<Violation | null> {
  const recordings = record(id.name, id.seed);
  const limit = Math.min(limitOf(id.name), firstLimit);
  const options = { limit, maxViolations: 1, prober: proberOf(id) };
  while (findings.stateCount <= maxStates) {
    let next: IteratorResult<Recording>;
    let reached: ReadonlySet<string>;
    try {
      ({ result: next, reached } = await recordingWith(site, () => recordings.next()));
    } catch (error) {
      // A failed restart during recording also detects the mutation.
      const texts = [`the workload failed: ${String(error)}`];
      return { recording: `${id.name}@${id.seed}`, state: "-", event: "a crash", texts };
    }
    if (next.done === true) return null;
    const { value } = next;
    if (!reached.has(site.id) || (isExact && value.seed !== id.seed)) continue;
    // Skip the events before the first disabled call; the normal run covers them.
    const firstEvent = Math.max(value.firstEvent, turnedOffAt(value.world.disk) ?? 0);
    await explore({ ...value, firstEvent }, options, findings);
    const [violation] = findings.violations;
    if (violation !== undefined) return violation;
  }
  return null;
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

if (process.send !== undefined) {
  // Exit with the parent process.
  process.on("disconnect", () => process.exit());
  process.on("message", (task: Task) => {
    perform(task).then(
      (result) => process.send?.({ result, cpuMs: cpuMs() } satisfies Report),
      (error: unknown) => {
        console.error(error);
        process.exit(1);
      },
    );
  });
}
