import type { ClientChange, Fix, GeneralChange, Library, ShareChange } from "../results/cause.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";

/** No common auto-commit interval is shorter: sarama's default is one second. */
const MIN_AUTO_COMMIT_MS = 900;
/** Commits look timer-driven if `minShare` of their intervals lie within a factor of `maxRatio`. Faults disturb the others. */
const STEADY = { minShare: 0.25, maxRatio: 1.05 };
/** The libraries whose auto-commit can commit a record that the application is still working on. */
const EAGER_COMMITTERS: ReadonlySet<Library> = new Set([
  "java",
  "librdkafka",
  "franz-go",
  "kafka-python",
  "aiokafka",
] as const);

/** The changes whose advice depends on the framework, such as Spring Kafka. */
const FRAMEWORK_CHANGES: ReadonlySet<ClientChange> = new Set([
  "commit-after-processing",
  "no-auto-commit",
  "retry-or-stop",
  "retry-schema-lookup",
  "set-aside-invalid",
  "transactions",
] as const);

/** The changes that replace those of a consumer for a share consumer, which has no offsets, and must not stop at an error. */
const SHARE_CHANGES: Partial<Record<ClientChange, ShareChange>> = {
  earliest: "group-earliest",
  "read-committed": "group-read-committed",
  "commit-after-processing": "accept-after-output",
  "no-auto-commit": "accept-after-output",
  "retry-or-stop": "retry-in-place",
  "retry-schema-lookup": "retry-in-place",
  "set-aside-invalid": "reject-invalid",
};

/** Caches `commitsOnTimer`, which would otherwise be computed for each missing record. */
const timers = new WeakMap<GroupProgress, boolean>();

/** Returns a fix that is the same for every client. */
export function generalFix(...changes: GeneralChange[]): Fix {
  return { changes, library: null };
}

/** Returns a fix for one client, without the configs that its requests show it to have already, such as acks=all. */
export function clientFix(
  evidence: Evidence,
  clientId: string | null,
  changes: readonly ClientChange[],
  ...general: GeneralChange[]
): Fix {
  const isShare = evidence.consumers.shareClientIds.has(clientId ?? "");
  const replacements = isShare ? changes.flatMap((change) => SHARE_CHANGES[change] ?? []) : [];
  if (replacements.length > 0) {
    const others = changes.filter((change) => !(change in SHARE_CHANGES));
    return clientFix(evidence, clientId, others, ...replacements, ...general);
  }
  const library = libraryOf(evidence, clientId);
  const needsAcks = changes.includes("idempotence") && library !== "kafka-go";
  const open = [...new Set<ClientChange>(needsAcks ? [...changes, "acks-all"] : changes)].filter(
    (change) => !isMade(evidence, clientId, change),
  );
  const fix = { changes: [...open, ...general], library: open.length > 0 ? library : null };
  if (clientId === null || !open.some((change) => FRAMEWORK_CHANGES.has(change))) return fix;
  const framework = evidence.activity.frameworks.of(clientId, library);
  return framework === undefined ? fix : { ...fix, framework };
}

/** Returns the fix for a group that has committed records before it had processed them. The `further` changes follow it. */
export function commitFix(
  evidence: Evidence,
  progress: GroupProgress,
  ...further: ClientChange[]
): Fix {
  const clientId = consumerOf(progress);
  const hasTimer = timers.get(progress) ?? commitsOnTimer(progress);
  timers.set(progress, hasTimer);
  const isEager = hasTimer && EAGER_COMMITTERS.has(libraryOf(evidence, clientId));
  const change = isEager ? "no-auto-commit" : "commit-after-processing";
  return clientFix(evidence, clientId, [change, ...further]);
}

function libraryOf({ clients }: Evidence, clientId: string | null): Library {
  return clientId === null ? "unknown" : clients.libraryOf(clientId);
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

/** Whether a client's requests show that it already has the config that `change` would advise. */
function isMade({ producers }: Evidence, clientId: string | null, change: ClientChange): boolean {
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
