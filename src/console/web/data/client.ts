// Calls to the server: the console's operations, and those of the control API.
import { ClusterError, type ClusterErrorBody } from "../../../client/errors.ts";
import { pathOf } from "../../../kit/control/api/names.ts";
import type { InputOf, OperationName, OutputOf } from "../../../kit/control/api/operations.ts";
import {
  type ConsoleInput,
  type ConsoleOperationName,
  type ConsoleOutput,
  consolePathOf,
} from "../../api/operations.ts";

const TOKEN_KEY = "holdfast-token";

/** Calls an operation of the console. Rejects with a ClusterError if the server reports a failure. */
export function call<Name extends ConsoleOperationName>(
  name: Name,
  input: ConsoleInput<Name>,
  signal?: AbortSignal,
): Promise<ConsoleOutput<Name>> {
  return post(consolePathOf(name), input, signal);
}

/** Calls an operation of the control API. Rejects with a ClusterError if the server reports a failure. */
export function control<Name extends OperationName>(
  name: Name,
  input: InputOf<Name>,
  signal?: AbortSignal,
): Promise<OutputOf<Name>> {
  return post(pathOf(name), input, signal);
}

/** Sends this token with every call, until the browser tab is closed. */
export function setToken(token: string): void {
  sessionStorage.setItem(TOKEN_KEY, token);
}

async function post<Output>(path: string, input: object, signal?: AbortSignal): Promise<Output> {
  const headers = new Headers({ "Content-Type": "application/json" });
  const token = sessionStorage.getItem(TOKEN_KEY);
  if (token !== null) headers.set("Authorization", `Bearer ${token}`);
  const request = { method: "POST", headers, body: JSON.stringify(input), signal: signal ?? null };
  let response: Response;
  let body: unknown;
  try {
    // The path of the page's address is the token, unless the user has entered it.
    response = await fetch(location.pathname.replace(/\/$/, "") + path, request);
    body = await response.json();
  } catch (cause) {
    throw new Error(`The console's server at ${location.host} does not respond.`, { cause });
  }
  // The casts rely on the server, which is built from the same types as these pages.
  if (response.ok) return body as Output;
  const { code, message } = body as ClusterErrorBody;
  throw new ClusterError(code, message);
}
