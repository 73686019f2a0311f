import { type Random, randomBelow } from "../../../base/random.ts";
import type { CellFault } from "../../../lab/matrix/cells.ts";
import {
  allowedAnomalies,
  type TransactionObservation,
  type TransactionRow,
} from "../../../lab/matrix/transactions.ts";
import type { RunHistory } from "../../../lab/matrix/results.ts";
import type { Profile } from "../../../server/config/profiles.ts";
import { APIS } from "../../../protocol/apis.ts";
import { TRANSACTION_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import { partitionsOf, type TopicPartition } from "../../clients/cluster-client.ts";
import { SimConsumer } from "../../clients/consumer.ts";
import { FINAL_READER } from "../../clients/recorder.ts";
import { RetryingClient, unlessFailed } from "../../clients/retrying-client.ts";
import { TransactionHistory } from "../../clients/transaction-history.ts";
import { TransactionalProducer } from "../../clients/transactional-producer.ts";
import {
  CONVERGENCE_MS,
  isInSync,
  isQuorumConverged,
  until,
  waitFor,
} from "../../cluster/convergence.ts";
import type { ClusterPlan } from "../../cluster/plan.ts";
import { TopicAdmin } from "../../cluster/topic-admin.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { BROKER_IDS, inject } from "./faults.ts";
import { LeaderHistory } from "./leader-history.ts";
import { clusterPlanOf } from "./scenario.ts";

/** Every transaction writes to both topics. */
const TOPICS = ["debits", "credits"].map((name) => ({ name, partitionCount: 1 }));
const TIMEOUT_MS = 2_000;
const TIMEOUT_SCAN_MS = 500;
/** A transaction that is open this long after the last write in a healthy cluster is hanging. */
const HANGING_MS = TIMEOUT_MS + TIMEOUT_SCAN_MS + 5_000;
/** A producer that cannot commit for this long in a healthy cluster is blocked. */
const BLOCKED_MS = 20_000;

/** The observations of a run, with the leaders of the first topic and the acknowledged commits. */
export interface TransactionOutcome extends TransactionObservation, RunHistory {
  readonly commits: readonly { readonly ackedMs: number; readonly isLost: boolean }[];
}

/** The cluster of the other rows, with the transactions' topics instead of one topic per row. */
export function transactionClusterOf(
  row: TransactionRow,
  {
    fault,
    seed,
    profile,
  }: { readonly fault: CellFault; readonly seed: number; readonly profile: Profile },
): ClusterPlan {
  const plan = clusterPlanOf({
    profile,
    fault,
    startIsr: 3,
    isElrEnabled: true,
    isSlow: false,
    topics: [],
  });
  const [leader, first, last] = BROKER_IDS;
  const topic = (name: string, leaderId: number, flushes: boolean) => ({
    name,
    partitionCount: 1,
    replicationFactor: 3,
    replicas: [...new Set([leaderId, ...BROKER_IDS])],
    config: { "min.insync.replicas": "2", ...(flushes && { "flush.messages": "1" }) },
  });
  return {
    ...plan,
    config: {
      ...plan.config,
      "transaction.state.log.num.partitions": "1",
      "transaction.abort.timed.out.transaction.cleanup.interval.ms": String(TIMEOUT_SCAN_MS),
    },
    topics: [
      ...TOPICS.map(({ name }, index) =>
        topic(name, index === 0 ? leader : first, row.flushesTopics),
      ),
      // The faulty node is also the coordinator in half of the runs.
      topic(TRANSACTION_STATE_TOPIC, seed % 2 === 1 ? leader : last, row.flushesStateLog),
    ],
    clients: { ...plan.clients, isolation: "read_committed" },
    mayLose: allowedAnomalies(row, fault.kind).length > 0,
    // Pages are written back during the run, so that the logs lose tails and not everything.
    writebackAgeMs: seed % 4 < 2 ? 300 : plan.writebackAgeMs,
  };
}

/**
 * Injects one fault at the moment at which a commit is acknowledged. Of two producers per protocol,
 * one continues afterwards and the other never returns.
 */
export class TransactionMatrixScenario {
  readonly #world: ClusterWorld;
  readonly #random: Random;
  readonly #history = new TransactionHistory();
  readonly #leaders: LeaderHistory;
  readonly #commits: { readonly ackedMs: number; readonly writeIds: readonly string[] }[] = [];
  #onCommit: () => void = () => undefined;
  #hasFaulted = false;

  constructor(world: ClusterWorld, random: Random) {
    this.#world = world;
    this.#random = random;
    this.#leaders = new LeaderHistory(world);
  }

  async run(fault: CellFault, profile: Profile): Promise<TransactionOutcome> {
    const world = this.#world;
    for (const node of world.nodes) world.start(node);
    await until(world, isQuorumConverged, "all brokers to be registered");
    await new TopicAdmin(world, "admin").createAll();
    await until(world, isInSync, "the new topics to be in sync");
    const producers = (["classic", "v2"] as const).map((protocol) => ({
      returning: this.#producer(`${protocol}-returning`, protocol),
      leaving: this.#producer(`${protocol}-leaving`, protocol),
    }));
    const all = producers.flatMap(({ returning, leaving }) => [returning, leaving]);
    const written = Promise.all(all.map((producer) => this.#writeUntilFault(producer)));
    await this.#waitForRandomCommit();
    this.#hasFaulted = true;
    const faultMs = world.clock.nowMs;
    world.result.logEvent(`injected ${fault.kind}`);
    const topics = world.plan.topics.map(({ name }) => name);
    await inject({ world, random: this.#random.fork("fault"), profile, topics }, fault);
    world.rpc.links.healAll();
    const faultEndMs = world.clock.nowMs;
    await written;
    await until(world, isInSync, "all replicas to be in sync again");
    const results = await Promise.all(
      producers.map(({ returning }) => this.#commitAgain(returning)),
    );
    await Promise.all(all.map((producer) => producer.close()));
    await waitFor(world, () => this.#isStable(), HANGING_MS);
    let hangingCount = 0;
    for (const partition of partitionsOf(TOPICS))
      hangingCount += await this.#abortHanging(partition);
    const read = await this.#readBack();
    return {
      faultMs,
      faultEndMs,
      leaders: this.#leaders.of("debits"),
      commits: this.#commits.map(({ ackedMs, writeIds }) => ({
        ackedMs,
        isLost: !writeIds.every((id) => read.has(id)),
      })),
      transactions: this.#history.transactions,
      read,
      hangingCount,
      blockedCount: results.filter((hasCommitted) => !hasCommitted).length,
    };
  }

  #producer(transactionalId: string, protocol: "classic" | "v2"): TransactionalProducer {
    return new TransactionalProducer(
      { ...this.#world.clientWorld(transactionalId), transactions: this.#history },
      { transactionalId, protocol, timeoutMs: TIMEOUT_MS, strayOneIn: null, fencesStrays: true },
    );
  }

  async #writeUntilFault(producer: TransactionalProducer): Promise<void> {
    while (!this.#hasFaulted) {
      const outcome = randomBelow(this.#random, 3) === 0 ? "abort" : "commit";
      await unlessFailed(this.#transact(producer, () => (this.#hasFaulted ? null : outcome)));
      await this.#world.sleep(randomBelow(this.#random, 60));
    }
  }

  /** Returns whether the producer could commit a transaction. */
  async #commitAgain(producer: TransactionalProducer): Promise<boolean> {
    const { clock } = this.#world;
    const deadlineMs = clock.nowMs + BLOCKED_MS;
    while (clock.nowMs < deadlineMs) {
      const attempt = producer.init().then(() => this.#transact(producer, () => "commit"));
      if ((await unlessFailed(attempt)) !== null) return true;
      await this.#world.sleep(100);
    }
    return false;
  }

  /** Writes to both topics, and then ends the transaction as `decide` says. Null abandons it. */
  async #transact(
    producer: TransactionalProducer,
    decide: () => "commit" | "abort" | null,
  ): Promise<void> {
    if (producer.needsInit) await producer.init();
    const transaction = producer.begin();
    for (const partition of partitionsOf(TOPICS))
      await producer.produce(partition, [this.#history.addWrite(transaction)]);
    const outcome = decide();
    if (outcome !== null) await producer.end(transaction, outcome);
    if (outcome !== "commit") return;
    const writeIds = transaction.writes.map(({ id }) => id);
    this.#commits.push({ ackedMs: this.#world.clock.nowMs, writeIds });
    this.#onCommit();
  }

  /** Resolves in the event in which a producer learns that a randomly chosen commit succeeded. */
  #waitForRandomCommit(): Promise<void> {
    const count = 6 + randomBelow(this.#random, 12);
    return new Promise((resolve) => {
      this.#onCommit = () => {
        if (this.#history.committedCount >= count) resolve();
      };
    });
  }

  /** Whether no replica of the topics has an open transaction. */
  #isStable(): boolean {
    const world = this.#world;
    return partitionsOf(TOPICS).every((partition) =>
      world.brokers.every((node) => {
        const replica = world.replica(node, partition);
        return replica?.log.firstUnstableOffset(replica.highWatermark) === null;
      }),
    );
  }

  /** Aborts the partition's open transactions as `kafka-transactions abort` does, and counts them. */
  async #abortHanging(partition: TopicPartition): Promise<number> {
    const client = new RetryingClient(this.#world.clientWorld("operator"), "operator");
    const to = { kind: "leader", partition } as const;
    const topics = [{ name: partition.topic, partitionIndexes: [partition.partitionIndex] }];
    const described = await client.send({
      to,
      api: APIS.describeProducers,
      version: 0,
      body: { topics },
      errorOf: (response) => response.topics[0]?.partitions[0]?.errorCode,
      expectedErrors: [],
    });
    const { activeProducers = [] } = described.topics[0]?.partitions[0] ?? {};
    const hanging = activeProducers.filter(
      ({ currentTxnStartOffset }) => currentTxnStartOffset >= 0,
    );
    for (const { producerId, producerEpoch, coordinatorEpoch } of hanging) {
      this.#world.result.logEvent(`${partition.key}: aborting producer ${producerId}`);
      const producer = { producerId: Number(producerId), producerEpoch, coordinatorEpoch };
      await client.send({
        to,
        api: APIS.writeTxnMarkers,
        version: 1,
        body: { markers: [{ transactionResult: false, topics, ...producer }] },
        errorOf: ({ markers }) => markers[0]?.topics[0]?.partitions[0]?.errorCode,
        expectedErrors: [],
      });
    }
    await client.close();
    return hanging.length;
  }

  /** Reads both topics up to their high watermarks, which fails while a transaction is open. */
  async #readBack(): Promise<ReadonlySet<string>> {
    const world = { ...this.#world.clientWorld(FINAL_READER), topics: TOPICS };
    await new SimConsumer(world, { name: FINAL_READER }).readAll(CONVERGENCE_MS);
    const records = partitionsOf(TOPICS).flatMap(({ key }) =>
      world.history.polledBy(FINAL_READER, key),
    );
    return new Set(records.map(({ value }) => value));
  }
}
