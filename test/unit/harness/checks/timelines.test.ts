import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { auditCluster } from "../../../../src/harness/report/audit.ts";
import { expectPitfall, PITFALLS } from "../../../support/pitfalls.ts";
import { FIXTURE_DIRECTORY, outcomeOf, pack, unpack } from "../../../timelines/fixture.ts";
import { Script } from "./support/script.ts";

const names = new Set(readdirSync(FIXTURE_DIRECTORY).map((file) => file.replace(/\.\w+$/, "")));

test.for([...names])("pure-verdict: the saved timeline %s gets its verdict", async (name) => {
  const path = join(FIXTURE_DIRECTORY, name);
  const expected: unknown = JSON.parse(readFileSync(`${path}.json`, "utf8"));
  expect(await outcomeOf(unpack(readFileSync(`${path}.br`)))).toEqual(expected);
});

test.for(PITFALLS)("the saved timeline of the pitfall %s gets its advice", async (name) => {
  const { source, request } = unpack(readFileSync(join(FIXTURE_DIRECTORY, `pitfall-${name}.br`)));
  expectPitfall(await auditCluster(source, request), name);
});

test("a fixture keeps nothing of the machine that has recorded it", () => {
  const script = new Script();
  script.send(["key of laptop"]);
  const error =
    "/home/ann/app/main.js on desktop: file:/tmp/x/out, file:///tmp/y, http://db:80/a/b";
  const runEvents = () => [{ kind: "engine-error", timeMs: 0, error } as const];
  const timeline = { source: { ...script.source(), runEvents }, request: {} };
  expect([...unpack(pack(timeline, ["desktop"])).source.runEvents()]).toMatchObject([
    { error: "main.js on hidden: file:out, file:y, http://db:80/a/b" },
  ]);
  expect(() => pack(timeline, ["laptop"])).toThrow('A record contains "laptop"');
});
