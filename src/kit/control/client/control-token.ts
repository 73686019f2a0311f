import { randomBytes } from "node:crypto";

const TOKEN_BYTES = 16;

/** Returns the token for a new server. It always has one, because any user of the machine can reach its port. */
export function tokenToRequire(given?: string): string {
  return given ?? controlToken() ?? randomBytes(TOKEN_BYTES).toString("hex");
}

/** Returns the control API's token from the environment. An empty variable counts as unset. */
export function controlToken(): string | undefined {
  const token = process.env["HOLDFAST_CONTROL_TOKEN"];
  return token === "" ? undefined : token;
}
