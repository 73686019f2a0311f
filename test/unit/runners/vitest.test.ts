import { expect, test } from "vitest";
import { setup } from "../../../src/runners/vitest.ts";

test("the global set-up names the oldest Vitest that works", async () => {
  // The argument of Vitest 1.6 and 2.1.
  const context: object = { provide: () => undefined, config: { provide: {} } };
  await expect(setup(context)).rejects.toThrow("needs Vitest 3.0 or later");
});
