// The `docker` command. Unlike a client of the engine's API, it knows the user's context and credentials.
import { spawn } from "node:child_process";
import { once } from "node:events";
import * as z from "zod";
import { quotableOutputOf } from "../../../audit/checks/processes/node-warnings.ts";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError } from "../../../client/errors.ts";
import { ProcessExecution } from "../execution/process-execution.ts";
import type { Environment } from "../processes/spec.ts";

const MAX_ERROR_LINE_COUNT = 8;
/** Compose prints its progress to stderr, before the error. */
const PROGRESS_LINE = /^(Container|Network|Volume) \S+ +Creat(ing|ed)$/;

const container = z.object({
  Id: z.string(),
  Config: z.object({
    Labels: z.record(z.string(), z.string()),
    StopSignal: z.string().optional(),
    ExposedPorts: z.record(z.string(), z.unknown()).nullish(),
  }),
  State: z.object({
    Status: z.string(),
    ExitCode: z.number(),
    StartedAt: z.string(),
    Health: z.object({ Status: z.string() }).nullish(),
  }),
});

export type ContainerInfo = z.infer<typeof container>;

/**
 * Removes the forwarder, containers, networks, volumes and images of the project `$1`, and the directory `$2`, when its input
 * ends. If the run was killed, the engine may still complete a request to create something, so it looks twice.
 */
const REMOVAL_SCRIPT = `
trap "" INT TERM HUP PIPE
label="label=com.docker.compose.project=$1"
remove() { ids=$1; shift; [ -z "$ids" ] || docker "$@" $ids; }
remove_all() {
  remove "$(docker ps --all --quiet --filter "name=$1_forwarder")" rm --force --volumes &&
  remove "$(docker ps --all --quiet --filter "$label")" rm --force --volumes &&
  remove "$(docker network ls --quiet --filter "$label")" network rm &&
  remove "$(docker volume ls --quiet --filter "$label")" volume rm &&
  remove "$(docker images --format '{{.Repository}}' "$1-*")" image rm
}
read -r _ || { remove_all "$1"; sleep 2; }
rm -rf "$2"
remove_all "$1" || { sleep 2; remove_all "$1"; }
`;

/** Runs `docker`, and resolves with its stdout. Rejects with START_FAILED and its stderr, or with the signal's reason. */
export async function docker(
  args: readonly string[],
  {
    signal,
    env = {},
    cwd,
    includesStderr = false,
  }: {
    signal?: AbortSignal | undefined;
    env?: Environment | undefined;
    cwd?: string | undefined;
    includesStderr?: boolean;
  } = {},
): Promise<string> {
  signal?.throwIfAborted();
  const output = { stdout: "", stderr: "" };
  // In a process group of its own, Ctrl-C does not end a call that the run needs in order to finish.
  const execution = new ProcessExecution({
    command: ["docker", ...args],
    env,
    cwd,
    stdin: "ignore",
    onText: (text, stream) => (output[includesStderr ? "stdout" : stream] += text),
  });
  const abort = (): void => execution.requestStop("SIGKILL");
  signal?.addEventListener("abort", abort);
  const outcome = await execution.exited;
  signal?.removeEventListener("abort", abort);
  await execution.close(0);
  signal?.throwIfAborted();
  if (outcome === 0) return output.stdout;
  const reason = outcome instanceof Error ? outcome.message : lastLinesOf(output.stderr);
  throw new ClusterError(
    "START_FAILED",
    reason || `docker ${args[0]} ended with ${String(outcome)}`,
  );
}

export async function inspect(ids: readonly string[]): Promise<ContainerInfo[]> {
  if (ids.length === 0) return [];
  return z.array(container).parse(JSON.parse(await docker(["container", "inspect", ...ids])));
}

/** Returns the end of a program's output as one line. It has Node's warnings only if there is nothing else. */
export function lastLinesOf(output: string): string {
  return quotableOutputOf(output)
    .stdout.split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "" && !PROGRESS_LINE.test(line))
    .slice(-MAX_ERROR_LINE_COUNT)
    .join("; ");
}

/**
 * Starts a shell that removes a project and a directory when the returned function is called, or else when this
 * process dies, as after SIGKILL. The function resolves with whether the project is gone.
 */
export function scheduleRemoval(project: string, directory: string): () => Promise<boolean> {
  const shell = spawn("/bin/sh", ["-c", REMOVAL_SCRIPT, "holdfast-watchdog", project, directory], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  shell.stdin.on("error", ignore);
  const exited = once(shell, "close").then(
    ([code]) => code === 0,
    () => false,
  );
  return () => {
    shell.stdin.end("\n");
    return exited;
  };
}
