import {
  type ChildProcess,
  type ChildProcessWithoutNullStreams,
  fork,
  spawn,
} from "node:child_process";
import { once } from "node:events";
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { killProcessesIn, registerProcess } from "../support/child-processes.ts";
import { type Selection, simpleNameOf } from "./classes.ts";
import { UNRELIABLE, WORDING_TESTS } from "./expected.ts";
import type { Installation } from "./install.ts";
import type { TestResult } from "./results.ts";

/** A line of Runner.java's output. */
type RunnerEvent = TestResult | { readonly kind: "done"; readonly hasLeaks: boolean };

/** The time that a test has to clean up after it was interrupted at its limit. */
const CLEANUP_MS = 90_000;

const SKIPPED_TESTS = Object.fromEntries(
  Object.entries(UNRELIABLE).flatMap(([key, { tests }]) =>
    tests.map((test) => [test, key] as const),
  ),
);

const JAVA_OPTIONS = [
  // Several JVMs share a core, and the optimizing compiler would cost more than it saves.
  "-XX:TieredStopAtLevel=1",
  "-XX:+UseSerialGC",
  "-Xms128m",
  "-Xmx1500m",
  // Standard output is for events.
  "-XX:+DisplayVMOutputToStderr",
  "-Xlog:disable",
  "--add-opens=java.base/java.lang=ALL-UNNAMED",
  "--add-opens=java.base/java.util=ALL-UNNAMED",
];

/** A JVM for the tests and a host for their nodes. Both are slow to warm up, so they run many classes. */
export class Worker {
  readonly installation: Installation;
  readonly #folder: string;
  readonly #host: ChildProcess;
  readonly #jvm: ChildProcessWithoutNullStreams;
  readonly #events: AsyncIterator<string, undefined>;
  #exitReason = "The JVM exited";
  #isReusable = false;

  private constructor(
    installation: Installation,
    folder: string,
    host: ChildProcess,
    jvm: ChildProcessWithoutNullStreams,
  ) {
    this.installation = installation;
    this.#folder = folder;
    this.#host = host;
    this.#jvm = jvm;
    this.#events = createInterface({ input: jvm.stdout })[Symbol.asyncIterator]();
    host.once("exit", () => this.#abort("Holdfast crashed"));
  }

  /** Starts both processes. Their data goes to a new folder in `parentFolder`. */
  static async start(installation: Installation, parentFolder: string): Promise<Worker> {
    const folder = mkdtempSync(join(parentFolder, "job-"));
    const host = fork(installation.hostProgram, {
      cwd: folder,
      execArgv: [],
      // All nodes of a cluster share this pool for their disk I/O.
      env: { ...process.env, UV_THREADPOOL_SIZE: "16" },
      stdio: ["ignore", "pipe", "inherit", "ipc"],
    });
    registerProcess(host, folder);
    const [port] = (await once(host, "message")) as [number];
    const properties = [`-Dholdfast.host.port=${port}`, `-Djava.io.tmpdir=${folder}`];
    const args = [...JAVA_OPTIONS, ...installation.javaOptions, ...properties, "holdfast.Runner"];
    const jvm = spawn("java", args, { cwd: folder });
    registerProcess(jvm, folder);
    return new Worker(installation, folder, host, jvm);
  }

  /** Whether the last class ran to its end and left nothing running. */
  get isReusable(): boolean {
    return this.#isReusable;
  }

  /**
   * Runs the selected tests of one class, each for at most `limitMs`, and yields their results. A
   * crash or hang ends the class, with a failure under the class's own name.
   */
  async *run(selection: Selection, limitMs: number, logFile: string): AsyncGenerator<TestResult> {
    const log = createWriteStream(logFile);
    const outputs = [this.#host.stdout!, this.#jvm.stderr];
    for (const output of outputs) output.pipe(log, { end: false });
    const task = {
      ...selection,
      limitMs,
      wordingTests: WORDING_TESTS,
      skippedTests: SKIPPED_TESTS,
    };
    this.#jvm.stdin.write(`${JSON.stringify(task)}\n`);

    let event = await this.#nextEvent(limitMs);
    while (event !== null && event.kind !== "done") {
      yield event;
      event = await this.#nextEvent(limitMs);
    }
    this.#isReusable = event !== null && !event.hasLeaks;
    if (event === null) {
      yield { kind: "failed", test: simpleNameOf(selection.className), message: this.#exitReason };
    }
    for (const output of outputs) output.unpipe(log);
    log.end();
  }

  async close(): Promise<void> {
    await killProcessesIn(this.#folder);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Returns null if the JVM has exited. */
  async #nextEvent(limitMs: number): Promise<RunnerEvent | null> {
    const watchdog = setTimeout(() => this.#abort("A test hung"), limitMs + CLEANUP_MS);
    const { value: line } = await this.#events.next();
    clearTimeout(watchdog);
    return line === undefined ? null : (JSON.parse(line) as RunnerEvent);
  }

  #abort(reason: string): void {
    this.#exitReason = reason;
    this.#jvm.kill("SIGKILL");
  }
}
