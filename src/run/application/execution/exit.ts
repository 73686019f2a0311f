import { constants } from "node:os";

/** A process's exit code, the signal that ended it, or the reason why it could not start. */
export type Outcome = number | NodeJS.Signals | Error;

/** How the command ended. */
export interface ApplicationExit {
  /** Continues the sentence "The command". */
  readonly status: string;
  /** The exit code to pass on. It is 0 if the command succeeded, or if it exited on request. */
  readonly code: number;
  readonly hasStarted: boolean;
}

/** Returns the exit code by which a shell reports that a signal ended a process. */
export function exitCodeOfSignal(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/** Describes an outcome. `stopSignal` is the last signal with which the process was requested to exit. */
export function exitOf(outcome: Outcome, stopSignal: NodeJS.Signals | null): ApplicationExit {
  if (outcome instanceof Error) {
    const isMissing = "code" in outcome && outcome.code === "ENOENT";
    const reason = isMissing ? `no such program (${outcome.message})` : outcome.message;
    return { status: `could not start: ${reason}`, code: 1, hasStarted: false };
  }
  const code = typeof outcome === "number" ? outcome : exitCodeOfSignal(outcome);
  if (stopSignal !== null && (code === 0 || code === exitCodeOfSignal(stopSignal))) {
    return { status: `was stopped with ${stopSignal}`, code: 0, hasStarted: true };
  }
  const status =
    typeof outcome === "number" ? `exited with code ${code}` : `was killed by ${outcome}`;
  return { status, code, hasStarted: true };
}
