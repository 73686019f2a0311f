import type { RunEvent } from "../../timeline/run-events.ts";
import { type CheckResult, hasAnswered } from "../aggregate.ts";
import { Progress } from "./progress.ts";
import type { WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

/** The changes of a check's lines that prolong a wait. Lines with a timestamp would change for ever. */
const MAX_CHANGE_COUNT = 200;

/**
 * The wait until the option `check` passes, while no input flows (rule `checked-aggregate`). Commits prolong it, and so
 * do lines that the command has not printed before.
 */
export class CheckWait extends Progress {
  #last: CheckResult | null = null;

  constructor(work: Work, beginMs: number) {
    super(work, beginMs, { awaitsCommits: true });
  }

  override read(event: RunEvent): void {
    super.read(event);
    if (event.kind !== "check-result") return;
    this.#last = event;
    const { hasChanged, changeCount } = this.work.aggregate;
    if (hasChanged && changeCount <= MAX_CHANGE_COUNT) this.deadline.onProgress(event.timeMs);
  }

  statusAt(): WaitStatus {
    const [last, { hasPassed }] = [this.#last, this.work.aggregate];
    if (last === null) return { state: "waiting" };
    if (last.code === 0) return { state: "recovered" };
    if (!hasPassed && !hasAnswered(last)) return { state: "overdue" };
    // The first output belongs to the application's start.
    const startEndMs = hasPassed ? 0 : this.beginMs + this.work.run.startTimeoutMs;
    // A command may take seconds, and has seen only what was there when it began.
    const hasHadTime = last.startMs > Math.max(this.deadline.timeMs, startEndMs);
    return { state: hasHadTime ? "overdue" : "waiting" };
  }
}
