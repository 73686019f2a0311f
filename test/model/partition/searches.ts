import type { Bounds } from "./steps.ts";

const FILE_LOSSES = ["file loss", "unnoticed file loss"] as const;

/**
 * The searches, at their full size. Each combines a few events, because the number of states
 * multiplies with each one.
 *
 * Only a power loss can tell a written record from an fsynced one. A search without it needs no flush
 * policy, and so also covers the durable configuration on a disk that fsyncs at once.
 */
export const SEARCHES = {
  kill: { recordCount: 3, events: ["long outage", "clean restart"] },
  "controlled-shutdown": {
    recordCount: 2,
    events: ["controlled shutdown", "long outage", "clean restart", ...FILE_LOSSES],
  },
  "power-loss": {
    recordCount: 2,
    waitsForFsync: true,
    events: ["power loss", "long outage", ...FILE_LOSSES],
  },
  "file-loss": { recordCount: 3, events: FILE_LOSSES },
  "offline-log": { recordCount: 2, events: ["offline log", "file loss"], minIsrValues: [2, 3] },
  "higher-min-isr": { recordCount: 2, events: FILE_LOSSES, minIsrValues: [2, 3] },
  // With min ISR 1 a record may have only one copy, so no files are lost here.
  "lower-min-isr": { recordCount: 2, events: ["long outage", "offline log"], minIsrValues: [1, 2] },
  reassignment: {
    recordCount: 2,
    events: FILE_LOSSES,
    reassignments: [
      [4, 2, 3],
      [1, 2, 3],
    ],
  },
  "wide-reassignment": { recordCount: 1, events: ["file loss"], reassignments: [[4, 5, 3]] },
  "log-start": { recordCount: 2, events: ["record deletion", ...FILE_LOSSES] },
  "forced-election": {
    recordCount: 2,
    events: ["record deletion", "forced election", "long outage"],
  },
  "late-metadata": { recordCount: 2, events: ["late metadata", ...FILE_LOSSES] },
  "late-proposal": { recordCount: 2, events: ["late proposal", "clean restart", ...FILE_LOSSES] },
  "late-min-isr": {
    recordCount: 1,
    events: ["late metadata", "late proposal"],
    minIsrValues: [1, 2],
  },
} as const satisfies Readonly<Record<string, Bounds>>;

export type SearchName = keyof typeof SEARCHES;

/** The searches that every commit runs, with the number of records that each has then. */
export const SMALL_RECORD_COUNTS: Readonly<Partial<Record<SearchName, number>>> = {
  kill: 2,
  "power-loss": 1,
  "higher-min-isr": 2,
  "offline-log": 1,
  "log-start": 1,
  "late-metadata": 1,
  "late-proposal": 1,
};
