// Cancels a random scenario at a random moment, with up to two random faults of the user's in force.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ignore } from "../../../src/base/ignore.ts";
import { type Random, randomBelow, shuffled } from "../../../src/base/random.ts";
import { messageOf } from "../../../src/client/errors.ts";
import type { Cluster, ClusterNode, ScenarioName } from "../../../src/index.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { sendTo } from "./clients.ts";
import type { Model } from "./model.ts";
import { codeOf, type Script } from "./script.ts";
import { pick } from "./sequence.ts";

const TOPIC = "orders";
const CANCELLED = "The scenario was cancelled.";
const HOUR_MS = 3_600_000;
const WRITE_INTERVAL_MS = 50;
const MAX_CANCEL_DELAY_MS = 2_500;

/** The scenarios whose own steps neither heal the network, nor start a node that the user has ended. */
const SCENARIOS: readonly ScenarioName[] = [
  "long-outage",
  "rolling-restart",
  "leader-crash",
  "leader-stays-down",
  "zombie-leader",
  "isr-shrink-power-loss",
  "full-disk",
  "leader-move",
  "reassignment",
];

const NODE_FAULTS = {
  kill: (node) => node.kill(),
  pause: (node) => node.pause(),
  skew: (node) => node.skewClock(1_000),
  disk: (node) => node.injectDiskFault({ fault: { kind: "error" }, sticky: true }),
} satisfies Record<string, (node: ClusterNode) => Promise<unknown>>;

const FAULT_KINDS = ["isolate", "isolate", "kill", "pause", "skew", "disk", "disk"] as const;

/** Checks the result, that only the user's faults remain, and that the cluster recovers without them. */
export async function playCancellation(
  cluster: Cluster,
  model: Model,
  script: Script,
  random: Random,
): Promise<void> {
  const kit = script.recording("cluster", cluster);
  const api = new ConsoleClient(cluster.controlUrl);
  const replicas = shuffled(random, model.brokers).map(({ id }) => id);
  await kit.createTopic(TOPIC, { replicas, config: { "min.insync.replicas": 1 } });

  const faults = shuffled(random, model.nodes)
    .slice(0, 1 + randomBelow(random, 2))
    .map(({ id }) => ({ id, kind: pick(random, FAULT_KINDS) }));
  const removals: (() => Promise<unknown>)[] = [];
  for (const { id, kind } of faults) {
    const node = script.recording(`cluster.node(${id})`, cluster.node(id));
    const fault = await (kind === "isolate" ? kit.isolate(id) : NODE_FAULTS[kind](node));
    if (fault !== undefined) removals.push(() => fault.remove());
  }
  const { links } = await cluster.status();

  const name = pick(random, SCENARIOS);
  const options = { topic: TOPIC, timeoutMs: HOUR_MS, outageMs: HOUR_MS };
  const playing = script
    .add(`const result = cluster.scenario(${codeOf(name, options)})`, () =>
      cluster.scenario(name, options),
    )
    .catch(messageOf);
  await cluster.status();
  {
    using _writes = keepWriting(replicas.map((id) => cluster.node(id)));
    const delayMs = randomBelow(random, MAX_CANCEL_DELAY_MS);
    await script.add(`await sleep(${delayMs}) /* while writing */`, () => sleep(delayMs));
    await kit.cancelScenarios();
  }

  const result = await playing;
  const failingIds = faults.filter(({ kind }) => kind === "disk").map(({ id }) => id);
  // A scenario that has ended by itself may have had nothing to test, or have met the disk fault.
  if (typeof result === "string") assert.match(result, /had nothing to test|injected disk fault/);
  else if (!result.metTraffic) {
    const recorded = (await api.call("timeline", {})).faults;
    const own = recorded.filter(({ scenario }) => scenario === name);
    const sentences = own.map(({ description }) => `${description}.`);
    const { steps } = result;
    const count = Math.max(0, steps.indexOf(CANCELLED));
    assert.deepEqual(steps.slice(0, count).toSorted(), sentences.toSorted());
    assert.doesNotMatch(sentences.join(" "), /clock|EIO|was paused/);
    assert.doesNotMatch(steps.join(" "), /Timed out|writable/);
    // A cancellation during the regular end, which has ended the user's faults, is a result only if a start then fails.
    if (failingIds.length === 0) assert.deepEqual((await cluster.status()).links, links);
    for (const { id, state } of cluster.nodes.filter((node) => !failingIds.includes(node.id))) {
      const kind = faults.find((each) => each.id === id)?.kind;
      const isHalted = kind === "kill" || kind === "pause";
      if (!isHalted) assert.match(state, /running|starting/, `Node ${id} is ${state}`);
      else if (failingIds.length === 0 && !own.some(({ nodeIds }) => nodeIds.includes(id)))
        assert.match(state, /killed|paused/, `The user's ${kind} of node ${id} has ended`);
    }
  }

  for (const remove of removals) await remove();
  await kit.heal();
  for (const { id, state } of cluster.nodes) {
    const node = script.recording(`cluster.node(${id})`, cluster.node(id));
    if (state === "paused") await node.resume();
    if (failingIds.includes(id)) await node.restart({ wait: false });
  }
  await kit.start();
  await kit.waitUntilHealthy();
}

/** Writes to each of these nodes, whether or not it is the leader, until it is disposed. */
function keepWriting(nodes: readonly ClusterNode[]): Disposable {
  const stopped = new AbortController();
  const write = async (node: ClusterNode): Promise<void> => {
    while (!stopped.signal.aborted) {
      await sendTo(node, TOPIC, "value").catch(ignore);
      await sleep(WRITE_INTERVAL_MS);
    }
  };
  for (const node of nodes) void write(node);
  return { [Symbol.dispose]: () => stopped.abort() };
}
