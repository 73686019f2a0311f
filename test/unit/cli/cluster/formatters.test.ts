import { expect, test } from "vitest";
import { defaultText } from "../../../../src/cli/cluster/formatters.ts";

test.each([
  [{}, "Done"],
  [{ id: 1, roles: ["a", "b"], pid: null, users: [] }, "id: 1\nroles: a,b\npid: -\nusers: -"],
  [
    { nodes: [{ id: 1, dataDir: "d" }, { id: 2 }], rule: { times: 1 } },
    'rule: {"times":1}\n\nID  DATA DIR\n1   d\n2   -',
  ],
])("prints %j without a formatter", (output, text) => {
  expect(defaultText(output)).toBe(text);
});
