import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { runCommand } from "../../../src/cli/run/command.ts";
import { listSteps } from "../../../src/cli/run/list.ts";
import type { RunOptions } from "../../../src/run/engine/options/options.ts";

const SERVICE = { command: ["app"], feed: "topic:in", expect: ["topic:out"] };

function stepsOf(options: Partial<RunOptions> = {}) {
  return listSteps({ ...SERVICE, ...options }).json as { name: string; stage: string | null }[];
}

const namesOf = (options?: Partial<RunOptions>) => stepsOf(options).map(({ name }) => name);

test("lists the default steps of a service by stage", () => {
  const stages = stepsOf().map(({ stage }) => stage);
  expect(stages.filter((stage, at) => stage !== stages[at - 1])).toEqual([
    "restarting",
    "ordinary",
    "irreversible",
  ]);
  expect(listSteps(SERVICE).text).toMatch(
    /^Steps that restart.*\napplication-crash +waiting +\d+ s +While one output is held.*\nlost-ack +steady +A write.*once for each output\.$/s,
  );
});

test("named steps keep their order, and outages last for --outage", () => {
  const faults = ["long-outage", "steady/write-error", "waiting/kill"];
  expect(stepsOf({ faults, outageMs: 50_000 })).toMatchObject([
    { name: "long-outage", stage: null, durationMs: 50_000 },
    { name: "write-outage", stage: null, durationMs: 50_000 },
    { name: "application-crash", stage: null, state: "waiting" },
  ]);
  expect(listSteps({ ...SERVICE, faults: ["none"] }).text).toBe("No step would be played.");
});

test("leaves out what is skipped, what the target cannot do, and the steps of other shards", () => {
  expect(namesOf({ skip: ["waiting/kill"] })).toEqual(
    namesOf().filter((name) => name !== "application-crash"),
  );
  expect(namesOf({ faults: ["all"] })).toContain("full-disk");
  expect(namesOf({ faults: ["all"], target: "kafka" })).not.toContain("full-disk");
  expect(() => namesOf({ faults: ["full-disk"], target: "kafka" })).toThrow(
    "full-disk cannot be played",
  );
  const shards = [1, 2].flatMap((index) => namesOf({ shard: { index, count: 2 } }));
  expect(shards.sort()).toEqual(namesOf().sort());
});

test("lists the steps of a plan, and rejects an unknown one", () => {
  const steps = [
    { scenario: "retrying/sigterm", durationMs: 1_500 },
    { trigger: { operation: "Produce" }, fault: { kind: "drop-response" } },
  ] as const;
  expect(listSteps({ ...SERVICE, plan: { version: 1, steps } }).text).toMatch(
    /\nretrying\/sigterm +retrying +1\.5 s .*\ndrop-response +steady +A single fault, at Produce\./,
  );
  expect(() => namesOf({ plan: { version: 1, steps: [{ scenario: "typo" }] } })).toThrow(
    'Unknown scenario "typo"',
  );
});

test("--list reads the file of options, and starts nothing", async () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-list-"));
  const file = join(directory, "holdfast.yaml");
  writeFileSync(file, "{ command: ./no-such-program, faults: [lost-ack] }");
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    rmSync(directory, { recursive: true });
  });
  await runCommand().parseAsync(["--list", "--json", "--file", file], { from: "user" });
  expect(JSON.parse(String(write.mock.calls[0]?.[0]))).toMatchObject([{ name: "lost-ack" }]);
});
