import { connect } from "node:net";
import type { Clock } from "../../base/clock.ts";
import type { BoundListener } from "./listeners.ts";

/** The connect timeout of the reachability check. */
const TIMEOUT_MS = 3_000;

/**
 * Tries to connect to a listener's advertised address, and returns a warning if that fails, or
 * null. A wrong `advertised.listeners` is otherwise hard to diagnose, because clients report only a
 * timeout.
 */
export async function reachabilityWarning(
  clock: Clock,
  { name, host, port }: BoundListener,
): Promise<string | null> {
  const failure = await connectionFailure(clock, host, port);
  if (failure === null) return null;
  return (
    `clients are told to connect to ${host}:${port} (${name}), and from here that fails (${failure}): ` +
    `if it fails for them, too, set advertised.listeners=${name}://<a name that they can reach>:${port}`
  );
}

/** Tries to connect. Resolves to the error code, or to null on success. */
function connectionFailure(clock: Clock, host: string, port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const timer = clock.after(TIMEOUT_MS, () => done("no answer"));
    const done = (failure: string | null): void => {
      timer.cancel();
      socket.destroy();
      resolve(failure);
    };
    socket.on("connect", () => done(null));
    socket.on("error", (error: Error & { readonly code?: string }) => done(error.code ?? "error"));
  });
}
