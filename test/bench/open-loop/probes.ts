// The benchmark's side of probe.cjs.
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { Cluster } from "./clusters.ts";

/** Returns the flags that load the probe into a node. Its sockets will be in `folder`. */
export function probeFlags(folder: string): string[] {
  process.env["PROBE_FOLDER"] = folder;
  return ["--require", join(import.meta.dirname, "probe.cjs")];
}

/** Starts a probe in every node. Returns a function that stops them, and resolves with the result of each. */
export async function startProbes<Result>(
  folder: string,
  { pids }: Cluster,
  name: string,
): Promise<() => Promise<Result[]>> {
  const sockets = pids.map((pid) => connect(join(folder, `${name}-${pid}`)));
  await Promise.all(sockets.map((socket) => once(socket, "data")));
  return () =>
    Promise.all(sockets.map(async (each) => JSON.parse(await text(each.end())) as Result));
}
