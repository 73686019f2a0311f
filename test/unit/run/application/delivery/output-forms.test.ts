import { expect, onTestFinished, test, vi } from "vitest";
import { OutputForms } from "../../../../../src/audit/checks/inputs/output-forms.ts";
import { SinkForms } from "../../../../../src/run/application/delivery/sinks/output-forms.ts";

test("a batch is compared once, and not once for each of its inputs", () => {
  const compare = vi.spyOn(OutputForms.prototype, "deviationsOf");
  onTestFinished(() => compare.mockRestore());
  const deliveries = { hasStepBegun: false, kindOf: () => "ordinary", sinks: [] };
  const forms = new SinkForms("file:out", deliveries, { textsOf: (content) => [content] });
  const add = (inputs: number[], status: string, isFinal: boolean) => {
    const content = JSON.stringify(inputs.map((id) => ({ id, status })));
    forms.add({ content, inputs }, inputs[0], isFinal);
  };
  const range = (from: number, length: number) =>
    Array.from({ length }, (_, index) => from + index);
  add([0], "ok", false);
  add([1], "ok", false);
  deliveries.hasStepBegun = true;
  add(range(100, 50), "ok", true);
  add(range(200, 50), "failed", true);
  expect(forms.gaps).toMatchObject([{ kind: "new-form", inputs: range(200, 50) }]);
  expect(compare).toHaveBeenCalledTimes(2);
});

test.for([
  ["another UUID", "01a2feed-5384-7fbd-a682-40d191466493", false],
  ["the nil UUID", "00000000-0000-0000-0000-000000000000", true],
  ["a word", "failed", true],
] as const)(
  "only another UUID may replace the one that all references share: %s",
  ([, run, deviates]) => {
    const outputsOf = (id: number, value: string) => [[JSON.stringify({ id, run: value })]];
    const shared = "01a2feeb-8def-799a-9700-c384abfffe24";
    const forms = new OutputForms([outputsOf(1, shared), outputsOf(2, shared)]);
    expect(forms.deviationsOf(outputsOf(3, run), 1).length > 0).toBe(deviates);
  },
);
