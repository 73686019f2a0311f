import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { describe, expect, onTestFinished, test } from "vitest";
import { failOnOption } from "../../../src/cli/common/audit.ts";
import { readProcessedFile } from "../../../src/harness/engine/processed-file.ts";

async function fileWith(text: string): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "holdfast-processed-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const path = join(directory, "processed");
  await writeFile(path, text);
  return path;
}

describe("--processed", () => {
  test("reads plain and JSON lines, with or without a group", async () => {
    const path = await fileWith(
      'orders 0 7\r\n\norders\t1\t8\tmy group\n{"topic":"a","partition":2,"offset":"9","key":"k"}\n' +
        '{"topic":"a","partition":2,"offset":10,"group":"g"}',
    );
    expect(await readProcessedFile(path)).toEqual([
      { topic: "orders", partition: 0, offset: 7 },
      { topic: "orders", partition: 1, offset: 8, group: "my group" },
      { topic: "a", partition: 2, offset: 9 },
      { topic: "a", partition: 2, offset: 10, group: "g" },
    ]);
  });

  test.each([
    "orders 0",
    "orders 0 -1",
    "orders zero 1",
    "orders 0 99999999999999999999",
    '{"topic":"orders","partition":0',
    '{"topic":"orders","partition":0,"offset":[1]}',
    '{"topic":"orders","partition":0,"offset":1,"group":2}',
  ])("rejects the line %s and names its number", async (line) => {
    const path = await fileWith(`orders 0 0\n${line}\n`);
    await expect(readProcessedFile(path)).rejects.toThrow(`${path}:2: Expected`);
  });

  test("rejects a file that does not exist", async () => {
    const reading = readProcessedFile(`${await fileWith("")}.missing`);
    await expect(reading).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });
});

describe("--fail-on", () => {
  const parse = (...args: string[]) =>
    new Command()
      .exitOverride()
      .configureOutput({ outputError: () => undefined })
      .addOption(failOnOption())
      .parse(args, { from: "user" })
      .opts();

  test("collects lists and repetitions", () => {
    expect(parse("--fail-on", "duplicated, skipped", "--fail-on", "reordered")).toEqual({
      failOn: ["duplicated", "skipped", "reordered"],
    });
  });

  test("lists the kinds if one is unknown", () => {
    expect(() => parse("--fail-on", "duplicates")).toThrow("one or more of missing, stalled");
  });
});
