import { describe, expect, test } from "vitest";
import type { ReplicaLog, ReplicaOffsets } from "../../../../src/console/api/types.ts";
import {
  axisOf,
  exposureOf,
  segmentsOf,
} from "../../../../src/console/web/pages/partition/exposure.ts";

function offsets(
  fsyncedOffset: number | null,
  highWatermark: number,
  logEndOffset = highWatermark,
): ReplicaOffsets {
  return { logStartOffset: 0, fsyncedOffset, highWatermark, logEndOffset };
}

function logs(...all: (ReplicaOffsets | null)[]): ReplicaLog[] {
  return all.map((each, index) => ({
    nodeId: index + 1,
    role: "in-sync",
    state: null,
    offsets: each,
  }));
}

test.each([
  [offsets(3, 7, 9), "committed 0-3, committed-unsynced 3-7, uncommitted-unsynced 7-9"],
  [offsets(7, 3, 9), "committed 0-3, uncommitted 3-7, uncommitted-unsynced 7-9"],
  [offsets(null, 3, 9), "committed 0-3, uncommitted 3-9"],
])("divides the log %j into %s", (log, expected) => {
  const segments = segmentsOf(log).filter(({ start, end }) => start < end);
  expect(segments.map(({ kind, start, end }) => `${kind} ${start}-${end}`).join(", ")).toBe(
    expected,
  );
});

describe("the axis", () => {
  const long = [offsets(999_970, 1_000_000), offsets(999_990, 999_995)];

  test("zooms in on the end of a long log", () => {
    expect(axisOf(long, false)).toEqual({ start: 999_950, end: 1_000_000 });
    expect(axisOf(long, true)).toEqual({ start: 0, end: 1_000_000 });
  });

  test("is never empty", () => {
    expect(axisOf([offsets(0, 0)], false)).toEqual({ start: 0, end: 10 });
    expect(axisOf([], false)).toEqual({ start: 0, end: 10 });
  });
});

test.each([
  [
    "no replica has fsynced them",
    logs(offsets(2, 9), offsets(4, 9)),
    /can take 5 committed records$/,
  ],
  ["a replica does not respond", logs(offsets(2, 9), null), /can take 7 committed records$/],
  ["one replica has fsynced them", logs(offsets(2, 9), offsets(9, 9)), /from 1 of 2 replicas$/],
  ["a replica was read earlier", logs(offsets(9, 9), offsets(7, 7)), /no committed record$/],
  ["only uncommitted records lack an fsync", logs(offsets(5, 5, 9)), /no committed record$/],
])("says what a power loss does to committed records if %s", (_case, replicas, headline) => {
  expect(exposureOf(replicas)?.headline).toMatch(headline);
});

test("the fsynced offset of a deposed leader with other records counts for nothing", () => {
  const replicas: ReplicaLog[] = [
    { nodeId: 1, role: "out-of-sync", state: "running", offsets: offsets(3, 0, 3) },
    { nodeId: 2, role: "leader", state: "running", offsets: offsets(0, 1) },
    { nodeId: 3, role: "in-sync", state: "running", offsets: offsets(0, 1) },
  ];
  expect(exposureOf(replicas)).toMatchObject({
    tone: "error",
    headline: "A power loss of all nodes can take 1 committed record",
  });
});

test("says nothing about a power loss if the fsynced offsets are unknown", () => {
  expect(exposureOf(logs(offsets(null, 9), null))).toBeNull();
});

test("says nothing either if the only replica that does not respond was killed and has left the ISR", () => {
  const replicas: ReplicaLog[] = [
    { nodeId: 1, role: "leader", state: "running", offsets: offsets(null, 9) },
    { nodeId: 2, role: "out-of-sync", state: "killed", offsets: null },
  ];
  expect(exposureOf(replicas)).toBeNull();
});

test.each([
  ["a member of the ISR does not respond", logs(offsets(0, 0), null)],
  [
    "the roles are unknown",
    logs(offsets(0, 0)).map((log) => ({ ...log, role: "unknown" as const })),
  ],
  ["all nodes were killed", logs(null, null).map((log) => ({ ...log, state: "killed" as const }))],
])("cannot tell what a power loss takes if %s", (_case, replicas) => {
  expect(exposureOf(replicas)).toMatchObject({
    tone: "warning",
    headline: "Cannot tell what a power loss would take",
  });
});
