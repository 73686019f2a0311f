import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { TestProject } from "vitest/node";
import { outputOf, runProgram } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The reason that Docker is unavailable, or an empty string if it is available. */
    readonly dockerProblem: string;
  }
}

/** Path of dockerd's pid file. */
const ENGINE_PID = "/var/run/docker.pid";

export type Teardown = (() => Promise<void>) | undefined;

/** Vitest global setup that starts Docker if necessary and builds the image with Compose. */
export function setup(project: TestProject): Promise<Teardown> {
  return startEngine(project, ["compose", "-f", "docker/compose.yaml", "build", "-q", "node-1"]);
}

/**
 * Starts Docker if necessary and runs the `docker` command `build`. The teardown stops Docker only if
 * this function started it.
 */
export async function startEngine(
  { provide }: TestProject,
  build: readonly string[],
): Promise<Teardown> {
  const wasRunning = await isRunning();
  const problem = await findProblem();
  provide("dockerProblem", problem);
  if (problem !== "") {
    // A tier fails on a skipped test, but the workflows also run these suites directly.
    if (process.env["CI"] === "true") throw new Error(problem);
    console.warn(`Skipping the Docker tests: ${problem}`);
    return undefined;
  }
  await outputOf("docker", build);
  return wasRunning ? undefined : stopEngine;
}

async function findProblem(): Promise<string> {
  const { exitCode, stderr } = await runProgram("bash", ["test/e2e/docker/docker-up.sh"]);
  return exitCode === 0 ? "" : `docker-up.sh exited with ${exitCode}: ${stderr.trim()}`;
}

async function isRunning(): Promise<boolean> {
  try {
    return (await runProgram("docker", ["info"])).exitCode === 0;
  } catch {
    // Docker is not installed.
    return false;
  }
}

async function stopEngine(): Promise<void> {
  process.kill(Number(await readFile(ENGINE_PID, "utf8")), "SIGTERM");
  await until(() => !existsSync(ENGINE_PID), "dockerd has exited");
}
