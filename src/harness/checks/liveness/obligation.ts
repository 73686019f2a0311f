// The progress that an application owes: a service must keep working, and a command must end.
import { FailoverWait } from "./failover-wait.ts";
import type { Wait, WaitStatus } from "./types.ts";
import { type AfterFault, DrainWait, RecoveryWait } from "./waits.ts";
import type { Work } from "./work.ts";

/** How long to wait for a silent command between faults. */
const COMMAND_SILENCE_MS = 15_000;

const WAITING = { state: "waiting" } as const;
const IDLE = { state: "recovered", isIdle: true } as const;

interface Obligation {
  /** Returns the state of a wait, as far as the application owes what it waits for. */
  statusOf(wait: Wait, nowMs: number): WaitStatus;
  /** Begins the wait after all faults. */
  lastWait(work: Work, beginMs: number, afterFault: AfterFault | null): Wait;
}

export function obligationOf({ run }: Work): Obligation {
  return run.isService ? MUST_WORK : MUST_END;
}

const MUST_WORK: Obligation = {
  statusOf: (wait, nowMs) => wait.statusAt(nowMs),
  lastWait: (work, beginMs, afterFault) => new DrainWait(work, beginMs, afterFault),
};

const MUST_END: Obligation = {
  /** A command never stalls, because it may have nothing more to send. Nor does its recovery show that it has gone past an input. */
  statusOf(wait, nowMs) {
    const status = wait.statusAt(nowMs);
    const hasRecovered = status.state === "recovered";
    if (wait instanceof RecoveryWait)
      return hasRecovered || nowMs > wait.deadline.lastProgressMs + COMMAND_SILENCE_MS
        ? IDLE
        : WAITING;
    return wait instanceof FailoverWait && !hasRecovered && nowMs > wait.dueMs ? IDLE : status;
  },
  /** The run ends this wait at the exit, and nothing prolongs it. */
  lastWait({ run: { commandTimeoutMs: timeoutMs } }, beginMs) {
    const cutOff = { state: "unknown", doubt: { code: "command-cut-off", timeoutMs } } as const;
    return { pauses: [], statusAt: (nowMs) => (nowMs <= beginMs + timeoutMs ? WAITING : cutOff) };
  },
};
