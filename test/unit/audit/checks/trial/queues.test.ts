import { expect, test } from "vitest";
import { partitionsWithQueue } from "../../../../../src/audit/checks/trial/queues.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

function queuesOf({ views: { deliveries, traffic } }: ScriptedRun): string[] {
  return partitionsWithQueue(deliveries, [...traffic.servedFetches.values()]);
}

test("a partition has a queue from the fetch of an input until its output", () => {
  const run = new ScriptedRun();
  run.send("Fetch", { partition: 0 });
  run.tick();
  run.accept(0, 1);
  run.send("Fetch", { partition: 0, errors: null });
  run.send("Fetch", { partition: 0, errors: ["NOT_LEADER_OR_FOLLOWER"] });
  run.send("Fetch", { partition: 2 });
  run.send("Fetch", { topic: "config" });
  expect(queuesOf(run)).toEqual([]);
  run.send("Fetch", { partition: 0 });
  expect(queuesOf(run)).toEqual(["orders-0"]);
  run.deliver();
  expect(queuesOf(run)).toEqual([]);
});

test("an input that was lost earlier is no queue", () => {
  const run = new ScriptedRun();
  run.accept(0);
  run.tick(5);
  run.accept(0);
  run.send("Fetch");
  run.deliver((_, input) => input === 1);
  expect(queuesOf(run)).toEqual([]);
});
