// Runs of the model application that are too rare to leave to the random cases of verdict.property.test.ts.
import { expect, test } from "vitest";
import type { Design } from "./model-application.ts";
import { playModel } from "./model-trial.ts";

const DESIGN: Design = {
  feed: "topic",
  partitionCount: 2,
  sinkCount: 2,
  batchSize: 1,
  commitsEarly: false,
  startSeconds: 0,
};

test.for([
  ["the outputs in a healthy sink", { partition: null, sink: 0 }],
  ["the commits of a healthy partition", { partition: 0, sink: null }],
] as const)("one-wait: %s do not prolong the wait for a stuck one", async ([, part]) => {
  const { errorKinds } = await playModel(DESIGN, [
    { stage: "ordinary", outageSeconds: 130, reaction: { kind: "none" } },
    { stage: "ordinary", outageSeconds: 130, reaction: { kind: "pause", seconds: 150, ...part } },
  ]);
  expect(errorKinds).toEqual(["stalled"]);
});

test("required-arrives: the last batch does not make a stall of an earlier loss", async () => {
  const { errorKinds } = await playModel({ ...DESIGN, batchSize: 4 }, [
    { stage: "ordinary", outageSeconds: 0, reaction: { kind: "lose", sink: 0 } },
  ]);
  expect(errorKinds).toEqual(["missing"]);
});
