import { execFile } from "node:child_process";
import { cp, readFile, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { planting } from "../../model/planted-sources.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { EARLY_ACK } from "./early-ack.ts";

const KILL_TEST = "test/e2e/integration/kill-leader.test.ts";
/** The files that build the broker and run that test. */
const COPIED = [
  "bin",
  "package.json",
  "scripts",
  "src",
  "test/support",
  "tsconfig.json",
  KILL_TEST,
];

const run = promisify(execFile);

test("the kill test fails if the leader acknowledges before its followers have the batch", async () => {
  await withTemporaryFolder(async (cwd) => {
    for (const path of COPIED) await cp(path, join(cwd, path), { recursive: true });
    await symlink(resolve("node_modules"), join(cwd, "node_modules"));
    const file = join(cwd, "src", EARLY_ACK.file);
    await writeFile(file, planting(EARLY_ACK)(await readFile(file, "utf8"), EARLY_ACK.file));
    await run("npm", ["run", "bundle"], { cwd });

    const killTest = run("npx", ["vitest", "run", "--testTimeout", "180000", KILL_TEST], { cwd });
    // The first half is acknowledged early too, so it may be lost as well.
    await expect(killTest).rejects.toThrow(/records read back: expected (500|\+0) to be 1000/);
  });
});
