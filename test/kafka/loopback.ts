import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { networkInterfaces } from "node:os";

/** The arguments with which `unshare` runs a command in a network namespace that has only loopback. */
const IN_NAMESPACE = [
  "--net",
  ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]),
  "sh",
  "-c",
  'ip link set lo up && exec "$0" "$@"',
];

/**
 * Runs this program again in a network namespace with only loopback, and exits with its exit code,
 * because Kafka's tests can connect to made-up addresses. Returns if there is no other network, as
 * in that second run, or if the system allows no namespace.
 */
export async function confineToLoopback(): Promise<void> {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  if (addresses.every(({ internal }) => internal)) {
    console.log("The tests can reach only loopback.");
    return;
  }
  const probe = spawnSync("unshare", [...IN_NAMESPACE, "true"], { encoding: "utf8" });
  if (probe.status !== 0) {
    const cause = probe.error?.message ?? probe.stderr.trim();
    console.warn(`The tests can reach the network. Failed to create a network namespace: ${cause}`);
    return;
  }
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const child = spawn("unshare", [...IN_NAMESPACE, ...self], { stdio: "inherit" });
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
  await once(child, "exit");
  process.exit(child.exitCode ?? 1);
}
