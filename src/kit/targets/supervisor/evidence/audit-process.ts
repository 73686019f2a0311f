import { type ChildProcess, spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { ignore } from "../../../../base/ignore.ts";
import type { AuditReport } from "../../../../audit/report/model/types.ts";
import type { TrafficTopics } from "../../../../audit/checks/results/types.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { BrokerAddress, FindObstacles } from "../../../../timeline/job.ts";
import type { AuditMessage, AuditOutput, AuditUpdate, TopicSearch } from "../../audit-main.ts";

interface AuditHost {
  readonly dataDir: string;
  readonly brokers: () => readonly BrokerAddress[];
  readonly findObstacles: FindObstacles;
}

/**
 * Runs the audits of a cluster, each in a process that has no other work. One process stays for the next audit, because
 * loading and compiling the checks takes longer than the audit of a typical test.
 */
export class Auditor {
  readonly #signal: AbortSignal;
  #idle: ChildProcess | null = null;

  /** `signal` ends all processes. */
  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** The copies of the logs are kept in `dataDir` meanwhile, because the system's temporary directory may be in memory. */
  async run(
    job: Omit<AuditMessage, "brokers" | "copyDirectory">,
    host: AuditHost,
  ): Promise<AuditReport> {
    this.#signal.throwIfAborted();
    const copyDirectory = await mkdtemp(join(host.dataDir, "audit-copy-"));
    try {
      return await this.#request({ ...job, brokers: host.brokers(), copyDirectory }, host);
    } finally {
      await rm(copyDirectory, { recursive: true, force: true });
    }
  }

  findTopics(search: TopicSearch): Promise<TrafficTopics> {
    return this.#request(search);
  }

  async #request<Result>(job: AuditMessage | TopicSearch, host?: AuditHost): Promise<Result> {
    try {
      const child = this.#takeProcess();
      const result = await runIn(child, job, host);
      // A concurrent audit may have ended first.
      this.#idle?.kill("SIGKILL");
      this.#idle = child;
      return result as Result;
    } catch (error) {
      this.#signal.throwIfAborted();
      throw error;
    }
  }

  #takeProcess(): ChildProcess {
    const idle = this.#idle;
    this.#idle = null;
    if (idle?.connected === true) return idle;
    return spawn(process.execPath, auditArguments(), {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      signal: this.#signal,
      killSignal: "SIGKILL",
    }).on("error", ignore);
  }
}

/** Rejects if the process exits, as it does when the audit fails. */
function runIn(
  child: ChildProcess,
  job: AuditMessage | TopicSearch,
  host: AuditHost | undefined,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    let output = "";
    const onText = (text: string): void => void (output += text);
    const onError = ({ message }: Error): void => onText(message);
    const onClose = (): void => {
      const status = child.signalCode ?? `exit code ${String(child.exitCode)}`;
      reject(new ClusterError("INTERNAL", `The audit failed with ${status}:\n${output.trim()}`));
    };
    // The audit process is our own program, so its messages need no validation.
    const onMessage = (message: AuditOutput): void => {
      if (message.kind === "result") {
        child.stderr?.off("data", onText);
        child.off("error", onError).off("close", onClose).off("message", onMessage);
        resolve(message.result);
        return;
      }
      // If the search fails, the audit goes on until its timeout.
      void host
        ?.findObstacles(message.partitions)
        .catch(() => null)
        .then((obstacles) =>
          child.send({ obstacles, brokers: host.brokers() } satisfies AuditUpdate, ignore),
        );
    };
    child.stderr?.setEncoding("utf8").on("data", onText);
    child.on("error", onError).on("close", onClose).on("message", onMessage);
    // A send fails only if the process is exiting.
    child.send(job, ignore);
  });
}

function auditArguments(): string[] {
  // Resolve by package name, because this module is at different depths in src and in the bundle.
  const root = dirname(createRequire(import.meta.url).resolve("holdfast-kafka/package.json"));
  return ["--require", join(root, "bin/compile-cache.js"), join(root, "dist/bin/audit.js")];
}
