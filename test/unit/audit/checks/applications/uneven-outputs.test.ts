import { describe, expect, test } from "vitest";
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

const TWO = { contents: [0, 1] };
const DOUBTED = ["inconclusive", "uneven-outputs"];

function runWith(outputsPerInput?: number | "varies"): PipelineRun {
  const sinks = [{ name: "file:out", topic: null, isAlternative: false, outputsPerInput }];
  return new PipelineRun(["file:out"], {}, { sinks });
}

/** Adds so many inputs with one output that a single input with two is rare. */
function deliverMany(run: PipelineRun): void {
  for (let count = 0; count < 20; count += 1) run.write(run.feed(0));
}

async function resultOf(run: PipelineRun, script?: Script) {
  const { verdict, doubts } = await run.audit({}, script);
  return [verdict, ...doubts.map(({ code }) => code)];
}

describe("in the baseline", () => {
  test.for([
    [undefined, DOUBTED],
    [2, ["failed"]],
    [1, ["passed"]],
    ["varies", ["passed"]],
  ] as const)("one second output with outputsPerInput %s gives %j", async ([count, result]) => {
    const run = runWith(count);
    run.write(run.feed(0), TWO);
    deliverMany(run);
    run.endBaseline();
    expect(await resultOf(run)).toEqual(result);
  });

  test("an identical duplicate is no doubt", async () => {
    const run = runWith();
    run.write(run.feed(0), { contents: [0, 0] });
    run.write(run.feed(0));
    run.endBaseline();
    expect(await resultOf(run)).toEqual(["passed"]);
  });

  test("a duplicate after a fault at the start is no doubt", async () => {
    const run = runWith();
    run.append({ kind: "step-begin", names: ["lost-ack"] });
    run.write(run.feed(0), TWO);
    deliverMany(run);
    run.endBaseline();
    expect(await resultOf(run)).toEqual(["passed"]);
  });

  test("an alternative sink may have any number of outputs", async () => {
    const run = new PipelineRun(["file:out", "or file:dead"]);
    run.write(run.feed(0));
    run.write(run.feed(0), { sink: "file:dead" });
    run.write(run.feed(0), { sink: "file:dead", ...TWO });
    run.endBaseline();
    expect(await resultOf(run)).toEqual(["passed"]);
  });
});

describe("a second output after the baseline", () => {
  function withLateOutput(outputsPerInput?: number): PipelineRun {
    const run = runWith(outputsPerInput);
    run.write(run.feed(0, 0));
    run.endBaseline();
    run.write([0], { contents: [1] });
    return run;
  }

  test("is a doubt, unless the user has set the number", async () => {
    expect(await resultOf(withLateOutput())).toEqual(DOUBTED);
    expect(await resultOf(withLateOutput(1))).toEqual(["passed"]);
  });

  test("is only a duplicate if it is rare", async () => {
    const run = withLateOutput();
    deliverMany(run);
    expect(await resultOf(run)).toEqual(["passed"]);
  });

  test("is only a duplicate if its input was fetched again", async () => {
    const script = new Script();
    script.send(["101", "102", "103"], { clientId: FEED_CLIENT_ID });
    script.join();
    script.fetch(0, 0);
    script.fetch(0, 2);
    script.commit(3);
    expect(await resultOf(withLateOutput(), script)).toEqual(["passed"]);
  });
});

test("a rare second output is a doubt under exactly-once if the baseline has shown no number", async () => {
  const run = runWith();
  run.append({ kind: "step-begin", names: ["lost-ack"] });
  run.write(run.feed(0), TWO);
  deliverMany(run);
  run.endBaseline();
  expect(await run.audit({ guarantee: ["exactly-once"] })).toMatchObject({
    verdict: "inconclusive",
    doubts: [{ code: "uneven-outputs" }],
  });
});
