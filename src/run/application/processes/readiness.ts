// The readiness checks of a process.
import { once } from "node:events";
import { connect } from "node:net";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { httpRequest } from "../delivery/common/http-request.ts";

const PROBE_TIMEOUT_MS = 2_000;

export type Readiness =
  | { readonly kind: "http"; readonly url: string }
  | { readonly kind: "tcp"; readonly port: number }
  | { readonly kind: "stdout"; readonly pattern: RegExp }
  | { readonly kind: "exec"; readonly command: string }
  /** A check that no option can name. It resolves with null, or with why the instance is not ready. */
  | { readonly kind: "probe"; readonly probe: () => Promise<string | null> };

/** Parses the option `ready`. Throws INVALID_ARGUMENT with a message that starts with `subject`. */
export function parseReadiness(subject: string, text: string): Readiness {
  const invalid = (problem: string) =>
    new ClusterError("INVALID_ARGUMENT", `${subject}: ${problem}`);
  const [, kind, rest = ""] = /^(\w+):(.+)$/s.exec(text) ?? [];
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return { kind: "http", url: text };
  if (kind === "exec") return { kind, command: rest };
  if (kind === "tcp" && /^[1-9]\d*$/.test(rest) && Number(rest) <= 65_535)
    return { kind, port: Number(rest) };
  if (kind !== "stdout") {
    throw invalid(
      `${JSON.stringify(text)} is not a readiness check. Use an HTTP URL, tcp:PORT, stdout:REGEX or exec:COMMAND.`,
    );
  }
  try {
    return { kind, pattern: new RegExp(rest) };
  } catch (error) {
    throw invalid(`${messageOf(error)}. Correct the regular expression.`);
  }
}

/** Resolves with null if the URL responds with a 2xx status, or else with the reason. */
export async function probeHttp(url: string, signal: AbortSignal): Promise<string | null> {
  try {
    await httpRequest(url, { timeoutMs: PROBE_TIMEOUT_MS, signal, agent: false });
    return null;
  } catch (error) {
    return `the request to ${url} failed (${messageOf(error) || "cannot connect"})`;
  }
}

/** Resolves with null if the port accepts a connection, or else with the reason. */
export async function probeTcp(port: number): Promise<string | null> {
  const socket = connect({ host: "localhost", port, autoSelectFamily: true });
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
    return null;
  } catch {
    return `port ${port} accepts no connection`;
  } finally {
    socket.destroy();
  }
}
