// The decisions of `holdfast explain`: maps a topic's live configuration to the durability matrix, and
// finds the smallest change that prevents each loss.
import type { LiveTopicConfig } from "../../client/live-topic.ts";
import type { Profile } from "../../server/config/profiles.ts";
import { expectedText } from "./cell-text.ts";
import {
  type Acks,
  type DurabilityConfig,
  FAULT_KINDS,
  type CellFaultKind,
  type StartIsr,
  VARIANTS,
} from "./cells.ts";
import { expect, type Loss } from "./expectation.ts";

/** The configuration that decides what an acknowledgement for a topic survives. */
export interface TopicDurability extends LiveTopicConfig {
  readonly acks: Acks;
}

/** The effect of one fault on acknowledged records. */
export interface FaultExplanation {
  readonly fault: CellFaultKind;
  /** The replicas in sync when the fault occurs. */
  readonly inSync: "all" | "only-leader";
  /** The loss classes of all variants of the fault. With acks=0 any record can be lost, so it is empty. */
  readonly losses: readonly Loss[];
  /** The outcome in the words of `holdfast lab`. */
  readonly expected: string;
  /** The fewest changes that together prevent every loss. Empty if none is needed. */
  readonly changes: readonly string[];
}

/** The effects of the matrix's faults on a topic's acknowledged records. */
export interface Explanation {
  readonly faults: readonly FaultExplanation[];
  /** The fewest changes that together prevent every loss under every fault. */
  readonly changes: readonly string[];
}

interface Change {
  readonly text: string;
  readonly to: Partial<TopicDurability>;
}

/** The changes that may close a gap, cheapest first. Together they are the durable configuration. */
const CHANGES: readonly Change[] = [
  { text: "acks=all", to: { acks: "all" } },
  { text: "unclean.leader.election.enable=false", to: { isUncleanElectionEnabled: false } },
  { text: "replication factor 3", to: { replicationFactor: 3 } },
  { text: "min.insync.replicas=2", to: { minInsyncReplicas: 2 } },
  { text: "eligible.leader.replicas.version=1", to: { isElrEnabled: true } },
  { text: "flush.messages=1", to: { flushMessages: 1 } },
];

/** Every combination of the changes, smallest first. */
const CHANGE_SETS = CHANGES.reduce<readonly (readonly Change[])[]>(
  (sets, change) => [...sets, ...sets.map((set) => [...set, change])],
  [[]],
).toSorted((a, b) => a.length - b.length);

/** Explains each fault with all replicas in sync and, if the topic has followers, without them. */
export function explain(topic: TopicDurability, profile: Profile): Explanation {
  const states =
    topic.replicationFactor > 1 ? (["all", "only-leader"] as const) : (["all"] as const);
  const situations = states.flatMap((inSync) => FAULT_KINDS.map((fault) => ({ fault, inSync })));
  const faults = situations.map((situation) => {
    const { config, startIsr } = modelOf(topic, situation.inSync);
    return {
      ...situation,
      losses: lossesOf(topic, situation, profile),
      expected: expectedText({ configs: [config], startIsr }, situation.fault, profile),
      changes: fewestChanges(topic, [situation], profile),
    };
  });
  // Once the topic has followers, they can fall out of sync.
  const all = situations.flatMap(({ fault }) => [
    { fault, inSync: "all" } as const,
    { fault, inSync: "only-leader" } as const,
  ]);
  return { faults, changes: fewestChanges(topic, all, profile) };
}

type Situation = Pick<FaultExplanation, "fault" | "inSync">;

/**
 * Returns the three-replica partition of the matrix that has the same outcomes as the topic. What
 * matters is whether min ISR is one, some or all of the replicas. A sole replica is like a leader
 * whose followers are out of sync and can never be elected.
 */
function modelOf(
  topic: TopicDurability,
  inSync: Situation["inSync"],
): { readonly config: DurabilityConfig; readonly startIsr: StartIsr } {
  const { acks, replicationFactor, flushMessages, flushMs, isElrEnabled } = topic;
  const hasFollowers = replicationFactor > 1;
  // As in Kafka 4, min.insync.replicas is capped at the replication factor.
  const minIsr = Math.min(topic.minInsyncReplicas, replicationFactor);
  return {
    startIsr: hasFollowers && inSync === "all" ? 3 : 1,
    config: {
      acks,
      minInsyncReplicas: minIsr === 1 ? 1 : minIsr < replicationFactor ? 2 : 3,
      flush: flushMessages === 1 ? "every" : flushMs === null ? "never" : "interval",
      isUncleanElectionEnabled: hasFollowers && topic.isUncleanElectionEnabled,
      isElrEnabled,
    },
  };
}

function lossesOf(topic: TopicDurability, { fault, inSync }: Situation, profile: Profile): Loss[] {
  const { config, startIsr } = modelOf(topic, inSync);
  const losses = VARIANTS[fault].flatMap(
    (variant) => expect(config, startIsr, { kind: fault, variant }, profile).allowed,
  );
  return [...new Set(losses)];
}

function fewestChanges(
  topic: TopicDurability,
  situations: readonly Situation[],
  profile: Profile,
): readonly string[] {
  const closesGap = (changes: readonly Change[]): boolean => {
    const changed = changes.reduce((result, { to }) => ({ ...result, ...to }), topic);
    return (
      changed.acks !== 0 &&
      situations.every((each) => lossesOf(changed, each, profile).length === 0)
    );
  };
  return (CHANGE_SETS.find(closesGap) ?? CHANGES).map(({ text }) => text);
}
