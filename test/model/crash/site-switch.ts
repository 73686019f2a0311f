import { AsyncLocalStorage } from "node:async_hooks";

/**
 * Set within a call whose fsyncs are disabled.
 *
 * The mutation test (mutations.ts) rewrites the sources to wrap each fsync call site in
 * `syncSite(id, call)`. One site at a time can then be disabled while a workload is recorded. A
 * normal run uses the unmodified sources.
 */
const suppressed = new AsyncLocalStorage<true>();
const reached = new Set<string>();
/** For each recording disk, the trace length when the disabled site was first reached. */
const turnedOffEvents = new WeakMap<object, number>();
let currentDisk: { readonly events: readonly unknown[] } | null = null;
let turnedOff: { readonly id: string; readonly isSkipped: boolean } | null = null;

/**
 * Runs a wrapped call site: normally if it is enabled, and otherwise without its fsyncs or not at
 * all.
 */
function syncSite(id: string, call: () => unknown): unknown {
  reached.add(id);
  if (turnedOff?.id !== id) return call();
  if (currentDisk !== null && !turnedOffEvents.has(currentDisk)) {
    turnedOffEvents.set(currentDisk, currentDisk.events.length);
  }
  return turnedOff.isSkipped ? Promise.resolve() : suppressed.run(true, call);
}

declare global {
  var holdfastSyncSite: typeof syncSite;
}
globalThis.holdfastSyncSite = syncSite;

/** Whether the caller runs within a disabled call site, whose fsyncs must have no effect. */
export function areSyncsSuppressed(): boolean {
  return suppressed.getStore() === true;
}

/** Registers the disk that is currently recording. */
export function useDisk(disk: { readonly events: readonly unknown[] }): void {
  currentDisk = disk;
}

/**
 * Returns the disk's trace length when the disabled site was first reached, or undefined if it
 * never was.
 */
export function turnedOffAt(disk: object): number | undefined {
  return turnedOffEvents.get(disk);
}

/**
 * Runs `record` with one call site disabled (none if null), and returns its result and the sites
 * that it reached.
 */
export async function recordingWith<T>(
  site: { readonly id: string; readonly isSkipped: boolean } | null,
  record: () => Promise<T>,
): Promise<{ readonly result: T; readonly reached: ReadonlySet<string> }> {
  turnedOff = site;
  reached.clear();
  try {
    return { result: await record(), reached: new Set(reached) };
  } finally {
    turnedOff = null;
  }
}
