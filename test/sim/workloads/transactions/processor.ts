import { randomBelow } from "../../../../src/base/random.ts";
import type { PolledRecord } from "../../../../src/sim/checker/operation.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { ClusterClient, partitionsOf, pick } from "../../../../src/sim/clients/cluster-client.ts";
import { pollOnce } from "../../../../src/sim/clients/consumer.ts";
import { RetryingClient, unlessFailed } from "../../../../src/sim/clients/retrying-client.ts";
import {
  type GroupMembership,
  TransactionalProducer,
  type TransactionWorld,
} from "../../../../src/sim/clients/transactional-producer.ts";
import type { TransactionChecks } from "./checks.ts";
import { INPUT, OUTPUT, type ProcessorOptions } from "./plan.ts";

export interface ProcessorWorld extends TransactionWorld {
  readonly checks: TransactionChecks;
  readonly isOver: () => boolean;
  /** Whether instances should stop aborting and stalling, so that the input is used up. */
  readonly isDraining: () => boolean;
}

const GROUP_ID = "processors";
const NO_MEMBER: GroupMembership = {
  groupId: GROUP_ID,
  generationIdOrMemberEpoch: -1,
  memberId: "",
  groupInstanceId: null,
};
const TO_GROUP = { kind: "group", key: GROUP_ID } as const;
/** Longer than a run, so that the member needs no heartbeats. */
const SESSION_TIMEOUT_MS = 900_000;
const MAX_PAUSE_MS = 300;

/**
 * Runs a consume-transform-produce application, which writes one output record per input record.
 * A new instance starts when the last one fails or stalls. A stalled one continues as a zombie.
 */
export async function runProcessor(
  world: ProcessorWorld,
  options: ProcessorOptions,
): Promise<void> {
  const instances: Promise<void>[] = [];
  while (!world.isOver()) {
    const suffix = options.fencesBy === "group" ? `.${instances.length}` : "";
    const transactionalId = `${options.transactionalId}${suffix}`;
    const strayOneIn = world.isDraining() ? null : options.strayOneIn;
    await new Promise<void>((onRetired) => {
      const instance = new Instance(world, { ...options, transactionalId, strayOneIn }, onRetired);
      instances.push(instance.run());
    });
    await world.sleep(world.config.retryBackoffMs);
  }
  await Promise.all(instances);
}

/** Fetches the processor's committed offset, and checks it. Throws RequestFailedError. */
export async function fetchInputOffset(
  { checks, random }: ProcessorWorld,
  client: RetryingClient,
  requireStable: boolean,
): Promise<number> {
  const minOffset = requireStable ? checks.ackedInputOffset : 0;
  const topics = [{ name: INPUT.topic, partitionIndexes: [INPUT.partitionIndex] }];
  const { groups } = await client.send({
    to: TO_GROUP,
    api: APIS.offsetFetch,
    version: pick(random, [8, 9]),
    body: { groupId: "", topics: [], groups: [{ groupId: GROUP_ID, topics }], requireStable },
    errorOf: ({ groups: [group] }) =>
      group?.errorCode || group?.topics[0]?.partitions[0]?.errorCode,
    expectedErrors: [],
  });
  const { committedOffset = -1, metadata = null } = groups[0]?.topics[0]?.partitions[0] ?? {};
  const offset = Math.max(0, Number(committedOffset));
  checks.onOffsetFetched({ offset, minOffset, writeId: committedOffset < 0 ? null : metadata });
  return offset;
}

/** One instance of the application. It exits at the first failure, and calls `onRetired` to get a successor. */
class Instance {
  readonly #world: ProcessorWorld;
  readonly #options: ProcessorOptions;
  readonly #onRetired: () => void;
  readonly #producer: TransactionalProducer;
  readonly #groupClient: RetryingClient;
  readonly #fetchClient: ClusterClient;
  #member = NO_MEMBER;
  #offset = 0;
  #isZombie = false;

  constructor(world: ProcessorWorld, options: ProcessorOptions, onRetired: () => void) {
    this.#world = world;
    this.#options = options;
    this.#onRetired = onRetired;
    this.#producer = new TransactionalProducer(world, options);
    this.#groupClient = new RetryingClient(world, options.transactionalId);
    this.#fetchClient = new ClusterClient(world, options.transactionalId);
  }

  async run(): Promise<void> {
    await unlessFailed(this.#process());
    this.#fetchClient.close();
    this.#onRetired();
    await Promise.all([this.#producer.close(), this.#groupClient.close()]);
  }

  async #process(): Promise<void> {
    const { random, sleep, isOver, checks } = this.#world;
    await this.#producer.init();
    if (this.#options.fencesBy === "group") this.#member = await this.#join();
    this.#offset = await fetchInputOffset(this.#world, this.#groupClient, true);
    while (!isOver() && !this.#isZombie && !this.#producer.needsInit) {
      const offset = this.#offset;
      const { error, records, nextOffset } = await pollOnce(this.#world, this.#fetchClient, {
        process: this.#options.transactionalId,
        position: { offset, ...INPUT },
        maxWaitMs: 500,
      });
      if (error === "NONE") checks.onRead(INPUT, { offset, endOffset: nextOffset, records });
      if (records.length > 0) await this.#transform(records, nextOffset);
      else if (error === "NONE") this.#offset = nextOffset;
      await sleep(randomBelow(random, MAX_PAUSE_MS));
    }
  }

  async #transform(inputs: readonly PolledRecord[], nextOffset: number): Promise<void> {
    const { random, transactions, isDraining, checks } = this.#world;
    const transaction = this.#producer.begin();
    await this.#maybeStall();
    const values = inputs.map(({ offset }) => transactions.addWrite(transaction, offset));
    await this.#producer.produce(pick(random, partitionsOf([OUTPUT])), values);
    await this.#maybeStall();
    await this.#producer.commitOffset(this.#member, INPUT, {
      committedOffset: nextOffset,
      committedMetadata: transactions.addWrite(transaction),
    });
    await this.#maybeStall();
    if (!isDraining() && randomBelow(random, 5) === 0) {
      await this.#producer.end(transaction, "abort");
      return;
    }
    await this.#producer.end(transaction, "commit");
    checks.onInputOffsetAcked(nextOffset);
    this.#offset = nextOffset;
  }

  async #maybeStall(): Promise<void> {
    const { random, sleep, isDraining } = this.#world;
    if (this.#isZombie || isDraining() || randomBelow(random, 12) > 0) return;
    this.#isZombie = true;
    this.#onRetired();
    await sleep(randomBelow(random, 1_000));
  }

  /** Joins as the group's only static member, which fences the previous instance. */
  async #join(): Promise<GroupMembership> {
    const identity = { groupId: GROUP_ID, groupInstanceId: "processor" };
    const expectedErrors = [
      "FENCED_INSTANCE_ID",
      "UNKNOWN_MEMBER_ID",
      "ILLEGAL_GENERATION",
      "REBALANCE_IN_PROGRESS",
    ] as const;
    const { generationId, memberId } = await this.#groupClient.send({
      to: TO_GROUP,
      api: APIS.joinGroup,
      version: 5,
      body: {
        sessionTimeoutMs: SESSION_TIMEOUT_MS,
        rebalanceTimeoutMs: 1_000,
        memberId: "",
        protocolType: "processor",
        protocols: [{ name: "all", metadata: Buffer.alloc(0) }],
        ...identity,
      },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors,
    });
    const assignments = [{ memberId, assignment: Buffer.from(INPUT.key) }];
    await this.#groupClient.send({
      to: TO_GROUP,
      api: APIS.syncGroup,
      version: 3,
      body: { generationId, memberId, assignments, ...identity },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors,
    });
    return { generationIdOrMemberEpoch: generationId, memberId, ...identity };
  }
}
