import { expect, test } from "vitest";
import { StartHints } from "../../../../../src/run/engine/trial/start-hints.ts";
import {
  requestFacts,
  type RequestOptions,
  ScriptedRun,
} from "../../../audit/checks/support/scripted-run.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";

const SINK = { name: "topic:invoices", topic: "invoices", isAlternative: false };

const request = (api: string, options: RequestOptions) => requestFacts(api, 0, options);
const read = (error: string | null, arrived: number[] = []): RunFact[] => [
  { kind: "sink-read", sink: SINK.name, arrived, arrivalCount: arrived.length, error },
];
const idle = (seconds: number): RunFact[][] => Array.from({ length: seconds }, () => []);

/** Plays a baseline with these facts in each second, and returns the hints. */
function hintsAfter(seconds: readonly (readonly RunFact[])[]): string[] {
  const run = new ScriptedRun({ sinks: [SINK] });
  const shown: string[] = [];
  const hints = new StartHints(run.views, (sentence) => void shown.push(sentence));
  run.append({ kind: "phase", phase: "baseline" });
  for (const facts of seconds) {
    for (const fact of [...facts, { kind: "other-server", address: "db:1" } as const]) {
      run.append(fact);
      hints.read(run.events.at(-1)!);
    }
    run.tick();
  }
  return shown;
}

test.for<[string, RunFact[], RegExp]>([
  ["another input", request("Metadata", { topic: "carts" }), /topic orders, only for carts/],
  [
    "another output",
    [...request("Fetch", {}), ...request("Produce", { topic: "bills" })],
    /topic invoices, only to bills/,
  ],
  ["an unreadable sink", read("Cannot read it: wrong password."), /wrong password.*--expect/],
  [
    "a locked-out feed",
    [{ kind: "input-error", error: "HTTP 401", httpStatus: 401 }],
    /HTTP 401.*--header/,
  ],
])("%s is shown once, when it has lasted three seconds", ([, facts, words]) => {
  expect(hintsAfter([facts, ...idle(2)])).toEqual([]);
  expect(hintsAfter([facts, ...idle(3)])).toEqual([expect.stringMatching(words)]);
  expect(hintsAfter([facts, ...idle(20)])).toHaveLength(1);
});

test("a rejected login is shown at once, unless a fault has rejected it", () => {
  const errors = ["SASL_AUTHENTICATION_FAILED"];
  expect(hintsAfter([request("SaslAuthenticate", { errors })])).toEqual([
    expect.stringContaining("SASL_AUTHENTICATION_FAILED"),
  ]);
  expect(hintsAfter([request("SaslAuthenticate", { errors, fault: "error" })])).toEqual([]);
});

test.for<[string, RunFact[][]]>([
  ["has not connected", []],
  ["waits to join its group", [request("Metadata", { topic: "orders" })]],
  [
    "looks up its output first",
    [request("Metadata", { topic: "invoices" }), [], request("Metadata", { topic: "orders" })],
  ],
  ["creates its table", [read("No such table."), [], read(null)]],
  [
    "has delivered an input",
    [[{ kind: "input", id: "0", partition: 0 }], read(null, [0]), read("Timed out.")],
  ],
])("an application that %s gets no hint", ([, seconds]) => {
  expect(hintsAfter([...seconds, ...idle(20)])).toEqual([]);
});

test("uneven numbers of outputs are shown once, with both remedies, when the baseline ends", () => {
  const inputs = ["a", "b"].map((id): RunFact => ({ kind: "input", id, partition: 0 }));
  const baseline = [inputs, read(null, [0, 0, 1]), read(null)];
  const faults: RunFact[] = [{ kind: "phase", phase: "faults" }];
  expect(hintsAfter(baseline)).toEqual([]);
  expect(hintsAfter([...baseline, faults])).toEqual([
    expect.stringMatching(/topic:invoices.*"outputs-per-input: 2".*"outputs-per-input: varies"/),
  ]);
  expect(hintsAfter([...baseline, faults, [{ kind: "phase", phase: "recovery" }]])).toHaveLength(1);
});
