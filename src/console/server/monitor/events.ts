// Describes the differences between two samples, for the timeline.
import { isInternalTopic } from "../../../protocol/topic-names.ts";
import type { ClusterEvent, PartitionSummary } from "../../api/types.ts";
import type { Sample } from "./sample.ts";

/** An event without its id and time. */
export type Change = Pick<ClusterEvent, "kind" | "severity" | "description">;

/** Max changes of one kind and severity that are described one by one. */
const MAX_DESCRIPTIONS = 3;

/** Returns what has changed from one sample to the next. */
export function changesBetween(before: Sample, after: Sample): Change[] {
  const pairs = topicsOf(after).flatMap(([name, { topicId, partitions }]) => {
    const known = before.topics.get(name);
    if (known?.topicId !== topicId) return [];
    return partitions.map((now) => [known.partitions[now.partition] ?? now, now] as const);
  });
  return [
    ...controllerChanges(before, after),
    ...brokerChanges(before, after),
    ...merged(topicChanges(before, after)),
    ...merged(pairs.flatMap(([old, now]) => leaderChanges(old, now))),
    ...merged(pairs.flatMap(([old, now]) => isrChanges(old, now))),
  ];
}

/** Puts the user's own topics first, because they make a better example than an internal one. */
function topicsOf({ topics }: Sample) {
  return [...topics].sort(([a], [b]) => Number(isInternalTopic(a)) - Number(isInternalTopic(b)));
}

function controllerChanges({ quorum: old }: Sample, { quorum: now }: Sample): Change[] {
  if (old?.leaderId === now?.leaderId) return [];
  return [
    now === null
      ? change("controller", "warning", "No active controller responds")
      : change("controller", "info", `Node ${now.leaderId} is the active controller`),
  ];
}

function brokerChanges(before: Sample, after: Sample): Change[] {
  const onlineIds = new Set(before.nodes.filter(({ isOnline }) => isOnline).map(({ id }) => id));
  return after.nodes
    .filter(({ id, roles, isOnline }) => roles.includes("broker") && isOnline !== onlineIds.has(id))
    .map(({ id, isOnline }) =>
      isOnline
        ? change("broker", "info", `Broker ${id} is online`)
        : change("broker", "warning", `Broker ${id} is offline`),
    );
}

function topicChanges(before: Sample, after: Sample): Change[] {
  const onlyIn = (one: Sample, other: Sample, verb: string) =>
    topicsOf(one)
      .filter(([name, { topicId }]) => other.topics.get(name)?.topicId !== topicId)
      .map(([name]) => change("topic", "info", `Topic ${name} was ${verb}`));
  return [...onlyIn(before, after, "deleted"), ...onlyIn(after, before, "created")];
}

function leaderChanges(old: PartitionSummary, now: PartitionSummary): Change[] {
  if (old.leader === now.leader) return [];
  if (now.leader === null) return [change("leader", "warning", `${nameOf(now)} has no leader`)];
  const from = old.leader === null ? "none" : `node ${old.leader}`;
  const description = `The leader of ${nameOf(now)} changed from ${from} to node ${now.leader}`;
  return [change("leader", "info", description)];
}

function isrChanges(old: PartitionSummary, now: PartitionSummary): Change[] {
  const hasShrunk = old.isr.some((id) => !now.isr.includes(id));
  if (!hasShrunk && old.isr.length === now.isr.length) return [];
  const [from, to] = [old.isr, now.isr].map((isr) => isr.toSorted((a, b) => a - b).join(", "));
  const description = `The ISR of ${nameOf(now)} changed from [${from}] to [${to}]`;
  return [change("isr", hasShrunk ? "warning" : "info", description)];
}

/** Replaces many changes of the same severity with one, which describes an example. */
function merged(changes: readonly Change[]): Change[] {
  return [...Map.groupBy(changes, ({ severity }) => severity).values()].flatMap((similar) => {
    if (similar.length <= MAX_DESCRIPTIONS) return similar;
    const [example] = similar;
    const description = `${example.description} (and ${similar.length - 1} similar changes)`;
    return change(example.kind, example.severity, description);
  });
}

function change(kind: Change["kind"], severity: Change["severity"], description: string): Change {
  return { kind, severity, description };
}

function nameOf({ topic, partition }: PartitionSummary): string {
  return `${topic}-${partition}`;
}
