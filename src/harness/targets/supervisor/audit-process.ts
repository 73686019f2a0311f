import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { ignore } from "../../../base/ignore.ts";
import type { AuditReport } from "../../report/types.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { BrokerAddress, FindObstacles } from "../../timeline/job.ts";
import type { AuditMessage, AuditOutput, AuditUpdate } from "../audit-main.ts";

interface AuditHost {
  readonly dataDir: string;
  readonly signal: AbortSignal;
  readonly brokers: () => readonly BrokerAddress[];
  readonly findObstacles: FindObstacles;
}

/**
 * Runs an audit in a process of its own, which `signal` ends. The copies of the logs are kept in
 * `dataDir` meanwhile, because the system's temporary directory may be in memory.
 */
export async function runAudit(
  job: Omit<AuditMessage, "brokers" | "copyDirectory">,
  host: AuditHost,
): Promise<AuditReport> {
  host.signal.throwIfAborted();
  const copyDirectory = await mkdtemp(join(host.dataDir, "audit-copy-"));
  try {
    return await runProcess({ ...job, brokers: host.brokers(), copyDirectory }, host);
  } finally {
    await rm(copyDirectory, { recursive: true, force: true });
  }
}

async function runProcess(
  job: AuditMessage,
  { signal, brokers, findObstacles }: AuditHost,
): Promise<AuditReport> {
  const child = spawn(process.execPath, [auditScript()], {
    stdio: ["ignore", "ignore", "pipe", "ipc"],
    signal,
    killSignal: "SIGKILL",
  });
  const reports: AuditReport[] = [];
  let output = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => (output += text));
  child.on("error", (error) => (output += error.message));
  // The audit process is our own program, so its messages need no validation.
  child.on("message", (message: AuditOutput) => {
    if (message.kind === "report") return void reports.push(message.report);
    // If the search fails, the audit goes on until its timeout.
    void findObstacles(message.partitions)
      .catch(() => null)
      .then((obstacles) =>
        child.send({ obstacles, brokers: brokers() } satisfies AuditUpdate, ignore),
      );
  });
  // A send fails only if the process is exiting.
  child.send(job, ignore);
  await new Promise((resolve) => child.once("close", resolve));
  signal.throwIfAborted();
  if (reports[0] !== undefined) return reports[0];
  const status = child.signalCode ?? `exit code ${String(child.exitCode)}`;
  throw new ClusterError("INTERNAL", `The audit failed with ${status}:\n${output.trim()}`);
}

function auditScript(): string {
  // Resolve by package name, because this module is at different depths in src and in the bundle.
  const manifest = createRequire(import.meta.url).resolve("holdfast-kafka/package.json");
  return join(dirname(manifest), "dist", "bin", "audit.js");
}
