import { useEffect, useState } from "preact/hooks";
import { ClusterError } from "../../../client/errors.ts";
import type { ConsoleInput, ConsoleOperationName, ConsoleOutput } from "../../api/operations.ts";
import { call } from "./client.ts";
import { repeat } from "./repeat.ts";

/** The state of a repeated request. */
export interface Polled<Data> {
  /** The last successful result. It stays while a request for a new input runs, or a repetition fails without NOT_FOUND. */
  readonly data: Data | null;
  /** Why the last request failed, or null. */
  readonly error: Error | null;
}

const INTERVAL_MS = 1000;

/** Repeats an operation of the console while the component is shown. */
export function useQuery<Name extends ConsoleOperationName>(
  name: Name,
  input: ConsoleInput<Name>,
  intervalMs = INTERVAL_MS,
): Polled<ConsoleOutput<Name>> {
  return usePoll(JSON.stringify([name, input]), (signal) => call(name, input, signal), intervalMs);
}

/** Repeats `request` while the component is shown. `key` must change whenever the request does. */
export function usePoll<Data>(
  key: string,
  request: (signal: AbortSignal) => Promise<Data>,
  intervalMs = INTERVAL_MS,
): Polled<Data> {
  const [state, setState] = useState<Polled<Data>>({ data: null, error: null });
  useEffect(() => {
    let data: Data | null = null;
    return repeat(async ({ signal, isStopped }) => {
      try {
        data = await request(signal);
        if (!isStopped()) setState({ data, error: null });
      } catch (cause) {
        const error = cause instanceof Error ? cause : new Error(String(cause));
        if (error instanceof ClusterError && error.code === "NOT_FOUND") data = null;
        if (!isStopped()) setState({ data, error });
      }
      return intervalMs;
    });
    // oxlint-disable-next-line react/exhaustive-deps -- The key stands for the request, which is a new closure in each render.
  }, [key, intervalMs]);
  return state;
}
