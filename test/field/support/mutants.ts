// The tests of a correct application in test/field/mutants, and of its mutants. README.md there describes them.
import { readFileSync, writeFileSync } from "node:fs";
import { extname, join, parse } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import type { Harm } from "./application.ts";
import type { Output } from "./outputs.ts";
import { expectFailure, expectPass, install, runInCopy } from "./run.ts";

const FOLDER = "test/field/mutants";

/** A mistake. Each edit replaces a text that occurs once in the correct source. */
interface Mutant {
  readonly edits: Readonly<Record<string, string>>;
  /** Default: `missing`. */
  readonly harm?: Harm;
}

interface Subject {
  /** The source file of the correct application. */
  readonly file: string;
  readonly output: Output;
  /** Default: `at-least-once`. */
  readonly guarantee?: "exactly-once";
  readonly mutants: Readonly<Record<string, Mutant>>;
}

/** Declares a test that the application passes, and for each mutant one that it fails. */
export function describeMutants({ file, output, guarantee, mutants }: Subject): void {
  const correct = readFileSync(join(FOLDER, file), "utf8");
  const description = {
    command: [extname(file) === ".py" ? "software/bin/python" : process.execPath, file],
    env: { NODE_PATH: "software/node_modules" },
    guarantee: [guarantee ?? "at-least-once"],
    // kafkajs delivers some records of aborted transactions that overlap, which breaks exactly-once.
    ...(guarantee !== undefined && extname(file) === ".cjs" && { skip: ["aborted-input"] }),
    ...output.description,
  };
  const run = (source: string) =>
    runInCopy({ folder: FOLDER, observe: output.observe }, (copy) => {
      writeFileSync(join(copy, file), source);
      writeFileSync(join(copy, "holdfast.yaml"), JSON.stringify(description, null, 2));
    });

  describe(parse(file).name, () => {
    beforeAll(() => install(FOLDER));

    test("correct", async () => {
      const outcome = await run(correct);
      expectPass(outcome);
      if (guarantee === "exactly-once")
        expect(outcome.truth).toMatchObject({ duplicated: 0, aborted: 0 });
    });

    for (const [name, { edits, harm = "missing" }] of Object.entries(mutants)) {
      const source = Object.entries(edits).reduce(applyEdit, correct);
      test(name, async () => expectFailure(await run(source), harm));
    }
  });
}

export function applyEdit(source: string, [before, after]: readonly [string, string]): string {
  const parts = source.split(before);
  if (parts.length !== 2)
    throw new Error(`The source has "${before}" ${parts.length - 1} times instead of once.`);
  return parts.join(after);
}
