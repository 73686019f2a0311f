import { expect, test } from "vitest";
import { RECOVERING } from "../../../../src/server/controller/core/leader-election.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { deltaFromEmpty } from "../../../../src/server/metadata/image-builder.ts";
import {
  countElections,
  countIsrChanges,
} from "../../../../src/server/metrics/partition-changes.ts";
import { changed, imageOf } from "./support.ts";

const IMAGE = changed(imageOf([1, 2, 3], [1, 2, 3]), { partitionId: 0, isr: [1, 2] });
const NONE = { all: 0, unclean: 0, shrinks: 0, expands: 0 };

/** Returns what broker 1 counts for a change. */
function countsOf(image: MetadataImage, previous?: MetadataImage) {
  const delta = { ...deltaFromEmpty(image), ...(previous && { previous }) };
  const counts = { ...NONE };
  countElections(counts, delta);
  countIsrChanges(counts, delta, 1);
  return counts;
}

test.each([
  ["an ISR shrink", { isr: [1] }, { shrinks: 1 }],
  ["an ISR expansion", { isr: [1, 2, 3] }, { expands: 1 }],
  ["a replaced follower", { isr: [1, 3] }, { shrinks: 1, expands: 1 }],
  ["an election, but not the ISR of another leader", { leader: 2, isr: [2] }, { all: 1 }],
  [
    "an unclean election",
    { leader: 3, isr: [3], leaderRecoveryState: RECOVERING },
    { all: 1, unclean: 1 },
  ],
  ["nothing for a lost leader", { leader: -1 }, {}],
  ["nothing for a new epoch of the same leader", { leader: 1 }, {}],
])("counts %s", (_name, change, expected) => {
  const image = changed(IMAGE, { partitionId: 0, ...change });
  expect(countsOf(image, IMAGE)).toEqual({ ...NONE, ...expected });
});

test("counts nothing for a new topic", () => {
  expect(countsOf(IMAGE)).toEqual(NONE);
});
