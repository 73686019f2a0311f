import { expect, test } from "vitest";
import { holdfastCommand } from "../../../../../src/audit/report/text/command.ts";

test.each([
  [{}, "holdfast"],
  [{ HOLDFAST_COMMAND: "my tools/holdfast" }, "'my tools/holdfast'"],
  [{ npm_lifecycle_script: "'holdfast'" }, "npx holdfast-kafka"],
  [{ npm_lifecycle_script: "holdfast run --bail" }, "npx holdfast-kafka"],
  [{ npm_lifecycle_script: "vitest" }, "holdfast"],
])("with the variables %j, a command to copy begins with %s", (env, command) => {
  expect(holdfastCommand(env)).toBe(command);
});
