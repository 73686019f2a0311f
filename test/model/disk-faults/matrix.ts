import { expect, test } from "vitest";
import { pathMatcher } from "../../../src/storage/disk/fault-rules.ts";
import type { DiskCall } from "../../../src/storage/disk/faulty-disk.ts";
import { type FaultName, FAULTS, FaultRun, type Target } from "./fault-run.ts";
import { Machine } from "./machine.ts";
import { findSourceSites } from "./source-sites.ts";
import { type Stage, Workload } from "./workload.ts";

/** For debugging: runs only the cases whose name contains the value of FAULTS. */
const ONLY = process.env["FAULTS"] ?? "";

const CHANGING = [
  "create",
  "writev",
  "datasync",
  "truncate",
  "rename",
  "remove",
  "mkdir",
  "syncDir",
];

/** Number of test files that the matrix is split into, so that they run in parallel. */
const PART_COUNT = 2;

interface RecordedCall extends DiskCall {
  readonly stage: Stage;
  readonly boot: number;
}

/** Runs the workload without faults and returns all disk calls that modify something. */
async function recordCalls(): Promise<RecordedCall[]> {
  const calls: RecordedCall[] = [];
  const machine = new Machine();
  const workload = new Workload(machine, () => Promise.resolve());
  machine.record((call) => {
    if (CHANGING.includes(call.operation)) {
      calls.push({ ...call, stage: workload.stage, boot: machine.bootCount });
    }
  });
  await workload.run();
  expect(workload.bugs).toEqual([]);
  const recorded = [...calls];
  await workload.start();
  for (const partition of workload.partitions) await workload.open(partition);
  expect(await workload.missing()).toEqual([]);
  expect(await workload.serves()).toBeNull();
  return recorded;
}

/**
 * Returns one target per call site, kind of file and workload stage. Prefers the second log
 * directory if the call is made in both.
 */
function targetsOf(calls: readonly RecordedCall[]): Target[] {
  const targets = new Map<string, Omit<Target, "after">>();
  for (const { operation, callSite: site, path: exact, stage, boot } of calls) {
    const path = exact
      .replace(/[a-z]-\d\.[0-9a-f]+-(delete|future)/, "*-$1")
      .replace(/\/[a-z]-\d(?=\/|$)/, "/?-?")
      .replace(/\d{20}|[0-9a-f]{16}(?=\.journal)/, "*");
    const key = `${site} ${operation} ${path.replace(/^\/[ab]/, "")} ${stage}`;
    if (!targets.has(key) || path.startsWith("/b")) {
      targets.set(key, { site, operation, path, stage, boot });
    }
  }
  return [...targets.values()]
    .map((target) => ({ ...target, after: countBefore(calls, target) }))
    .sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
}

/** Counts the target's matching calls between the boot and the start of its stage. */
function countBefore(calls: readonly RecordedCall[], target: Omit<Target, "after">): number {
  const matchesPath = pathMatcher(target.path);
  const matching = calls.filter(
    ({ callSite, operation, path, target: to, boot }) =>
      boot === target.boot &&
      callSite === target.site &&
      operation === target.operation &&
      (matchesPath(path) || (to !== null && matchesPath(to))),
  );
  return matching.findIndex(({ stage }) => stage === target.stage);
}

function nameOf({ site, operation, path, stage }: Omit<Target, "after">): string {
  return `${site} | ${operation} | ${path} | ${stage}`;
}

interface Line {
  readonly name: string;
  readonly target: Target;
  readonly fault: FaultName;
}

/** Combines each target with every fault that applies to it. */
function linesOf(targets: readonly Target[]): Line[] {
  return targets.flatMap((target) =>
    FAULTS.filter((fault) => canHave(target, fault)).map((fault) => ({
      name: `${nameOf(target)} | ${fault}`,
      target,
      fault,
    })),
  );
}

function canHave({ operation }: Target, fault: FaultName): boolean {
  const isSync = operation === "datasync" || operation === "syncDir";
  if (fault === "short write") return operation === "writev";
  return fault !== "ENOSPC at writeback" || isSync;
}

/** Declares the tests of one part of the matrix. `part` counts from 0. */
export async function describeMatrix(part: number): Promise<void> {
  const calls = await recordCalls();
  const targets = targetsOf(calls);

  test("the workload reaches exactly the modifying disk calls found in the sources", () => {
    const reached = new Set(calls.map(({ callSite, operation }) => `${callSite} ${operation}`));
    const sites = findSourceSites(process.cwd());
    const known = new Set(sites.map(({ id }) => id));
    expect(sites.length).toBeGreaterThan(50);
    expect(sites.filter(({ id }) => !reached.has(id))).toEqual([]);
    expect([...reached].filter((id) => !known.has(id))).toEqual([]);
  });

  test("the workload has a journal to checkpoint or replay in each stage that does so", () => {
    const removals = targets.filter(
      ({ operation, path }) => operation === "remove" && path.endsWith(".journal"),
    );
    expect(removals.map(({ stage }) => stage)).toEqual(
      expect.arrayContaining(["maintenance", "deletion", "checkpoint", "stop", "recovery"]),
    );
  });

  const outcomes = new Map<string, number>();
  const lines = linesOf(targets)
    .filter(({ name }) => name.includes(ONLY))
    .filter((_, index) => index % PART_COUNT === part);
  for (const { name, target, fault } of lines) {
    test(name, async () => {
      const { outcome, violations } = await new FaultRun(target, fault).run();
      const result = violations.length === 0 ? outcome : "VIOLATION";
      outcomes.set(result, (outcomes.get(result) ?? 0) + 1);
      process.stdout.write(`${name} | ${result}\n`);
      expect(violations).toEqual([]);
    });
  }

  test("the matrix is not empty", () => {
    const counts = [...outcomes].map(([outcome, count]) => `${count} ${outcome}`);
    process.stdout.write(
      `part ${part + 1} of ${PART_COUNT}: ${lines.length} runs: ${counts.join(", ")}; whole matrix: ` +
        `${new Set(targets.map(({ site, operation }) => `${site} ${operation}`)).size} call sites, ` +
        `${targets.length} targets, ${linesOf(targets).length} runs\n`,
    );
    expect(targets.length).toBeGreaterThan(80);
  });
}
