import type { PlantedBug } from "./planted-quorum-bugs.ts";

/** Bugs in the delivery and the state of share partitions that the share workload must find. */
export const PLANTED_SHARE_BUGS: readonly PlantedBug[] = [
  {
    name: "the end of a session releases the records of all members",
    file: "server/share/partition/core.ts",
    from: "(lock) => lock.memberId === memberId",
    to: "() => true",
  },
  {
    name: "a new leader starts at the first stored batch, past the records that were only acquired",
    file: "server/share/partition/core.ts",
    from: "new Ranges(startOffset)",
    to: "new Ranges(batches[0]?.firstOffset ?? startOffset)",
  },
  {
    name: "a snapshot omits the update that it replaces",
    file: "server/share/state/transitions.ts",
    from: "...updated(current, update),",
    to: "...updated(current, { ...update, stateBatches: [] }),",
  },
  {
    name: "pruning deletes the latest snapshot",
    file: "server/share/state/core.ts",
    from: "Math.min(offset, stored.snapshotOffset)",
    to: "Math.min(offset, stored.snapshotOffset + 1)",
  },
];
