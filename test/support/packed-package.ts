import { execFile } from "node:child_process";
import { cp, mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { edited } from "./edited-example.ts";
import { outputOf, type ProgramResult } from "./programs.ts";

/**
 * A temporary project that has installed the packed package, as a user's project would. The package
 * contains dist as it is, so the vitest project must list test/support/build.ts as a global setup.
 */
export class PackedProject {
  readonly directory: string;
  /** The path of the tarball. */
  readonly tarball: string;

  private constructor(directory: string) {
    this.directory = directory;
    this.tarball = join(directory, "holdfast.tgz");
  }

  /**
   * Packs the package, and installs it in an empty project, with `packages` such as `"jest@29.7.0"` and with
   * kafkajs, which the examples use. Rejects if any package does not support this version of Node.
   */
  static async install(
    packages: readonly string[] = [],
    npmFlags: readonly string[] = [],
  ): Promise<PackedProject> {
    const project = new PackedProject(await mkdtemp(join(tmpdir(), "holdfast-project-")));
    try {
      const tarball = await outputOf("node", ["scripts/tarball.mjs", project.directory]);
      await rename(tarball.trim(), project.tarball);
      await writeFile(join(project.directory, "package.json"), '{ "private": true }\n');
      const flags = ["--engine-strict", "--prefer-offline", "--no-audit", "--no-fund"];
      await project.outputOf("npm", [
        "install",
        ...flags,
        ...npmFlags,
        project.tarball,
        "kafkajs@2",
        ...packages,
      ]);
      return project;
    } catch (error) {
      await project.remove();
      throw error;
    }
  }

  /** Copies a folder of the installed package's examples into the project. Returns its name. */
  async copyExample(name: string): Promise<string> {
    const shipped = join(this.directory, "node_modules/holdfast-kafka/examples", name);
    await cp(shipped, join(this.directory, name), { recursive: true });
    return name;
  }

  /** Changes a file of the project, as {@link edited} does. */
  async edit(path: string, edits: Readonly<Record<string, string>>): Promise<void> {
    const file = join(this.directory, path);
    await writeFile(file, edited(await readFile(file, "utf8"), edits));
  }

  /** Runs a program in the project until it exits and its output has ended. */
  async run(
    command: string,
    args: readonly string[],
    { folder = ".", env = {} }: RunOptions = {},
  ): Promise<ProgramResult> {
    const options = { cwd: join(this.directory, folder), env: { ...userEnvironment(), ...env } };
    try {
      return { exitCode: 0, ...(await promisify(execFile)(command, args, options)) };
    } catch (error) {
      // Safe: this is the documented shape of execFile's errors.
      const { code, stdout, stderr } = error as ProgramResult & { code: number | string | null };
      if (typeof code === "string") throw error;
      return { exitCode: code, stdout, stderr };
    }
  }

  /** Like `run`, but returns stdout followed by stderr, and rejects if the exit code is not 0. */
  async outputOf(command: string, args: readonly string[], options?: RunOptions): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(command, args, options);
    if (exitCode === 0) return stdout + stderr;
    throw new Error(`${command} ${args.join(" ")} exited with ${exitCode}:\n${stdout}\n${stderr}`);
  }

  async remove(): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }
}

/** Matches the output of a Vitest test whose traffic has lost ids, from `toHaveNoDataLoss` or a comparison of `lost` with `[]`. */
export const LOST_IDS =
  /\d lost (and .* )?of [\d,]+ acknowledged ids|^\+ +"lost": \[\n\+ +"[\da-f-]{36}",$/m;

interface RunOptions {
  /** The working directory, relative to the project. */
  readonly folder?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** The environment without the variables through which npm and vitest refer to this repository. */
export function userEnvironment(): NodeJS.ProcessEnv {
  const isOurs = /^(VITEST|NODE_PATH|NODE_ENV|npm_(package|lifecycle|config_local_prefix))/;
  const kept = Object.entries(process.env).filter(([name]) => !isOurs.test(name));
  return { ...Object.fromEntries(kept), NO_COLOR: "1" };
}
