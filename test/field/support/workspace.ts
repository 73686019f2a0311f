// Prepares what a variant runs in: a copy of its folder, its software and its servers.
import { cpSync, existsSync, rmSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { optionsOf } from "../../../src/cli/run/flags.ts";
import { DEFAULT_FILE, readRunFile } from "../../../src/cli/run/run-file.ts";
import type { RunOptions } from "../../../src/index.ts";
import { outputOf } from "../../support/programs.ts";
import { editFile, FIELD_FOLDER, type Variant, writeVariant } from "./cases.ts";
import { type OnEnd, SERVERS } from "./servers.ts";

/** Replaces `folder` by a variant that is ready to run, starts its servers, and returns its variables. */
export async function prepare(variant: Variant, folder: string, onEnd: OnEnd) {
  writeVariant(variant, folder);
  await install(folder, variant.needs);
  const env: Record<string, string> = { PWD: folder, VARIANT: basename(variant.name) };
  for (const name of variant.needs) Object.assign(env, await SERVERS[name](folder, onEnd));
  editFile(join(folder, DEFAULT_FILE), (text) =>
    text.replaceAll(/\$\{(\w+)\}/g, (whole, name: string) => env[name] ?? whole),
  );
  return env;
}

/**
 * Calls `task` with the options of a variant's holdfast.yaml. Meanwhile, this process works in `folder`, an absolute
 * path, and has the variant's variables. So only one call may run at a time.
 */
export async function inWorkspace<T>(
  variant: Variant,
  folder: string,
  task: (options: RunOptions) => Promise<T>,
): Promise<T> {
  const cleanups: Parameters<OnEnd>[0][] = [];
  const directory = process.cwd();
  const env = { ...process.env };
  try {
    // Child processes do not inherit from an object that replaces process.env.
    Object.assign(process.env, await prepare(variant, folder, (each) => cleanups.push(each)));
    process.chdir(folder);
    return await task(optionsOf(readRunFile(DEFAULT_FILE)));
  } finally {
    process.chdir(directory);
    for (const name of Object.keys(process.env))
      if (!(name in env)) Reflect.deleteProperty(process.env, name);
    Object.assign(process.env, env);
    for (const cleanup of cleanups) await cleanup();
  }
}

/** Replaces `folder` by an installed copy of an application that is not a case. */
export async function installCopy(
  source: string,
  folder: string,
  needs: Variant["needs"] = [],
): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  cpSync(source, folder, { recursive: true });
  await install(folder, needs);
}

/** Installs the application in `folder` and the servers that it needs, and links `software` there to the result. */
async function install(folder: string, needs: Variant["needs"]): Promise<void> {
  await outputOf("bash", [join(FIELD_FOLDER, "install.sh"), folder, ...needs]);
  // NODE_PATH would not do: within this repository, Node would find the repository's packages first.
  if (existsSync(join(folder, "package.json")))
    symlinkSync("software/node_modules", join(folder, "node_modules"));
}
