// Usage: npm run case -- CASE/VARIANT COMMAND...
// Runs a command in a fresh copy of a variant, with its servers and with `holdfast` on the PATH.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { ignore } from "../../src/base/ignore.ts";
import { variantsOf } from "./support/cases.ts";
import { BUILD } from "./support/library.ts";
import { inWorkspace } from "./support/workspace.ts";

const [name, command, ...args] = process.argv.slice(2);
if (name === undefined || command === undefined)
  throw new Error('Pass a variant and a command, such as "ledger/correct holdfast explore".');
const [variant] = variantsOf(name);
// Ctrl-C reaches the command too, which needs the servers until it exits.
process.on("SIGINT", ignore);

await inWorkspace(variant, resolve("test-results/case", variant.name), async () => {
  const env = { ...process.env, PATH: `${BUILD}/bin:${process.env["PATH"]}` };
  const child = spawn(command, args, { env, stdio: "inherit" });
  await once(child, "exit");
  process.exitCode = child.exitCode ?? 1;
});
