import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { cp, mkdir, mkdtemp, realpath, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { expect, inject } from "vitest";
import type { ProgramResult } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

/** An unprivileged uid and gid if the tests run as root. Otherwise commands run as the current user. */
const IDENTITY = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined;
const NODE_PROGRAMS = new Set(["node", "nodejs", "npm", "npx", "corepack"]);
/** The variables that locate toolchains and package registries. */
const INHERITED =
  /^(LANG|JAVA_HOME|NODE_EXTRA_CA_CERTS|HOLDFAST_MAVEN_MIRROR|PIP_.*|GOPROXY|GOSUMDB|SSL_CERT_.*|.*_CA_BUNDLE|.*_proxy)$/i;

/** Returns the path of the file or folder of `npm run artifacts` whose name matches. */
export function artifact(pattern: RegExp): string {
  const directory = inject("artifactsDirectory");
  const name = readdirSync(directory).find((each) => pattern.test(each));
  if (name === undefined) throw new Error(`No artifact in ${directory} matches ${pattern}`);
  return join(directory, name);
}

export interface CommandOptions {
  /** The working directory, relative to the home directory. */
  readonly folder?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * A user who is not root, has an empty home directory, and has this machine's programs on the PATH except Node's.
 * The user may be unable to read the repository, so `copy` what a command needs.
 */
export class UserWithoutNode {
  readonly home: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly #root: string;

  private constructor(root: string) {
    this.#root = root;
    this.home = join(root, "home");
    this.env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
      HOME: this.home,
      PATH: join(root, "bin"),
      TMPDIR: join(root, "tmp"),
      NO_COLOR: "1",
    };
  }

  static async create(): Promise<UserWithoutNode> {
    const root = await realpath(await mkdtemp(join(tmpdir(), "holdfast-user-")));
    const user = new UserWithoutNode(root);
    for (const name of ["home", "bin", "tmp"]) await mkdir(join(root, name));
    giveToUser(root);
    await user.#linkPrograms();
    const probe = await user.run("/bin/sh", ["-c", "id -u; command -v node || command -v nodejs"]);
    expect(probe.stdout, "a user id other than 0, and no path of Node").toMatch(/^[1-9]\d*\n$/);
    return user;
  }

  /** Copies a file or folder into the home directory, and returns the path of the copy. */
  async copy(source: string, name = basename(source)): Promise<string> {
    const path = join(this.home, name);
    await cp(source, path, { recursive: true });
    giveToUser(this.home);
    return path;
  }

  /** Writes a file in the home directory, and returns its path. */
  async write(name: string, text: string, mode = 0o644): Promise<string> {
    const path = join(this.home, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text, { mode });
    giveToUser(this.home);
    return path;
  }

  /** Starts a program whose stdin stays open. `remove` kills it, at the latest. */
  start(command: string, args: readonly string[], options: CommandOptions = {}): UserProcess {
    const cwd = resolve(this.home, options.folder ?? ".");
    return new UserProcess(
      spawn(command, args, { ...IDENTITY, cwd, env: { ...this.env, ...options.env } }),
    );
  }

  /** Runs a program to its end. */
  run(command: string, args: readonly string[], options?: CommandOptions): Promise<ProgramResult> {
    const { child, result } = this.start(command, args, options);
    child.stdin?.end();
    return result;
  }

  /** Like `run`, but returns stdout, and rejects if the exit code is not 0. */
  async outputOf(
    command: string,
    args: readonly string[],
    options?: CommandOptions,
  ): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(command, args, options);
    if (exitCode === 0) return stdout;
    throw new Error(`${command} ${args.join(" ")} exited with ${exitCode}:\n${stdout}\n${stderr}`);
  }

  /**
   * Returns the user's running processes. They are recognized by the user's directory in their environment or
   * arguments, which also holds for orphans and for processes in a session of their own.
   */
  processes(): { readonly pid: number; readonly command: string }[] {
    // Root in a container may not read the environment of another user's process.
    const options = { ...IDENTITY, cwd: "/", encoding: "utf8", maxBuffer: Infinity } as const;
    const list = (flags: string) =>
      execFileSync("/bin/ps", [flags, "-o", "pid=,command="], options)
        .split("\n")
        .map((line) => ({ pid: Number.parseInt(line), command: line.replace(/^ *\d+ /, "") }));
    const own = list("axeww").filter(({ command }) => command.includes(this.#root));
    return list("axww").filter(({ pid }) => own.some((each) => each.pid === pid));
  }

  /**
   * Resolves when the user has no process left, and rejects with a list of those that survive. It kills them, because
   * they would also fail every later test.
   */
  async expectNothingRunning(): Promise<void> {
    await until(
      () => this.processes().length === 0,
      "all of the user's processes have exited",
      () => Promise.resolve(JSON.stringify(this.processes(), null, 2)),
    ).finally(() => this.#killProcesses());
  }

  /** Kills the user's processes, and removes the user's files. */
  async remove(): Promise<void> {
    await this.#killProcesses();
    execFileSync("chmod", ["-R", "u+w", this.#root]);
    await rm(this.#root, { recursive: true, force: true });
  }

  async #killProcesses(): Promise<void> {
    await until(() => {
      const pids = this.processes().map(({ pid }) => pid);
      // `kill` fails for a process that has exited in the meantime.
      if (pids.length > 0) execFileSync("/bin/sh", ["-c", `kill -9 ${pids.join(" ")} 2>&- || :`]);
      return pids.length === 0;
    }, "the user's processes are killed");
  }

  /** Fills the user's PATH with links, because Node may share a directory with sh and python3. */
  async #linkPrograms(): Promise<void> {
    const folders = (process.env["PATH"] ?? "").split(":").filter((path) => existsSync(path));
    const script = 'for folder; do [ -x "$folder" ] && echo "$folder"; done; :';
    const readable = await this.outputOf("/bin/sh", ["-c", script, "sh", ...folders]);
    const programs = new Map<string, string>();
    for (const folder of readable.trim().split("\n").toReversed()) {
      // The programs of this repository's packages all need Node.
      if (folder.includes("node_modules")) continue;
      for (const name of readdirSync(folder)) programs.set(name, join(folder, name));
    }
    // A version manager's python3 may be in a home directory, which would leave the user with the system's older one.
    const interpreter = "import os, sys; print(os.path.realpath(sys.executable))";
    programs.set(
      "python3",
      execFileSync("python3", ["-c", interpreter], { encoding: "utf8" }).trim(),
    );
    const links = [...programs].filter(([name]) => !NODE_PROGRAMS.has(name));
    await Promise.all(links.map(([name, path]) => symlink(path, join(this.#root, "bin", name))));
  }
}

/** A program that a `UserWithoutNode` has started. */
export class UserProcess {
  readonly child: ChildProcess;
  /** Resolves when the program has exited and its output has ended. */
  readonly result: Promise<ProgramResult>;
  stdout = "";
  stderr = "";

  constructor(child: ChildProcess) {
    this.child = child;
    child.stdout?.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
    this.result = once(child, "close").then(() => ({
      exitCode: child.exitCode,
      stdout: this.stdout,
      stderr: this.stderr,
    }));
  }

  /** Waits until stdout or stderr matches, and returns the match. Rejects if the program ends first. */
  async waitFor(pattern: RegExp): Promise<RegExpExecArray> {
    let hasEnded = false;
    void this.result.finally(() => (hasEnded = true));
    const find = () => pattern.exec(this.stdout) ?? pattern.exec(this.stderr);
    await until(() => hasEnded || find() !== null, `the output matches ${pattern}`);
    const match = find();
    if (match === null) throw new Error(`The program ended:\n${this.stdout}${this.stderr}`);
    return match;
  }
}

function giveToUser(path: string): void {
  if (IDENTITY !== undefined) {
    execFileSync("chown", ["-hR", `${IDENTITY.uid}:${IDENTITY.gid}`, path]);
  }
}
