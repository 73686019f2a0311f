// Chooses the calls of a sequence. Each round changes the cluster once, and then uses it without waiting.
import { type Random, randomBelow, shuffled } from "../../../src/base/random.ts";
import type { Player } from "./player.ts";

const ROUNDS = 3;
const MAX_USES_PER_ROUND = 3;
/** The durations of a long fault: 5 s exceeds the quorum's fetch timeout, and 10 s also the broker's session timeout. */
const HOLDS_MS = [5_000, 10_000];
/** One round in this many has a long fault. */
const ROUNDS_PER_HOLD = 5;

type Call = () => Promise<unknown>;
/** The calls of one kind that apply now. A kind's weight does not depend on their number. */
type Kind = readonly [weight: number, calls: readonly Call[]];

/** Plays a sequence, ends its faults, and checks what the cluster has kept. */
export async function playSequence(player: Player, random: Random): Promise<void> {
  const { model } = player;
  await createTopic(player, random);
  await player.send(model.topics[0]!);
  for (let round = 0; round < ROUNDS && !model.isQuorumWiped; round += 1) {
    await choose(random, changes(player))();
    const hasFault = model.nodes.some(({ state, isIsolated }) => state !== "running" || isIsolated);
    if (hasFault && randomBelow(random, ROUNDS_PER_HOLD) === 0)
      await player.hold(pick(random, HOLDS_MS));
    const useCount = randomBelow(random, MAX_USES_PER_ROUND + 1);
    for (let use = 0; use < useCount; use += 1) await choose(random, uses(player, random))();
  }

  if (model.nodes.some(({ isIsolated }) => isIsolated)) await player.heal();
  for (const node of model.nodes) if (node.state === "paused") await player.resume(node);
  if (model.nodes.some(({ state }) => state === "down")) await player.startAll();
  await choose(random, uses(player, random))();
  await player.waitUntilHealthy();
  for (const topic of model.topics) await player.readTopic(topic);
  await player.audit();
}

function changes(player: Player): readonly Kind[] {
  const { nodes, controllers } = player.model;
  const running = nodes.filter(({ state }) => state === "running");
  const paused = nodes.filter(({ state }) => state === "paused");
  const down = nodes.filter(({ state }) => state === "down");
  const isolated = nodes.filter(({ isIsolated }) => isIsolated);
  const isolable = nodes.filter(({ isIsolated }) => !isIsolated && nodes.length > 1);
  // While a wiped controller may be joining, the model could not tell whether another wipe ends the quorum.
  const isJoining = controllers.some(({ state, isVoter }) => state !== "down" && !isVoter);
  return [
    [3, [...running, ...paused].map((node) => () => player.end(node, "kill"))],
    [1, running.map((node) => () => player.end(node, "stop"))],
    [1, running.map((node) => () => player.start(node, "restart"))],
    [1, nodes.map((node) => () => player.powerOff(node))],
    [1, isJoining ? [] : nodes.map((node) => () => player.wipeDisk(node))],
    [2, running.map((node) => () => player.pause(node))],
    [2, isolable.map((node) => () => player.isolate(node))],
    [8, down.map((node) => () => player.start(node, "start"))],
    [8, paused.map((node) => () => player.resume(node))],
    [6, isolated.map(() => () => player.heal())],
  ];
}

function uses(player: Player, random: Random): readonly Kind[] {
  const { model } = player;
  const topic = model.topics.at(-1)!;
  const writeAndRead = async () => {
    await player.sendToLeader(topic);
    await player.readTopic(topic);
  };
  const createAndWrite = async () => {
    await createTopic(player, random);
    await player.sendToLeader(model.topics.at(-1)!);
  };
  return [
    [3, [createAndWrite]],
    [3, [writeAndRead]],
    [2, [() => player.sendToLeader(topic)]],
    [3, model.obstacleToCommit(topic) === null ? [() => player.send(topic)] : []],
    [3, [() => player.readTopic(topic)]],
    [1, [() => player.controller()]],
    [1, [() => player.coordinatorOf("billing")]],
    [1, model.connectedBrokers.length > 0 ? [() => player.waitForIsr(topic)] : []],
    [1, [() => player.waitUntilHealthy()]],
    [1, [() => player.audit()]],
  ];
}

function createTopic(player: Player, random: Random): Promise<void> {
  const { brokers } = player.model;
  return player.createTopic(
    shuffled(random, brokers),
    Math.min(brokers.length, pick(random, [1, 2])),
  );
}

function choose(random: Random, kinds: readonly Kind[]): Call {
  const lots = kinds.flatMap(([weight, calls]) =>
    Array.from({ length: calls.length === 0 ? 0 : weight }, () => calls),
  );
  return pick(random, pick(random, lots));
}

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[randomBelow(random, items.length)]!;
}
