import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inject } from "vitest";
import { codeBlocksOf } from "../../support/markdown.ts";
import { freePorts } from "../../support/ports.ts";
import { outputOf, runProgram } from "../../support/programs.ts";
import type { Registry, Variables } from "./registries.ts";

export const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };

const RUN_TRIAL = `
  bash scripts/release/check.sh
  trial=~/trials/$(git rev-parse HEAD)
  mkdir -p "$trial"
  bash scripts/release/prepare.sh "$trial/release" "$ARTIFACTS"`;

const RUN_TAG = `
  bash scripts/release/check.sh v${version}
  release=$(mktemp --directory)/release
  bash scripts/release/download-trial.sh "$release"
  bash scripts/release/publish.sh "$release"`;

/** Empty registries, and an owner who has followed RELEASING.md for them, up to the trial. */
export interface Rehearsal {
  /** The owner's home directory, which also has the registries' files. */
  readonly folder: string;
  /** The variables that point a user's tools to the registries. */
  readonly user: Variables;
  /**
   * Runs bash in the owner's clone, and returns its stdout. It inherits none of this machine's logins, and can connect
   * only to the registries.
   */
  asOwner(command: string, overrides?: Variables): Promise<string>;
  /** Runs the scripts of a manual run of the workflow, on the artifacts of the global setup. */
  runTrial(): Promise<string>;
  /** Runs the scripts of a tag's run of the workflow, and returns their stdout. */
  runTag(overrides?: Variables): Promise<string>;
  stop(): Promise<void>;
}

/** Starts the registries. The owner gets their variables and `values`, and so has configured their targets. */
export async function startRehearsal(
  starters: readonly ((folder: string, port: number) => Promise<Registry>)[],
  values: Variables = {},
): Promise<Rehearsal> {
  const folder = await mkdtemp(join(tmpdir(), "holdfast-rehearsal-"));
  const ports = await freePorts(starters.length);
  const registries = await Promise.all(starters.map((start, at) => start(folder, ports[at]!)));
  const variablesOf = (role: "owner" | "user") =>
    Object.fromEntries(registries.flatMap((registry) => Object.entries(registry[role])));
  const owner = {
    HOME: folder,
    TMPDIR: folder,
    REPOSITORY_URL: "https://git.example/owner/holdfast",
    ...variablesOf("owner"),
    ...values,
    PATH: `${import.meta.dirname}/bin:${values["PATH"] ?? process.env["PATH"]}`,
  };

  async function asOwner(command: string, overrides?: Variables): Promise<string> {
    const env = Object.entries({ ...owner, ...overrides }).map((pair) => pair.join("="));
    const confine = [process.execPath, join(import.meta.dirname, "confine.mjs"), ports.join()];
    const bash = ["bash", "--norc", "-ec", command];
    const args = ["-i", `--chdir=${folder}/clone`, ...env, ...confine, ...bash];
    const { exitCode, stdout, stderr } = await runProgram("env", args);
    if (exitCode !== 0) throw new Error(`${command} failed:\n${stdout}${stderr}`);
    return stdout;
  }

  await cloneWorkingTree(folder);
  await asOwner(instructionsWith("npm publish"));
  await asOwner(instructionsWith("npm version").replaceAll(/\d+\.\d+\.\d+/g, version));
  return {
    folder,
    user: variablesOf("user"),
    asOwner,
    runTrial: () => asOwner(RUN_TRIAL, { ARTIFACTS: inject("artifactsDirectory") }),
    // The Docker engine is outside of the network namespace, so an upload must not go through it.
    runTag: (overrides) => asOwner(RUN_TAG, { DOCKER_HOST: "unix:///dev/null", ...overrides }),
    async stop() {
      await Promise.all(registries.map(({ stop }) => stop()));
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** Returns the commands of the block of RELEASING.md that contains `command`. */
function instructionsWith(command: string): string {
  return codeBlocksOf("RELEASING.md").find(({ text }) => text.includes(command))!.text;
}

/** Commits the working tree to a new repository, so that uncommitted changes are rehearsed too, and clones that. */
async function cloneWorkingTree(folder: string): Promise<void> {
  const git = (...args: string[]) => outputOf("env", [`HOME=${folder}`, "git", ...args]);
  const origin = join(folder, "origin.git");
  await git("config", "--global", "user.name", "Owner");
  await git("config", "--global", "user.email", "owner@git.example");
  await git("init", "--bare", origin);
  await git(`--git-dir=${origin}`, "--work-tree=.", "add", "--all");
  await git(`--git-dir=${origin}`, "--work-tree=.", "commit", "--message=The working tree");
  await git("clone", origin, join(folder, "clone"));
}
