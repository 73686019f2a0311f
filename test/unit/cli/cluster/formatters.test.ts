import { expect, onTestFinished, test, vi } from "vitest";
import { defaultText } from "../../../../src/cli/cluster/formatters.ts";
import { printResult } from "../../../../src/cli/common/output.ts";

test.each([
  [{}, "Done"],
  [{ group: "a\nb" }, String.raw`group: a\u{a}b`],
  [{ requests: [{ client: "\u001B[31ma\nb" }] }, "CLIENT\n" + String.raw`\u{1b}[31ma\u{a}b`],
  [{ id: 1, roles: ["a", "b"], pid: null, users: [] }, "id: 1\nroles: a,b\npid: -\nusers: -"],
  [
    { nodes: [{ id: 1, dataDir: "d" }, { id: 2 }], rule: { times: 1 } },
    'rule: {"times":1}\n\nID  DATA DIR\n1   d\n2   -',
  ],
])("prints %j without a formatter", (output, text) => {
  expect(defaultText(output)).toBe(text);
});

test.for([false, true])(
  "a result cannot control the terminal, and stays JSON (--json: %s)",
  (isJson) => {
    const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    const json = { key: "\u001B[2J\u009B2J\u202E\u{10FFFF}\n" };
    printResult({ json, text: JSON.stringify(json) }, isJson);
    const printed = String(write.mock.lastCall?.[0]);
    expect(printed).toMatch(/^[ -~]+\n$/);
    expect(JSON.parse(printed)).toEqual(json);
  },
);
