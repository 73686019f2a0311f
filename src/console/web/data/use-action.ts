import { useState } from "preact/hooks";
import { messageOf } from "../../../client/errors.ts";
import { refresh } from "./repeat.ts";

/** The state of a request that the user starts. */
export interface Action {
  readonly isRunning: boolean;
  /** Why the last run failed, or null. */
  readonly error: string | null;
  /** Starts `task`, unless an earlier one is still running. */
  readonly run: (task: () => Promise<unknown>) => void;
  /** Clears the error. */
  readonly dismiss: () => void;
}

export function useAction(): Action {
  const [isRunning, setIsRunning] = useState(false);
  const [error, setError] = useState<string | null>(null);
  const run = (task: () => Promise<unknown>): void => {
    if (isRunning) return;
    setIsRunning(true);
    setError(null);
    task()
      .then(refresh)
      .catch((cause: unknown) => setError(messageOf(cause)))
      .finally(() => setIsRunning(false));
  };
  return { isRunning, error, run, dismiss: () => setError(null) };
}
