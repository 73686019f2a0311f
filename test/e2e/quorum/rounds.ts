import { auditChanges } from "./audit.ts";
import { KafkaJsAdmin, WireAdmin } from "./admins.ts";
import { Changes } from "./changes.ts";
import type { LocalNodes } from "../../../src/cluster/local-nodes.ts";
import { activeControllerOf } from "./active-controller.ts";

export interface RoundsReport {
  readonly rounds: number;
  readonly responseCount: number;
  readonly unknown: readonly string[];
  /** Violations found in responses or in the topics that the nodes reported afterwards. */
  readonly violations: readonly string[];
  /**
   * For each round, grouped by kill target: the longest interval without a response to any client.
   */
  readonly gapsMs: ReadonlyMap<KillKind, readonly number[]>;
  /** Topics that still exist at the end. `made` counts all topics. */
  readonly kept: number;
  readonly made: number;
}

/** The nodes that a round kills: the active controller, a follower, both, or all nodes. */
export type KillKind = "active" | "follower" | "two" | "all";

/** Number of responses to wait for before each kill and before each restart. */
const RESPONSES_PER_STEP = 12;
/**
 * Kills nodes round by round while six clients change topics, then audits the metadata before and
 * after a full restart.
 */
export async function killRounds(
  nodes: LocalNodes,
  kinds: readonly KillKind[],
): Promise<RoundsReport> {
  await nodes.start();
  const changes = new Changes();
  const addresses = nodes.bootstrap.split(",");
  for (const n of addresses.keys()) {
    const rotated = [...addresses.slice(n), ...addresses.slice(0, n)];
    changes.begin(`kafkajs-${n}`, await KafkaJsAdmin.open(rotated));
    changes.begin(`wire-${n}`, new WireAdmin(nodes, n));
  }
  const violations: string[] = [];
  const kills: { readonly kind: KillKind; readonly atMs: number }[] = [];
  for (const kind of kinds) {
    await changes.waitForResponses(RESPONSES_PER_STEP);
    const targets = await targetsOf(nodes, kind);
    kills.push({ kind, atMs: performance.now() });
    await nodes.kill9(targets);
    const hasQuorum = nodes.runningIds.length > nodes.ids.length / 2;
    if (hasQuorum) await changes.waitForResponses(RESPONSES_PER_STEP);
    await nodes.start(targets);
  }
  await changes.waitForResponses(RESPONSES_PER_STEP);
  await changes.end();
  violations.push(...(await auditChanges(nodes, changes)));
  await nodes.kill9(nodes.ids);
  await nodes.start();
  violations.push(
    ...(await auditChanges(nodes, changes)).map((violation) => `after a restart: ${violation}`),
  );
  return {
    rounds: kinds.length,
    responseCount: changes.respondedAtMs.length,
    unknown: changes.unknown,
    violations: [...changes.wrong, ...violations],
    gapsMs: gapsOf(kills, changes.respondedAtMs),
    kept: [...changes.topics.values()].filter((each) => each.isCreated && !each.isDeleteAttempted)
      .length,
    made: changes.topics.size,
  };
}

async function targetsOf(nodes: LocalNodes, kind: KillKind): Promise<readonly number[]> {
  if (kind === "all") return nodes.ids;
  const active = await activeControllerOf(nodes);
  const followers = nodes.ids.filter((nodeId) => nodeId !== active);
  if (kind === "active") return [active];
  return kind === "follower" ? followers.slice(0, 1) : [active, ...followers.slice(0, 1)];
}

function gapsOf(
  kills: readonly { readonly kind: KillKind; readonly atMs: number }[],
  respondedAtMs: readonly number[],
): Map<KillKind, readonly number[]> {
  const gaps = new Map<KillKind, number[]>();
  for (const [n, { kind, atMs }] of kills.entries()) {
    const endMs = kills[n + 1]?.atMs ?? Infinity;
    const before = Math.max(...respondedAtMs.filter((each) => each <= atMs));
    const times = [before, ...respondedAtMs.filter((each) => each > atMs && each <= endMs)];
    const longest = Math.max(...times.slice(1).map((each, index) => each - times[index]!));
    gaps.set(kind, [...(gaps.get(kind) ?? []), longest]);
  }
  return gaps;
}
