/** Returns the control API's token from the environment. An empty variable counts as unset. */
export function controlToken(): string | undefined {
  const token = process.env["HOLDFAST_CONTROL_TOKEN"];
  return token === "" ? undefined : token;
}
