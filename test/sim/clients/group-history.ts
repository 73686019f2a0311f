import type { Rule } from "../../../src/sim/runtime/check-result.ts";

/**
 * An attempt to change a group's committed offset for one partition. `id` identifies the commit, or
 * is null for a deletion.
 */
export interface Write {
  readonly id: string | null;
  readonly sentAt: number;
  readonly sentMs: number;
  /**
   * The tick after which the write can no longer take effect, because it was acknowledged or its
   * coordinator restarted.
   */
  endedAt: number | null;
  outcome: "open" | "acked" | "rejected";
  readonly run: number;
}

/**
 * The context of a group member's request: its member id and generation, and the coordinator run
 * that it was sent to.
 */
export interface MemberRequest {
  readonly groupId: string;
  readonly memberId: string;
  readonly generationId: number;
  /** The tick at which the request was sent. See `GroupHistory.tick`. */
  readonly sentAt: number;
  readonly run: number;
}

interface Generation {
  readonly leader: string;
  readonly run: number;
  /**
   * Whether a member has received its assignment, which implies that the generation is in the log.
   */
  isDurable: boolean;
  /** The assignment of each member, keyed by `ownerOf` its id. */
  readonly assignments: Map<string, string>;
}

interface Seen {
  readonly at: number;
  readonly run: number;
  readonly generationId: number;
  readonly isDurable: boolean;
}

interface GroupState {
  readonly generations: Map<number, Generation>;
  readonly seen: Seen[];
  /**
   * The tick of the first response in this run that proves the group is loaded. Heartbeat responses
   * do not.
   */
  loadedAt: number;
  /** The newest member id of each static instance, and the tick at which it joined. */
  readonly current: Map<string, { readonly memberId: string; readonly at: number }>;
  readonly left: Map<string, number>;
}

export interface GroupHistoryOptions {
  readonly report: (rule: Rule, detail: string) => void;
  /** Whether a power loss may lose acknowledged commits. */
  readonly mayLose: boolean;
  readonly nowMs: () => number;
  /** Min time for which a committed offset is retained. */
  readonly retentionMs: number;
}

/**
 * Records the requests and responses of consumer group clients, and checks the invariants on
 * generations, assignments, fencing and committed offsets.
 *
 * Time is counted in ticks. Every client event gets its own tick, so events are totally ordered. A
 * "register" is one group's committed offset for one partition. A "run" is the time between two
 * restarts or failovers of the coordinator.
 */
export class GroupHistory {
  readonly #options: GroupHistoryOptions;
  readonly #registers = new Map<string, Write[]>();
  readonly #groups = new Map<string, GroupState>();
  /**
   * Generations from JoinGroup responses that span a failover, so that either coordinator may have
   * sent them.
   */
  readonly #joinedAcrossRuns = new Set<string>();
  #tick = 0;
  /** Number of coordinator starts and failovers so far. */
  #run = 0;
  readonly counts = { acked: 0, rejected: 0, reads: 0, generations: 0 };

  constructor(options: GroupHistoryOptions) {
    this.#options = options;
  }

  get run(): number {
    return this.#run;
  }

  /** Whether every acknowledged commit must survive. */
  get keepsAll(): boolean {
    return !this.#options.mayLose;
  }

  /** Advances the logical clock and returns the new tick. */
  tick(): number {
    this.#tick += 1;
    return this.#tick;
  }

  /**
   * Records a start of the coordinator's process. Writes in flight have either taken effect by now
   * or never will.
   */
  onStart(): void {
    this.#run += 1;
    const at = this.tick();
    for (const writes of this.#registers.values()) {
      for (const write of writes) {
        write.endedAt ??= at;
        if (this.#options.mayLose && write.outcome === "acked") write.outcome = "open";
      }
    }
    this.#forgetMembers();
  }

  /**
   * Records that another node became the coordinator. Writes sent to the previous one may still
   * take effect.
   */
  onFailover(): void {
    this.#run += 1;
    this.#forgetMembers();
  }

  startWrite(register: string, id: string | null): Write {
    const write: Write = {
      id,
      sentAt: this.tick(),
      sentMs: this.#options.nowMs(),
      endedAt: null,
      outcome: "open",
      run: this.#run,
    };
    const writes = this.#registers.get(register) ?? [];
    writes.push(write);
    this.#registers.set(register, writes);
    return write;
  }

  onAck(write: Write): void {
    this.counts.acked += 1;
    write.endedAt ??= this.tick();
    // If loss is allowed, a late acknowledgement from an earlier run guarantees nothing.
    if (!this.#options.mayLose || write.run === this.#run) write.outcome = "acked";
  }

  onRejection(write: Write): void {
    this.counts.rejected += 1;
    write.outcome = "rejected";
  }

  /**
   * Checks the result of an offset read that began at tick `startedAt`. It must be the last write
   * acknowledged before the read, or a concurrent or later one (invariant `acked-commit-survives`).
   * With `mayExpire`, an offset older than the retention time may also be missing.
   */
  onRead(
    register: string,
    id: string | null,
    startedAt: number,
    { mayExpire }: { readonly mayExpire: boolean },
  ): void {
    this.counts.reads += 1;
    const writes = this.#registers.get(register) ?? [];
    const candidates = writes.filter((write) => write.id === id && write.outcome !== "rejected");
    const begin = id === null ? [{ endedAt: 0 }] : [];
    const blockers = writes.filter(
      ({ outcome, endedAt }) => outcome === "acked" && (endedAt ?? Infinity) < startedAt,
    );
    const isAllowed = [...begin, ...candidates].some(
      ({ endedAt }) => !blockers.some(({ sentAt }) => sentAt > (endedAt ?? Infinity)),
    );
    if (isAllowed) return;
    if (id === null && mayExpire && blockers.every((write) => this.#isExpired(write))) return;
    const last = blockers.at(-1)?.id;
    const known = writes.some((write) => write.id === id);
    const why = known || id === null ? `${last} was acknowledged later` : "no such commit was made";
    this.#options.report(
      "acked-commit-survives",
      `OffsetFetch for ${register} returned commit ${id}, but ${why}`,
    );
  }

  #isExpired({ sentMs }: Write): boolean {
    return this.#options.nowMs() - sentMs >= this.#options.retentionMs;
  }

  /** Records a response that the coordinator can send only after it has loaded the group. */
  onServed({ groupId, run }: Pick<MemberRequest, "groupId" | "run">): void {
    const group = this.#group(groupId);
    if (run === this.#run && group.loadedAt === Infinity) group.loadedAt = this.tick();
  }

  /**
   * Checks a successful JoinGroup response (invariants `generation-increases` and
   * `one-assignment-per-generation`).
   */
  onJoined(request: MemberRequest, leaderId: string, isNewInstance: boolean): void {
    // A response from an earlier run says nothing about the current one.
    if (request.run !== this.#run) {
      this.#joinedAcrossRuns.add(`${request.groupId}/${request.generationId}`);
      return;
    }
    this.onServed(request);
    const { groupId, generationId, memberId, run } = request;
    const group = this.#group(groupId);
    const newest = this.#newestKnown(request);
    if (generationId < newest) {
      this.#options.report(
        "generation-increases",
        `${groupId}: a member joined generation ${generationId} after generation ${newest}`,
      );
    }
    const leader = ownerOf(leaderId);
    const existing = group.generations.get(generationId);
    const isSame = existing !== undefined && this.#isStillValid(existing);
    if (isSame && existing.leader !== leader) {
      const both = `${existing.leader} and ${leader}`;
      this.#options.report(
        "one-assignment-per-generation",
        `${groupId}: both ${both} are leaders of generation ${generationId}`,
      );
    }
    if (!isSame) {
      this.counts.generations += 1;
      const fresh = { leader, run, isDurable: false, assignments: new Map<string, string>() };
      group.generations.set(generationId, fresh);
    }
    const at = this.tick();
    group.seen.push({ at, run, generationId, isDurable: false });
    if (isNewInstance) group.current.set(ownerOf(memberId), { memberId, at });
  }

  /**
   * Checks the assignment in a successful SyncGroup response (invariants
   * `one-assignment-per-generation` and `static-member-keeps-assignment`).
   */
  onSynced(request: MemberRequest, assignment: string): void {
    if (request.run !== this.#run) return;
    const { groupId, generationId, memberId, run } = request;
    const group = this.#group(groupId);
    const generation = group.generations.get(generationId);
    if (generation === undefined) {
      if (this.#joinedAcrossRuns.has(`${groupId}/${generationId}`)) return;
      this.#options.report(
        "one-assignment-per-generation",
        `${groupId}: SyncGroup succeeded for generation ${generationId}, which no member joined`,
      );
      return;
    }
    generation.isDurable = true;
    group.seen.push({ at: this.tick(), run, generationId, isDurable: true });
    const owner = ownerOf(memberId);
    const [author] = assignment.split(" ");
    for (const [other, otherAssignment] of generation.assignments) {
      const isRight =
        other === owner
          ? otherAssignment === assignment
          : otherAssignment.split(" ", 1)[0] === author;
      if (isRight) continue;
      const rule =
        other === owner ? "static-member-keeps-assignment" : "one-assignment-per-generation";
      const text = `assignment "${assignment}" for ${owner} conflicts with "${otherAssignment}" for ${other}`;
      this.#options.report(rule, `${groupId}, generation ${generationId}: ${text}`);
    }
    if (assignment.split(" ")[1] !== owner) {
      this.#options.report(
        "one-assignment-per-generation",
        `${groupId}: ${owner} received another member's assignment "${assignment}"`,
      );
    }
    generation.assignments.set(owner, assignment);
  }

  /** Records a successful LeaveGroup response. */
  onLeft(request: MemberRequest): void {
    if (request.run === this.#run)
      this.#group(request.groupId).left.set(request.memberId, this.tick());
  }

  /**
   * Checks that the coordinator was right to accept a commit or heartbeat (invariants
   * `stale-commit-rejected` and `departed-member-rejected`).
   */
  onAccepted(request: MemberRequest, what: string): void {
    if (request.run !== this.#run) return;
    const { groupId, generationId, memberId, sentAt } = request;
    const group = this.#group(groupId);
    // The coordinator accepts all heartbeats while it is loading the group.
    if (what === "heartbeat" && !(sentAt > group.loadedAt)) return;
    if (what !== "heartbeat") this.onServed(request);
    const report = (rule: Rule, why: string): void => {
      this.#options.report(
        rule,
        `${groupId}: accepted a ${what} from ${memberId}, although ${why}`,
      );
    };
    const newest = this.#newestKnown(request);
    if (generationId < newest)
      report("stale-commit-rejected", `its generation ${generationId} is older than ${newest}`);
    if ((group.left.get(memberId) ?? Infinity) < sentAt)
      report("departed-member-rejected", "it had left the group");
    const current = group.current.get(ownerOf(memberId));
    if (current !== undefined && current.memberId !== memberId && current.at < sentAt) {
      report("stale-commit-rejected", `it was fenced by ${current.memberId}`);
    }
  }

  /** Clears the membership state that does not survive a coordinator restart or failover. */
  #forgetMembers(): void {
    for (const group of this.#groups.values()) {
      group.loadedAt = Infinity;
      group.current.clear();
      group.left.clear();
    }
  }

  /**
   * Returns the newest generation that was known when the request was sent and that is still valid.
   */
  #newestKnown({ groupId, sentAt }: MemberRequest): number {
    const { seen } = this.#group(groupId);
    const known = seen.filter((each) => each.at < sentAt && this.#isStillValid(each));
    return known.reduce((newest, { generationId }) => Math.max(newest, generationId), 0);
  }

  /**
   * Whether a generation is still valid. One that is not in the log is lost when its coordinator's
   * run ends.
   */
  #isStillValid({
    run,
    isDurable,
  }: {
    readonly run: number;
    readonly isDurable: boolean;
  }): boolean {
    return run === this.#run || (isDurable && !this.#options.mayLose);
  }

  #group(groupId: string): GroupState {
    let group = this.#groups.get(groupId);
    if (group === undefined) {
      group = {
        generations: new Map(),
        seen: [],
        loadedAt: Infinity,
        current: new Map(),
        left: new Map(),
      };
      this.#groups.set(groupId, group);
    }
    return group;
  }
}

/**
 * Returns the stable identity of a member: the instance id of a static member, whose member id
 * changes, or else the member id.
 */
export function ownerOf(memberId: string): string {
  return /^(static-\d+)-/.exec(memberId)?.[1] ?? memberId;
}
