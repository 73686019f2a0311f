import { connect, isIP } from "node:net";
import type { Clock, Timer } from "../../base/clock.ts";
import { lookUpHost } from "../../base/host-lookup.ts";
import type { EndPoint } from "../config/listeners.ts";

/** The connect timeout of the reachability check. It starts after the name lookup, which has its own. */
const TIMEOUT_MS = 3_000;

/**
 * Tries to connect to a listener's advertised address, and returns a warning if that fails, or
 * null. A wrong `advertised.listeners` is otherwise hard to diagnose, because clients report only a
 * timeout.
 */
export async function reachabilityWarning(
  clock: Clock,
  { name, host, port }: EndPoint,
): Promise<string | null> {
  const failure = await connectionFailure(clock, host, port);
  if (failure === null) return null;
  return (
    `Cannot connect to ${host}:${port}, the advertised address of listener ${name}, from this host (${failure}). ` +
    `If clients cannot connect either, set advertised.listeners=${name}://<reachable host>:${port}.`
  );
}

/** Tries to connect. Resolves to the error code, or to null on success. */
function connectionFailure(clock: Clock, host: string, port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, lookup: lookUpHost });
    let timer: Timer | undefined;
    const startTimer = (): void => {
      timer = clock.after(TIMEOUT_MS, () => done("timed out"));
    };
    if (isIP(host) === 0) socket.once("lookup", startTimer);
    else startTimer();
    const done = (failure: string | null): void => {
      timer?.cancel();
      socket.destroy();
      resolve(failure);
    };
    socket.on("connect", () => done(null));
    socket.on("error", (error: Error & { readonly code?: string }) => done(error.code ?? "error"));
  });
}
