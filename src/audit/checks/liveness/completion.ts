import type { ApplicationExitEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { Breakdown, Idleness, LivenessDoubt } from "../results/liveness.ts";
import type { Work } from "./work.ts";

/** Checks that a run was carried out: that its application started and used Kafka, and that nothing ended it early. */
export class Completion {
  /** Whether the application has ended before the run asked it to. */
  #hasEndedByItself = false;
  readonly #work: Work;
  readonly #breakdowns: Breakdown[] = [];
  readonly #interruptions: LivenessDoubt[] = [];
  #notReady: string | null = null;
  #isStopping = false;
  #exit: ApplicationExitEvent | null = null;

  constructor(work: Work) {
    this.#work = work;
  }

  /** Whether the application is a command (not a service) that has exited by itself, so that the run has interrupted no work. */
  get hasFinished(): boolean {
    return this.#hasEndedByItself && !this.#work.run.isService;
  }

  read(event: RunEvent): void {
    if (event.kind === "phase") this.#isStopping ||= event.phase === "stopping";
    else if (event.kind === "not-ready") this.#notReady = event.problem;
    else if (event.kind === "engine-error")
      this.#breakdowns.push({ cause: "engine-failed", error: event.error });
    else if (event.kind === "cluster-health" && event.problems.length > 0)
      this.#breakdowns.push({ cause: "cluster-unhealthy", problems: event.problems });
    else if (event.kind === "setup-failed") {
      const { step, action, error, timeoutMs } = event;
      this.#breakdowns.push({ cause: "setup-failed", step, action, error, timeoutMs });
    } else if (event.kind === "interruption") {
      this.#isStopping = true;
      if (!event.isRegularEnd)
        this.#interruptions.push({ code: "interrupted", signal: event.signal });
    } else if (event.kind === "application-exit") {
      this.#exit = event;
      this.#hasEndedByItself = !this.#isStopping;
    }
  }

  /** Returns the reasons why the run was not carried out in full. The `run-broke` doubts come first. */
  doubts(): LivenessDoubt[] {
    const exit = this.#exit;
    const { run, traffic } = this.#work;
    const breakdowns = [...this.#breakdowns];
    const doubts = [...this.#interruptions];
    for (const { name } of traffic.unusedGroups) doubts.push({ code: "unused-group", group: name });
    if (exit !== null && exit.code !== 0 && !this.#isExitExcused())
      breakdowns.push({ cause: "application-failed", status: exit.status });
    if (this.#notReady !== null) doubts.push({ code: "not-started", problem: this.#notReady });
    if (exit?.hasStarted === true && !traffic.isActive && doubts.length === 0) {
      const idleness = this.#idleness();
      if (run.isService && breakdowns.length === 0) doubts.push({ code: "not-started", idleness });
      else breakdowns.push({ cause: "application-idle", idleness });
    }
    return [
      ...breakdowns.map((breakdown) => ({ code: "run-broke", breakdown }) as const),
      ...doubts,
    ];
  }

  /**
   * Whether a non-zero exit code of the application is acceptable. It is if the application was blocked at an input,
   * because it may be in a crash loop. It also is if the run has stopped a service and has a sink: many services exit with
   * an error on SIGTERM, and the sink shows whether they lost anything. An interruption passes its signal on.
   */
  #isExitExcused(): boolean {
    const { run, deliveries } = this.#work;
    if (deliveries.irregular.givenUpAt !== null) return true;
    if (this.#hasEndedByItself) return false;
    return this.#interruptions.length > 0 || (run.isService && deliveries.sinks.length > 0);
  }

  #idleness(): Idleness {
    const { securityProtocol, containerAddress } = this.#work.run;
    const processes = [...this.#work.traffic.processes.values()];
    const hasWritten = processes.some(({ lastWrite }) => lastWrite !== null);
    const withoutWrite = processes.length > 0 ? "connection" : "nothing";
    return { reached: hasWritten ? "write" : withoutWrite, securityProtocol, containerAddress };
  }
}
