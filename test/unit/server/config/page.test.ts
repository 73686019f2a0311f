import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { configurationPage } from "../../../support/configuration-page.ts";

test("the configuration reference matches the config definitions", () => {
  const path = "docs/reference/configuration.md";
  if (process.env["UPDATE"] === "1") writeFileSync(path, configurationPage());
  expect(readFileSync(path, "utf8")).toBe(configurationPage());
});
