import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { createInterface } from "node:readline";
import type { Cluster } from "../../../src/index.ts";
import { GROUP_METADATA_TOPIC } from "../../../src/protocol/topic-names.ts";
import { type Crash, killNow, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { spawnPython } from "../../support/python.ts";
import { retryUntilSuccess } from "../../support/until.ts";
import { type Attempt, auditGroups, type GroupReport, type Observation } from "./group-audit.ts";
import { BUSY } from "./rounds.ts";

export interface GroupKillPlan {
  /** Min number of kills. They go on until every member has committed and groups were deleted. */
  readonly rounds: number;
  /**
   * Acknowledged commits that a round waits for before the kill: in total, and (next field) from
   * group members.
   */
  readonly ackedPerRound: number;
  readonly memberCommitsPerRound: number;
  /** The members' assignment strategy: eager or cooperative rebalancing. */
  readonly strategy: "range" | "cooperative-sticky";
  readonly crash: Crash;
  /** Runs before each kill and at the end, while all nodes are running. */
  readonly betweenRounds?: () => Promise<void>;
}

export interface GroupKillReport extends GroupReport {
  /** Rounds whose kill came within CLOSE_MS of an ack. `lateRounds` counts the others. */
  readonly rounds: number;
  readonly lateRounds: number;
  /**
   * Acknowledged commits from group members. `members` counts the distinct members that made them.
   */
  readonly memberCommits: number;
  readonly members: number;
  readonly ackToKillMs: readonly number[];
  readonly restartMs: readonly number[];
}

export const TOPIC = "work";
const PARTITIONS = 4;
const MEMBERS = { "worker-1": "static", "worker-2": "dynamic", "worker-3": "restless" };
const MIN_DELETED_GROUPS = 2;
/**
 * Max age of an ack that may trigger a kill. After an older ack the kill would be too late to test
 * anything.
 */
const FRESH_MS = 25;
/** Keeps __consumer_offsets under constant compaction. */
const COMPACTING = { "log.cleaner.min.cleanable.ratio": 0.01 };
/**
 * Allows short sessions (see group_clients.py). A member whose LeaveGroup is lost in a kill delays
 * the rebalance by its session timeout.
 */
const SESSIONS = { "group.min.session.timeout.ms": 1000 };
const GROUP_ID_NOT_FOUND = 69;
/** A round counts only if the kill came within this time of an ack. */
const CLOSE_MS = 50;

/** The broker config for these tests. */
export const BUSY_GROUPS = { ...BUSY, ...COMPACTING, ...SESSIONS };

/**
 * Repeatedly kills the group coordinator with SIGKILL and checks the committed offsets after each
 * restart. With several brokers, __consumer_offsets must have one partition, so that all groups
 * share one coordinator.
 *
 * The load consists of three committing members (static, dynamic, and one that keeps leaving and
 * rejoining) and a standalone client that commits for groups that are then deleted. Meanwhile
 * __consumer_offsets rolls segments and is compacted.
 */
export async function killGroupRounds(
  cluster: Cluster,
  plan: GroupKillPlan,
): Promise<GroupKillReport> {
  const bootstrap = cluster.bootstrapServers;
  const wait = { timeoutMs: START_TIMEOUT_MS };
  await createTopic(bootstrap);
  const log = new AttemptLog((groupId) => deleteGroup(bootstrap, groupId));
  const clients = [
    ["outside"],
    ...Object.entries(MEMBERS).map(([name, kind]) => ["member", name, kind, plan.strategy]),
  ].map(([role, ...rest]) =>
    log.follow(spawnPython("test/e2e/kill/group_clients.py", role!, bootstrap, TOPIC, ...rest)),
  );
  const observations: Observation[] = [];
  const ackToKillMs: number[] = [];
  const restartMs: number[] = [];
  const closeCount = () => ackToKillMs.filter((ageMs) => ageMs < CLOSE_MS).length;
  const isDone = () =>
    closeCount() >= plan.rounds &&
    log.memberStats().members === Object.keys(MEMBERS).length &&
    log.deletionCount >= MIN_DELETED_GROUPS;
  try {
    while (!isDone()) {
      await cluster.waitUntilHealthy(wait);
      await plan.betweenRounds?.();
      const target = await cluster.leaderOf(GROUP_METADATA_TOPIC, 0, wait);
      await log.onFreshAck(plan, async (ageMs) => {
        const noteGone = log.noteKill();
        const gone = killNow([target], plan.crash);
        ackToKillMs.push(ageMs());
        await gone;
        noteGone();
      });
      const round = `round ${ackToKillMs.length}`;
      if (cluster.nodes.length > 1)
        observations.push(...(await observeOffsets(bootstrap, log.groupIds, `${round}, others`)));
      const startedMs = performance.now();
      await target.start(wait);
      restartMs.push(performance.now() - startedMs);
      observations.push(...(await observeOffsets(bootstrap, log.groupIds, round)));
    }
    await Promise.all(clients.map((client) => client.finish()));
    await log.deletions();
    observations.push(...(await observeOffsets(bootstrap, log.groupIds, "the end")));
    await plan.betweenRounds?.();
    return {
      ...auditGroups(log.attempts, observations),
      rounds: closeCount(),
      lateRounds: ackToKillMs.length - closeCount(),
      ...log.memberStats(),
      ackToKillMs,
      restartMs,
    };
  } finally {
    for (const client of clients) client.kill();
  }
}

async function createTopic(bootstrap: string): Promise<void> {
  const admin = kafkaClient(...bootstrap.split(",")).admin();
  await admin.connect();
  // This topic's records do not matter, so keep it from filling the disk with small segments.
  const configEntries = [{ name: "segment.ms", value: "604800000" }];
  const topics = [{ topic: TOPIC, numPartitions: PARTITIONS, configEntries }];
  // Retry: on a busy machine a broker may be fenced briefly, leaving too few for all replicas.
  await retryUntilSuccess(() => admin.createTopics({ topics }));
  await admin.disconnect();
}

/** Fetches the committed offsets of the given groups. */
async function observeOffsets(
  bootstrap: string,
  groupIds: readonly string[],
  when: string,
): Promise<Observation[]> {
  const admin = kafkaClient(...bootstrap.split(",")).admin();
  await admin.connect();
  const observations = groupIds.map(async (groupId): Promise<Observation[]> => {
    const [found, startNs, endNs] = await retryUntilSuccess(async () => {
      const sentNs = process.hrtime.bigint();
      const [response] = await admin.fetchOffsets({ groupId, topics: [TOPIC] });
      return [response!, sentNs, process.hrtime.bigint()] as const;
    });
    return found.partitions.map(({ partition, offset, metadata }) => ({
      when,
      groupId,
      partition,
      startNs,
      endNs,
      // confluent-kafka includes the string's terminating NUL in the metadata.
      id: Number(offset) < 0 ? null : (metadata ?? "").replace(/\0$/, ""),
      offset: Number(offset),
    }));
  });
  const all = await Promise.all(observations);
  await admin.disconnect();
  return all.flat();
}

/** Deletes a group, retrying across broker crashes. */
async function deleteGroup(bootstrap: string, groupId: string): Promise<void> {
  const admin = kafkaClient(...bootstrap.split(",")).admin();
  await retryUntilSuccess(async () => {
    try {
      await admin.connect();
      await admin.deleteGroups([groupId]);
    } catch (error) {
      // An earlier attempt succeeded but its response was lost.
      if (!isNotFound(error)) throw error;
    }
  });
  await admin.disconnect();
}

function isNotFound(error: unknown): boolean {
  const { groups } = error as { groups?: readonly { readonly errorCode: number }[] };
  return groups?.[0]?.errorCode === GROUP_ID_NOT_FOUND;
}

interface Client {
  /** Tells the client to finish its current work and waits for it. */
  finish(): Promise<void>;
  kill(): void;
}

type Act = (ageMs: () => number) => void;

/** Parses the output of the group_clients.py processes into attempts. */
class AttemptLog {
  readonly #attempts = new Map<string, Attempt>();
  readonly #committers = new Set<string>();
  /** When the last kill was sent and when it completed. The initial value overlaps no attempt. */
  #kill: { readonly sentNs: bigint; readonly goneNs: bigint | null } = { sentNs: 0n, goneNs: 0n };
  readonly #deleteGroup: (groupId: string) => Promise<void>;
  readonly #deletions: Promise<void>[] = [];
  #wanted: { readonly isEnough: () => boolean; readonly act: Act } | null = null;
  #acked = 0;
  #memberCommits = 0;
  #fail: (error: unknown) => void = () => undefined;
  /** Rejects when a client exits before it is done. */
  readonly #clientExited = new Promise<never>((_resolve, reject) => (this.#fail = reject));

  constructor(deleteGroup: (groupId: string) => Promise<void>) {
    this.#deleteGroup = deleteGroup;
    // `onFreshAck` or `finish` reports it.
    this.#clientExited.catch(() => undefined);
  }

  /** The groups to check: "workers" and the three most recent others. */
  get groupIds(): string[] {
    const all = [...new Set([...this.#attempts.values()].map(({ groupId }) => groupId))];
    return ["workers", ...all.filter((groupId) => groupId !== "workers").slice(-3)];
  }

  /** Number of group deletions that have been started. */
  get deletionCount(): number {
    return this.#deletions.length;
  }

  /** Resolves when all pending group deletions have completed. */
  async deletions(): Promise<void> {
    await Promise.all(this.#deletions);
  }

  get attempts(): Attempt[] {
    return [...this.#attempts.values()].sort((a, b) => (a.triedNs < b.triedNs ? -1 : 1));
  }

  memberStats(): { readonly memberCommits: number; readonly members: number } {
    return { memberCommits: this.#memberCommits, members: this.#committers.size };
  }

  follow(child: ChildProcessWithoutNullStreams): Client {
    const stderr: string[] = [];
    child.stderr.on("data", (text: string) => stderr.push(text));
    const finished = new Promise<void>((resolve, reject) => {
      createInterface({ input: child.stdout }).on("line", (line) => {
        if (line === "done") resolve();
        else if (line.startsWith("end ")) this.#deletions.push(this.#delete(line.slice(4)));
        else this.#read(line.split(" "));
      });
      child.on("exit", () => reject(new Error(`A client exited: ${stderr.join("")}`)));
    });
    finished.catch((error: unknown) => this.#fail(error));
    return {
      finish: () => {
        child.stdin.end();
        return finished;
      },
      kill: () => void child.kill("SIGKILL"),
    };
  }

  /** Calls `act` synchronously on the first recent ack after a round's worth of commits. */
  onFreshAck(plan: GroupKillPlan, act: (ageMs: () => number) => Promise<void>): Promise<void> {
    const acked = this.#acked + plan.ackedPerRound;
    const memberCommits = this.#memberCommits + plan.memberCommitsPerRound;
    const acted = new Promise<void>((resolve, reject) => {
      this.#wanted = {
        isEnough: () => this.#acked >= acked && this.#memberCommits >= memberCommits,
        act: (ageMs) => void act(ageMs).then(resolve, reject),
      };
    });
    return Promise.race([acted, this.#clientExited]);
  }

  #read([word, id = "", ns = "0", groupId = "", list = ""]: readonly string[]): void {
    if (word === "try") this.#tried(id, groupId, BigInt(ns), offsetsOf(list));
    else this.#settled(this.#attempts.get(id)!, word === "ok", BigInt(ns), word === "rejected");
  }

  /**
   * Records that a kill is about to be sent. Call the returned function when the broker has exited.
   */
  noteKill(): () => void {
    const sentNs = process.hrtime.bigint();
    this.#kill = { sentNs, goneNs: null };
    return () => (this.#kill = { sentNs, goneNs: process.hrtime.bigint() });
  }

  async #delete(groupId: string): Promise<void> {
    const id = `delete ${groupId}`;
    this.#tried(id, groupId, process.hrtime.bigint(), null);
    await this.#deleteGroup(groupId);
    const attempt = this.#attempts.get(id)!;
    attempt.outcome = "acked";
    attempt.settledNs = process.hrtime.bigint();
  }

  #tried(id: string, groupId: string, triedNs: bigint, offsets: Attempt["offsets"]): void {
    const settledNs = null;
    this.#attempts.set(id, { id, groupId, triedNs, offsets, outcome: "unknown", settledNs });
  }

  #settled(attempt: Attempt, isAcked: boolean, ns: bigint, isRejected: boolean): void {
    attempt.settledNs = ns;
    // librdkafka retries a commit that was in flight during the kill. The first try may have been
    // stored, so a rejection is not conclusive.
    const { sentNs, goneNs } = this.#kill;
    const isTriedAgain = ns > sentNs && (goneNs === null || attempt.triedNs < goneNs);
    if (isRejected && !isTriedAgain) attempt.outcome = "rejected";
    if (isAcked) this.#onAck(attempt, ns);
  }

  #onAck(attempt: Attempt, ns: bigint): void {
    attempt.outcome = "acked";
    this.#acked += 1;
    if (attempt.groupId === "workers") {
      this.#memberCommits += 1;
      this.#committers.add(attempt.id.slice(0, attempt.id.lastIndexOf("-")));
    }
    const ageMs = (): number => Number(process.hrtime.bigint() - ns) / 1e6;
    if (this.#wanted?.isEnough() !== true || ageMs() > FRESH_MS) return;
    const { act } = this.#wanted;
    this.#wanted = null;
    act(ageMs);
  }
}

/** Parses a list such as "0:17,3:5" into a map from partition to offset. */
function offsetsOf(list: string): Map<number, number> {
  return new Map(
    list.split(",").map((entry) => {
      const [partition, offset] = entry.split(":");
      return [Number(partition), Number(offset)];
    }),
  );
}
