// Rule `repair-from-replica`, for every pair of a corrupt batch, a truncated segment and a lost segment.
import { describe, expect, test } from "vitest";
import { drained } from "../../support/manual-clock.ts";
import { buildDirectories, buildUncleanedDirectories } from "./directories.ts";
import { describeMutation } from "./mutations.ts";
import { faultPairsOf, repairCheck } from "./repair-check.ts";

const directories = [...(await buildDirectories()), ...(await buildUncleanedDirectories())];
const directoryOf = (name: string) => directories.find((each) => each.name === name)!;

describe.for(["clean", "crash"])("a follower's directory: %s", { timeout: 600_000 }, (ending) => {
  test.for([
    ["compacted", "compacted"],
    ["compacted", "uncleaned"],
    ["uncleaned", "compacted"],
    ["uncleaned", "uncleaned"],
    ["plain", "plain"],
    ["transactional", "transactional"],
  ])("the %s log regains its records from the %s log", async ([own, source]) => {
    const directory = directoryOf(`${own}/${ending}`);
    const check = await repairCheck(directory, directoryOf(`${source}/clean`));
    const pairs = [...faultPairsOf(directory)];
    const violations: string[] = [];
    for (const pair of pairs) {
      await check(pair).catch((error: unknown) => {
        violations.push(`${pair.map(describeMutation).join(" and ")}: ${String(error)}`);
      });
      // The check runs on microtasks alone, and would starve the test runner.
      await drained();
    }
    expect(pairs.length).toBeGreaterThan(400);
    expect(violations).toEqual([]);
  });
});
