import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { explore, run } from "../../../../../src/index.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";

const command = ["./app"];

test("the files of the input, the output and the schemas start at cwd", () => {
  const sinks = { cwd: "test", command, expect: ["file:out"], orExpect: ["file:/dead"] };
  const fed = configOf({ ...sinks, feed: "file:in", schema: "a.json" }).delivery;
  const { accepted } = configOf({ ...sinks, accepted: "file:ids" }).delivery;

  expect([fed.feed, fed.schemas.value, accepted, ...fed.sinks].map((each) => each?.path)).toEqual(
    ["test/in", "test/a.json", "test/ids", "test/out", "/dead"].map((path) => resolve(path)),
  );
});

test.for(["no-such-folder", "package.json"])("run() rejects the cwd %s", async (cwd) => {
  await expect(run({ cwd, command, report: "report" })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: `run: cwd: there is no directory "${cwd}"`,
  });
  expect(existsSync(`${cwd}/report`)).toBe(false);
});

test("explore() rejects cwd", async () => {
  const options = { cwd: "test", command };
  await expect(explore(options)).rejects.toThrow(/cwd.* not an option/);
});
