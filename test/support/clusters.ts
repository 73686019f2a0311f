import assert from "node:assert/strict";
import {
  type Cluster,
  ClusterError,
  type ClusterNode,
  type ClusterOptions,
  type Config,
  startCluster,
  type StartOptions,
} from "../../src/index.ts";
import { until } from "./until.ts";

/** The time limit of a start. It is generous, because a machine that runs other suites is slow. */
export const START_TIMEOUT_MS = 180_000;

/** Overrides the test kit's durable storage with a broker's defaults: the OS page cache and no fsync. */
export const BROKER_DEFAULTS: Config = {
  "holdfast.disk.page.cache": "os",
  "log.flush.interval.messages": "9223372036854775807",
};

/** Starts a single-node cluster with a broker's defaults, so that a test can read its files. */
export function startBroker(config: Config = {}, options: ClusterOptions = {}): Promise<Cluster> {
  return startCluster({
    profile: "durable",
    nodes: 1,
    timeoutMs: START_TIMEOUT_MS,
    config: { ...BROKER_DEFAULTS, "offsets.topic.num.partitions": 50, ...config },
    ...options,
  });
}

/** Starts nodes concurrently, because each may need the others for a quorum. */
export async function startNodes(
  nodes: readonly ClusterNode[],
  options: StartOptions = {},
): Promise<void> {
  await Promise.all(nodes.map((node) => node.start({ timeoutMs: START_TIMEOUT_MS, ...options })));
}

/** Shuts a node down, and asserts that it exited with 0. */
export async function stopCleanly(node: ClusterNode): Promise<void> {
  await node.stop();
  assert.equal(node.state, "stopped", `Node ${node.id} did not shut down cleanly`);
}

/** How a node crashes: a kill preserves the page cache, and a power loss only what was fsynced. */
export type Crash = "kill" | "powerOff";

/**
 * Crashes running nodes. SIGKILL is sent before this function returns, so that it follows an ack
 * more closely than a call to the supervisor could.
 */
export async function killNow(nodes: readonly ClusterNode[], crash: Crash = "kill"): Promise<void> {
  for (const { pid } of nodes) process.kill(pid, "SIGKILL");
  const unlessAlreadyDown = (error: unknown): void => {
    if (!(error instanceof ClusterError && error.code === "INVALID_STATE")) throw error;
  };
  await Promise.all(nodes.map((node) => node[crash]().catch(unlessAlreadyDown)));
}

/** Returns the port on which a broker accepts clients. */
export function portOf({ address }: ClusterNode): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

/** Waits until the node's log contains `text` at or after `position`. */
export function waitForLog(node: ClusterNode, text: string, position = 0): Promise<void> {
  const hasLogged = async () => (await node.logs()).includes(text, position);
  return until(hasLogged, `node ${node.id} has logged "${text}"`);
}
