import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { compatibilityPage, PAGE_FILE } from "../support/compatibility/page.ts";
import { type FileResult, readResults, staleFiles } from "../support/compatibility/results.ts";

const HINT = "Run `npm run generate`";
const FILE = "test/compat/aiokafka.test.ts";

const results = readResults();

describe("the compatibility page", () => {
  test("is what the recorded results render", () => {
    expect(readFileSync(PAGE_FILE, "utf8"), HINT).toBe(compatibilityPage(results));
  });

  test("has a current result for every test file that verifies a client", () => {
    expect(staleFiles(results), HINT).toEqual([]);
  });

  const recorded = results.get(FILE)!;
  const withClaim = (change: object): FileResult => ({
    ...recorded,
    claims: [{ ...recorded.claims[0]!, ...change }],
  });

  test.each([
    ["a client's version", withClaim({ version: "0.0.1" })],
    ["a test's name", withClaim({ test: "a former test" })],
    ["a declaration", { ...recorded, declarations: recorded.declarations.slice(1) }],
  ])("is stale when %s has changed", (_, result) => {
    expect(staleFiles(new Map([...results, [FILE, result]]))).toContain(FILE);
  });

  test("is stale when a test file has not been run, or has been removed", () => {
    const removed = "test/compat/removed.test.ts";
    const stale = staleFiles(new Map([[removed, recorded]]));
    expect(stale).toEqual(expect.arrayContaining([FILE, removed]));
  });
});
