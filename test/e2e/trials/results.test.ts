import { readdir } from "node:fs/promises";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { Results } from "./results.ts";

function summaryOf(entries: readonly { readonly rounds: number }[]): { readonly rounds: number } {
  return { rounds: entries.reduce((sum, { rounds }) => sum + rounds, 0) };
}

test("resumes from saved results and stamps each entry with its commit", async () => {
  await withTemporaryFolder(async (folder) => {
    const first = new Results(folder, { name: "kill", wanted: "28 rounds" }, summaryOf);
    expect(first.summary).toEqual({ rounds: 0 });
    first.add({ rounds: 25 });
    first.add({ rounds: 3 });
    const next = new Results(folder, { name: "kill", wanted: "28 rounds" }, summaryOf);
    expect(next.summary).toEqual({ rounds: 28 });
    expect(next.entries).toEqual(first.entries);
    expect(next.entries[0]?.commit).toMatch(/^([0-9a-f]{7,}|unknown$)/);
    expect(await readdir(folder)).toEqual(["kill.json"]);
  });
});
