// Runs each reproduction as a maintainer would: from a copy of its folder, on a new Apache Kafka broker.
import { existsSync } from "node:fs";
import { cp, readdir } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../support/broker-process.ts";
import { KafkaProcess } from "../support/kafka-process.ts";
import { outputOf, runProgram } from "../support/programs.ts";

const BUGS = "test/field/bugs";
/** The folders into which a direct call of run.sh has installed dependencies. */
const INSTALLED = [".venv", "node_modules", "target"];

const names = (await readdir(BUGS, { withFileTypes: true }))
  .filter((entry) => entry.isDirectory())
  .map((entry) => entry.name);

test.each(names)("%s shows its bug on Apache Kafka", (name) =>
  withTemporaryFolder(async (folder) => {
    const kafka = await KafkaProcess.create({ folder: join(folder, "kafka") });
    await cp(join(BUGS, name), join(folder, name), {
      recursive: true,
      filter: (path) => !INSTALLED.includes(basename(path)),
    });

    const { exitCode, stdout, stderr } = await runProgram("env", [
      `BOOTSTRAP_SERVERS=${kafka.bootstrap}`,
      `PATH=${await pathFor(join(folder, name))}`,
      join(folder, name, "run.sh"),
    ]);

    expect(exitCode, stdout + stderr).toBe(1);
    expect(stdout.trimEnd().split("\n").at(-1)).toMatch(/^BUG: /);
  }),
);

/** Returns a PATH that has the release of Python which the folder's .python-version names. */
async function pathFor(folder: string): Promise<string> {
  const path = process.env["PATH"] ?? "";
  if (!existsSync(join(folder, ".python-version"))) return path;
  const script = resolve("test/field/python.sh");
  const python = await outputOf("env", [`--chdir=${folder}`, "bash", script]);
  return `${dirname(python.trim())}:${path}`;
}
