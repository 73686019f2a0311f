import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { textWith } from "../../support/cli.ts";

function simulate(options: string) {
  const args = ["run", "--silent", "sim", "--", ...options.split(" ")];
  return spawnSync("npm", args, { encoding: "utf8" });
}

test("npm run sim runs seeds in worker processes, and reports them as JSON", () => {
  const { status, stdout } = simulate("--workload node --seed 1 --once --json");
  expect(status).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({
    summary: { workload: "node", seeds: 1, failed: 0 },
    seeds: [{ seed: 1, hash: textWith(/^[\da-f]+$/), problems: [] }],
  });
});

test("npm run sim rejects an unknown workload", () => {
  expect(simulate("--workload x")).toMatchObject({
    status: 2,
    stdout: "",
    stderr: textWith(
      /^error: Unknown workload "x"\. Valid workloads: audit, data, groups, load, node, quorum, share, transactions$/m,
    ),
  });
});
