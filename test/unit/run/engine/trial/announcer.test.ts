import { expect, test } from "vitest";
import { Reporters } from "../../../../../src/run/engine/trial/reporters.ts";
import { Announcer } from "../../../../../src/run/engine/trial/announcer.ts";

test("a run's repeated warning is reported once, with its count", () => {
  const announcer = new Announcer({ append: () => undefined }, new Reporters([]));
  for (const name of "abaa") announcer.notify(`Process ${name} exited.`);
  expect(announcer.warnings).toEqual([
    "Process a exited. This happened 3 times.",
    "Process b exited.",
  ]);
});
