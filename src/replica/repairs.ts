import type { Clock, Timer } from "../base/clock.ts";
import { type Disk, DiskError } from "../base/disk.ts";
import type { Logger } from "../base/logger.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { Log } from "../storage/log/log.ts";
import { isOutrun } from "../storage/cleaner/log-cleaner.ts";
import type { LogManager, PartitionId } from "../storage/manager/log-manager.ts";
import { repairLog } from "../storage/cleaner/log-repair.ts";
import type { DamagedStretch } from "../storage/segment/corruption.ts";
import type { FetchedBatches, FetchMissing } from "../storage/cleaner/segment-repair.ts";
import type { ReplicaManager } from "./manager.ts";
import type { AskedBatches } from "./missing-batches.ts";
import { Partition } from "./partition/partition.ts";

/** The other replicas of partitions, as far as a repair needs them. */
export interface RepairPeers {
  /** The brokers that have one and can be asked now; null: this node has not heard of the partition yet. */
  othersOf(id: PartitionId): readonly number[] | null;
  /** null: it does not have them, or does not answer. */
  fetch(brokerId: number, asked: AskedBatches): Promise<FetchedBatches | null>;
  /** Has another replica lead that has all that is committed; false: none can, or nobody knows. */
  resign(id: PartitionId): Promise<boolean>;
}

export interface RepairsDependencies {
  readonly replicas: Pick<ReplicaManager, "replica">;
  readonly logs: Pick<LogManager, "log" | "setDamageListener">;
  readonly peers: RepairPeers;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface DamagedLog {
  readonly id: PartitionId;
  timer: Timer | null;
  backoffMs: number;
  hasResigned: boolean;
  /** What was damaged when it was looked at last, and in which log. */
  known: { readonly log: Log; readonly damage: readonly DamagedStretch[] } | null;
}

/** Until the partition is served, and more of the damage is found. */
const FIRST_MS = 100;
const MAX_BACKOFF_MS = 30_000;

/**
 * R10, decision 0014: where something is damaged in a log of this node, another replica leads, if one can, and
 * what is damaged is fetched from whichever has it sound. It is tried for as long as there is damage.
 */
export class Repairs {
  readonly #dependencies: RepairsDependencies;
  /** By topic id and partition. */
  readonly #damaged = new Map<string, DamagedLog>();
  readonly #rounds = new Set<Promise<void>>();
  #isClosed = false;

  constructor(dependencies: RepairsDependencies) {
    this.#dependencies = dependencies;
    dependencies.logs.setDamageListener((id) => this.#onDamage(id));
  }

  /** Others may have what is damaged by now, or be able to lead: of all logs, or of those that are meant. */
  retry(isMeant: (id: PartitionId) => boolean = () => true): void {
    for (const damaged of this.#damaged.values()) {
      // What is looked at soon anyway must not be put off each time.
      const isLate = damaged.timer !== null && damaged.backoffMs > FIRST_MS;
      if (isLate && isMeant(damaged.id)) this.#lookAfter(damaged, FIRST_MS);
    }
  }

  /** Resolves when nothing is repaired any more. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { timer } of this.#damaged.values()) timer?.cancel();
    this.#damaged.clear();
    await Promise.all(this.#rounds);
  }

  #onDamage(id: PartitionId): void {
    const log = this.#dependencies.logs.log(id.topic, id.partitionIndex);
    // While it is being opened; its damage is told of again when it is.
    if (this.#isClosed || log === undefined) return;
    log.awaitsRepair = true;
    const key = `${id.topicId}-${id.partitionIndex}`;
    const known = this.#damaged.get(key);
    if (known === undefined) {
      const damaged = { id, timer: null, backoffMs: FIRST_MS, hasResigned: false, known: null };
      this.#damaged.set(key, damaged);
      this.#lookAfter(damaged, FIRST_MS);
    } else if (known.timer !== null) {
      this.#lookAfter(known, FIRST_MS);
    }
  }

  #lookAfter(damaged: DamagedLog, delayMs: number): void {
    if (this.#isClosed) return;
    damaged.timer?.cancel();
    damaged.backoffMs = delayMs;
    damaged.timer = this.#dependencies.clock.after(delayMs, () => {
      damaged.timer = null;
      const round = this.#look(damaged).finally(() => this.#rounds.delete(round));
      this.#rounds.add(round);
    });
  }

  async #look(damaged: DamagedLog): Promise<void> {
    const { id, backoffMs } = damaged;
    const log = await this.#damagedLog(damaged);
    if (this.#isClosed) return;
    if (log === null) {
      this.#damaged.delete(`${id.topicId}-${id.partitionIndex}`);
      return;
    }
    const others = this.#dependencies.peers.othersOf(id);
    if (others === null) {
      this.#lookAfter(damaged, FIRST_MS);
      return;
    }
    const damage = log.damage.length;
    await this.#maybeResign(damaged);
    await this.#repair(id, log, others);
    // All have been asked: whoever reads the rest is told that it is damaged.
    log.awaitsRepair = false;
    const hasHelped = log.damage.length < damage;
    this.#lookAfter(damaged, hasHelped ? FIRST_MS : Math.min(2 * backoffMs, MAX_BACKOFF_MS));
  }

  /** null: it is whole, or is not here (any more); who opens it again finds the damage again. */
  async #damagedLog(damaged: DamagedLog): Promise<Log | null> {
    const { logs, replicas } = this.#dependencies;
    const { id, known } = damaged;
    const log = logs.log(id.topic, id.partitionIndex);
    const replica = replicas.replica(id.topicId, id.partitionIndex);
    if (log === undefined || replica === undefined) return null;
    // It has moved to another directory, with its damage.
    if (known !== null && known.log !== log) await readAgain(log, known.damage);
    const { damage, failure } = log;
    damaged.known = { log, damage };
    if (failure === null && damage.length > 0) return log;
    // Nobody goes on with it, and a log that is full heals.
    log.awaitsRepair = false;
    return null;
  }

  /** Once for all that is found until the log is whole: another replica may be damaged, too, and give it back. */
  async #maybeResign(damaged: DamagedLog): Promise<void> {
    const { replicas, peers, logger } = this.#dependencies;
    const { topic, topicId, partitionIndex } = damaged.id;
    const replica = replicas.replica(topicId, partitionIndex);
    if (damaged.hasResigned || !(replica instanceof Partition) || !replica.isLeader) return;
    damaged.hasResigned = await peers.resign(damaged.id);
    if (!damaged.hasResigned) return;
    const facts = { topic, partitionIndex, leaderEpoch: replica.leaderEpoch };
    logger.warn(facts, "gave up leadership: the log is damaged, and another replica can lead");
  }

  async #repair(
    { topic, topicId, partitionIndex }: PartitionId,
    log: Log,
    others: readonly number[],
  ): Promise<void> {
    const { peers, logger } = this.#dependencies;
    for (const brokerId of others) {
      if (log.damage.length === 0 || this.#isClosed) return;
      const fetch: FetchMissing = (range, offset) =>
        peers.fetch(brokerId, { topicId, partitionIndex, range, offset });
      try {
        const repaired = await repairLog(this.#dependencies, log, fetch);
        if (repaired.length === 0) continue;
        const offsets = repaired.map(({ offset, endOffset }) => ({ offset, endOffset }));
        const facts = { topic, partitionIndex, brokerId, offsets, damageLeft: log.damage.length };
        logger.warn(facts, "damaged batches were repaired from another replica (R10)");
      } catch (error) {
        this.#refused(log, error);
        return;
      }
    }
  }

  /** It is tried again; a log that has failed is not looked at any more. */
  #refused(log: Log, error: unknown): void {
    const isExpected = isOutrun(error) || error instanceof KafkaError || error instanceof DiskError;
    if (!isExpected) throw error;
    const { directory } = log;
    this.#dependencies.logger.warn({ directory, error }, "the log could not be repaired yet");
  }
}

/** Who reads finds the damage. */
async function readAgain(log: Log, damage: readonly DamagedStretch[]): Promise<void> {
  for (const { offset } of damage) {
    const options = { offset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
    try {
      (await log.read(options)).release?.();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  }
}
