import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../support/ports.ts";
import { outputOf, runProgram } from "../../support/programs.ts";
import {
  startDockerRegistry,
  startMavenDirectory,
  startPypiserver,
  startVerdaccio,
  TOOLS,
  type Variables,
} from "./registries.ts";

const REGISTRIES = [startVerdaccio, startPypiserver, startMavenDirectory, startDockerRegistry];
export const REPOSITORY_URL = "https://git.example/owner/holdfast";

/** Empty registries, and an owner who has all that RELEASING.md asks for. */
export interface Rehearsal {
  /** The owner's home directory, which also has the registries' files. */
  readonly folder: string;
  /** The variables that point a user's tools to the registries. */
  readonly user: Variables;
  /**
   * Runs a line of bash as the owner, and returns its stdout. It inherits none of this machine's logins, and can connect
   * only to the registries.
   */
  asOwner(command: string, overrides?: Variables): Promise<string>;
  stop(): Promise<void>;
}

export async function startRehearsal(): Promise<Rehearsal> {
  await outputOf("bash", ["test/e2e/rehearsal/install-tools.sh", TOOLS]);
  const folder = await mkdtemp(join(tmpdir(), "holdfast-rehearsal-"));
  const ports = await freePorts(REGISTRIES.length);
  const registries = await Promise.all(REGISTRIES.map((start, at) => start(folder, ports[at]!)));
  const variablesOf = (role: "owner" | "user") =>
    Object.fromEntries(registries.flatMap((registry) => Object.entries(registry[role])));
  const owner = {
    HOME: folder,
    PATH: `${TOOLS}/bin:${process.env["PATH"]}`,
    // Otherwise the confined client, and not the Docker engine, would fetch the token for the base image.
    BUILDKIT_NO_CLIENT_TOKEN: "true",
    MAVEN_NAMESPACE: /<groupId>(.+?)</.exec(await readFile("packages/java/pom.xml", "utf8"))![1]!,
    MAVEN_DEVELOPER: "Owner & Co",
    ...variablesOf("owner"),
    ...(await createRepository(folder)),
    ...(await createSigningKey(folder)),
  };
  return {
    folder,
    user: variablesOf("user"),
    async asOwner(command, overrides) {
      const env = Object.entries({ ...owner, ...overrides }).map((pair) => pair.join("="));
      const confine = [process.execPath, "test/e2e/rehearsal/confine.mjs", ports.join()];
      const args = ["-i", ...env, ...confine, "bash", "--norc", "-ec", command];
      const { exitCode, stdout, stderr } = await runProgram("env", args);
      if (exitCode !== 0) throw new Error(`${command} failed:\n${stdout}${stderr}`);
      return stdout;
    },
    async stop() {
      await Promise.all(registries.map(({ stop }) => stop()));
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** Creates the bare repository that the owner's Git takes for `REPOSITORY_URL`. */
async function createRepository(folder: string): Promise<Variables> {
  const path = join(folder, "repository.git");
  await outputOf("git", ["clone", "--bare", "--shared", "--no-tags", ".", path]);
  const config = `--file=${folder}/.gitconfig`;
  await outputOf("git", ["config", config, `url.${path}.insteadOf`, REPOSITORY_URL]);
  return { REPOSITORY_URL };
}

async function createSigningKey(folder: string): Promise<Variables> {
  const GPG_PASSPHRASE = "a passphrase";
  const flags = ["--batch", "--pinentry-mode=loopback", `--passphrase=${GPG_PASSPHRASE}`];
  const gpg = (...args: string[]) => outputOf("gpg", [`--homedir=${folder}`, ...flags, ...args]);
  await gpg("--quick-generate-key", "Owner", "ed25519");
  return { GPG_PASSPHRASE, GPG_PRIVATE_KEY: await gpg("--armor", "--export-secret-keys") };
}
