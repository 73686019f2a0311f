import type { Advice } from "../types.ts";
import type { Library } from "../evidence/clients.ts";
import { getOrCreate } from "../evidence/collections.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type Change, recipeOf } from "./advice-table.ts";
import { changeCode, type ConfigChange, setConfigs } from "./text.ts";

/** No common auto-commit interval is shorter: sarama's default is one second. */
const MIN_AUTO_COMMIT_MS = 900;
/** The share of a timer's intervals that are nearly equal. Rebalances, restarts and failovers disturb the others. */
const STEADY = { minShare: 0.25, maxRatio: 1.05 };

/** The location from which a framework takes the configs for the clients that it creates. */
const CONFIG_PLACES: Partial<Record<Library, string>> = {
  streams: "in the Streams config",
  connect: "in the connector's config",
};

const UNKNOWN_LIBRARY = "The client library was not recognized, and may use other names.";
const NO_COMMIT_PAST_FAILURE = "Do not commit past a record whose result is not in the sink.";
const UNKNOWN_CAUSE = "The cause is not known: the requests show no config that prevents this.";

/**
 * Returns advice to make `changes`, in the words of the client's library, and to set `topicConfigs`. It leaves
 * out each change that the client's requests show to be made already.
 */
export function advise(
  evidence: Evidence,
  clientId: string | null,
  changes: readonly Change[],
  topicConfigs: readonly ConfigChange[] = [],
  remark = "",
): Advice {
  const library = clientId === null ? "unknown" : evidence.clients.libraryOf(clientId);
  const needsAcks = changes.includes("idempotence") && library !== "kafka-go";
  const recipes = [...new Set<Change>(needsAcks ? [...changes, "acks-all"] : changes)]
    .filter((change) => !isMade(evidence, clientId, change))
    .map((change) => recipeOf(change, library));
  const own = recipes.flatMap(({ scope, configs = {} }) =>
    Object.entries(configs).map(([name, value]) => ({ scope, name, value })),
  );
  const text = [
    library === "unknown" && own.length > 0 ? UNKNOWN_LIBRARY : "",
    ...recipes.map((recipe) => recipe.text ?? ""),
    remark,
  ]
    .filter((sentence) => sentence !== "")
    .join(" ");
  const configs = [...own, ...topicConfigs];
  return configs.length > 0
    ? setConfigs(configs, text, CONFIG_PLACES[library])
    : changeCode(text || UNKNOWN_CAUSE);
}

/** Returns the advice for a group that has committed records before it had processed them. */
export function adviseCommits(evidence: Evidence, progress: GroupProgress, remark = ""): Advice {
  const change = commitsOnTimer(progress) ? "no-auto-commit" : "commit-after-processing";
  return advise(evidence, consumerOf(progress), [change], [], remark);
}

/** The results of `adviseGroup`, which is called for each missing record. */
const groupAdvice = new WeakMap<LogIndex, Map<string | null, Advice>>();

/** Like `adviseCommits`, for a group that is known by its name. */
export function adviseGroup(evidence: Evidence, log: LogIndex, group: string | null): Advice {
  const byGroup = groupAdvice.get(log) ?? new Map<string | null, Advice>();
  groupAdvice.set(log, byGroup);
  return getOrCreate(byGroup, group, () => {
    const all = evidence.consumers.progressOn(log, evidence.transactions);
    const progress = all.find((each) => each.group === group);
    return progress === undefined
      ? advise(evidence, null, ["commit-after-processing"], [], NO_COMMIT_PAST_FAILURE)
      : adviseCommits(evidence, progress, NO_COMMIT_PAST_FAILURE);
  });
}

/** Returns the client id of one of the application's producers, or null if they have different libraries. */
export function typicalProducer({ producers, clients }: Evidence): string | null {
  const clientIds = producers.all().map(({ clientId }) => clientId);
  const libraries = new Set(clientIds.map((clientId) => clients.libraryOf(clientId)));
  return libraries.size === 1 ? (clientIds[0] ?? null) : null;
}

/** Returns the client id of one of a group's consumers. The Java client gives each its own. */
export function consumerOf({ clientId, readers }: GroupProgress): string | null {
  return clientId ?? readers[0]?.clientId ?? null;
}

/** Whether every request of a client shows that it has a change. */
function isMade({ producers }: Evidence, clientId: string | null, change: Change): boolean {
  const activities = producers.ofClient(clientId);
  if (activities.length === 0) return false;
  if (change === "acks-all") return activities.every(({ acks }) => !acks.has(0) && !acks.has(1));
  if (change === "transactions") return activities.every((each) => each.isTransactional);
  if (change !== "idempotence") return false;
  return activities.every(({ acks, lacksIdempotence }) => !lacksIdempotence && !acks.has(0));
}

/** Whether a group commits as auto-commit does: outside transactions, at a steady interval, many records at once. */
function commitsOnTimer({ commits }: GroupProgress): boolean {
  if (commits.some(({ transaction }) => transaction !== null)) return false;
  const steps = commits.flatMap(({ timeMs, offset }, index) => {
    const previous = commits[index - 1];
    if (previous === undefined) return [];
    return { intervalMs: timeMs - previous.repeatedMs, count: offset - previous.offset };
  });
  const intervalsMs = steps
    .filter(({ intervalMs, count }) => count > 1 && intervalMs >= MIN_AUTO_COMMIT_MS)
    .map(({ intervalMs }) => intervalMs)
    .sort((a, b) => a - b);
  const needed = Math.max(2, Math.ceil(steps.length * STEADY.minShare));
  return intervalsMs.some(
    (shortestMs, index) =>
      (intervalsMs[index + needed - 1] ?? Infinity) <= shortestMs * STEADY.maxRatio,
  );
}
