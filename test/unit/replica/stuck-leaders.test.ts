import { describe, expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { type ErrorName, KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import type { IsrChange } from "../../../src/replica/partition/isr-changes.ts";
import { StuckLeaders } from "../../../src/replica/stuck-leaders.ts";
import { settle } from "../../support/manual-clock.ts";
import { assignmentOf, batch, Node, TOPIC_ID } from "./support.ts";

const CLIENT = { requiredAcks: 1, origin: "client" } as const;
const RESIGN_AFTER_MS = 3_500;

/**
 * Starts broker 1 as the leader of t-0, with a controller that responds to AlterPartition with
 * `outcome`.
 */
async function startLeader(
  outcome: ErrorName = "NEW_LEADER_ELECTED",
  members = [1, 2, 3],
  hasMetadataLogFailed = false,
  ignoresDiskStalls = false,
) {
  const node = new Node();
  const partition = await node.lead({ replicas: members, isr: members });
  const alterIsr = vi.fn((changes: readonly IsrChange[]) =>
    Promise.resolve(changes.map(() => outcome)),
  );
  const brokers = { brokerEpoch: (id: number) => 10 * id, isActive: () => true };
  const { clock, replicas } = node;
  const replication = { alterIsr, brokers };
  const disk = { oldestPendingWrite: vi.fn(() => 1) };
  const leaders = new StuckLeaders(
    {
      clock,
      disk,
      replicas,
      replication,
      hasMetadataLogFailed: () => hasMetadataLogFailed,
      ignoresDiskStalls,
      needsBestLogElection: () => false,
      logger: SILENT_LOGGER,
    },
    1,
  );
  const run = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 100) {
      clock.advanceSync(100);
      await settle();
    }
  };
  return { node, partition, log: node.log(), disk, alterIsr, leaders, run };
}

describe("StuckLeaders", () => {
  test("proposes an ISR without itself after its disk has stalled for three seconds", async () => {
    const { partition, alterIsr, run } = await startLeader();
    await run(RESIGN_AFTER_MS);
    partition.append(batch(), CLIENT);
    await run(2_900);
    expect(alterIsr).not.toHaveBeenCalled();
    await run(RESIGN_AFTER_MS - 2_900);
    const members = [2, 3].map((brokerId) => ({ brokerId, brokerEpoch: 10 * brokerId }));
    const { leaderEpoch, partitionEpoch } = partition.leadership;
    const proposal = { leaderEpoch, partitionEpoch, members };
    expect(alterIsr).toHaveBeenCalledExactlyOnceWith([
      { topicId: partition.topicId, partitionIndex: 0, proposal },
    ]);
  });

  test("stays the leader while its disk stalls with the kafka profile", async () => {
    const { partition, alterIsr, run } = await startLeader(undefined, undefined, false, true);
    partition.append(batch(), CLIENT);
    await run(3 * RESIGN_AFTER_MS);
    expect(alterIsr).not.toHaveBeenCalled();
  });

  test("does not mistake a shortage of CPU for a stalled disk, but resigns if the stall lasts", async () => {
    const { node, partition, alterIsr } = await startLeader();
    const starve = async (seconds: number): Promise<void> => {
      for (let second = 0; second < seconds; second += 1) await node.clock.jump(1_000);
    };
    partition.append(batch(), CLIENT);
    await starve(30);
    expect(alterIsr).not.toHaveBeenCalled();
    await starve(70);
    expect(alterIsr).toHaveBeenCalledOnce();
  });

  test("waits behind other partitions only while the log directory completes its oldest writes", async () => {
    const { partition, disk, alterIsr, run } = await startLeader();
    partition.append(batch(), CLIENT);
    for (let id = 2; id < 10; id += 1) {
      await run(2_000);
      disk.oldestPendingWrite.mockReturnValue(id);
    }
    expect(alterIsr).not.toHaveBeenCalled();
    await run(RESIGN_AFTER_MS);
    expect(alterIsr).toHaveBeenCalledOnce();
  });

  test("keeps leading while its disk is slow but making progress", async () => {
    const { partition, log, alterIsr, run } = await startLeader();
    partition.append(batch(), CLIENT);
    for (let written = 1; written < 10; written += 1) {
      partition.append(batch(), CLIENT);
      await run(2_000);
      log.makeSafe(written);
    }
    expect(alterIsr).not.toHaveBeenCalled();
  });

  test.each([
    ["the disk is full", "ENOSPC"],
    ["too many files are open", "EMFILE"],
  ])("resigns at once when %s, then backs off if leadership returns", async (_name, code) => {
    const { log, alterIsr, run } = await startLeader();
    log.fail(code);
    await run(1_000);
    expect(alterIsr).toHaveBeenCalledOnce();
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledOnce();
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledTimes(2);
  });

  test("resigns at once when a log cannot be opened, then backs off across further attempts", async () => {
    const { node, alterIsr, run } = await startLeader();
    node.logs.openError = new KafkaError("KAFKA_STORAGE_ERROR");
    const lead = (leaderEpoch: number) =>
      node.lead({ partitionIndex: 1, replicas: [1, 2], isr: [1, 2], leaderEpoch });
    await expect(lead(3)).rejects.toThrow(KafkaError);
    const followed = { ...assignmentOf({ partitionIndex: 1, leaderEpoch: 4 }), leaderId: 2 };
    // The metadata update arrives before the AlterPartition response.
    alterIsr.mockImplementationOnce(async () => {
      await expect(node.replicas.becomeFollower({ ...followed, isInSync: false })).rejects.toThrow(
        KafkaError,
      );
      return ["NEW_LEADER_ELECTED"];
    });
    await run(1_000);
    const members = [{ brokerId: 2, brokerEpoch: 20 }];
    const proposal = { leaderEpoch: 3, partitionEpoch: 0, members };
    expect(alterIsr).toHaveBeenCalledExactlyOnceWith([
      { topicId: TOPIC_ID, partitionIndex: 1, proposal },
    ]);
    await run(40_000);
    expect(alterIsr).toHaveBeenCalledOnce();
    await expect(lead(5)).rejects.toThrow(KafkaError);
    await run(1_000);
    expect(alterIsr).toHaveBeenCalledTimes(2);
    await expect(lead(7)).rejects.toThrow(KafkaError);
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledTimes(2);
  });

  test("retries soon if no other replica can lead yet", async () => {
    const { log, alterIsr, run, leaders } = await startLeader("INELIGIBLE_REPLICA");
    log.fail("ENOSPC");
    await run(2_000);
    const { length } = alterIsr.mock.calls;
    expect(length).toBeGreaterThan(2);
    leaders.close();
    await run(2_000);
    expect(alterIsr).toHaveBeenCalledTimes(length);
  });

  test("rotates through the partitions when they exceed one request", async () => {
    const { node, alterIsr, run } = await startLeader("INELIGIBLE_REPLICA");
    node.logs.openError = new KafkaError("KAFKA_STORAGE_ERROR");
    for (let partitionIndex = 1; partitionIndex <= 1_500; partitionIndex += 1) {
      const leading = node.lead({ partitionIndex, replicas: [1, 2], isr: [1, 2], leaderEpoch: 3 });
      await expect(leading).rejects.toThrow(KafkaError);
    }
    await run(2_000);
    const requested = alterIsr.mock.calls.flatMap(([changes]) => changes);
    expect(new Set(requested.map(({ partitionIndex }) => partitionIndex)).size).toBe(1_500);
  });

  test("resigns at once when the metadata log has failed, even if its own log is healthy", async () => {
    const { alterIsr, run } = await startLeader("NEW_LEADER_ELECTED", [1, 2], true);
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledOnce();
  });

  test("keeps asking for a new leader epoch after losing records that followers may have", async () => {
    const { partition, log, alterIsr, run } = await startLeader("NEW_LEADER_ELECTED", [1, 2]);
    partition.append(batch(), CLIENT);
    log.fail("ENOSPC");
    log.recover();
    await run(2_000);
    expect(alterIsr.mock.calls.length).toBeGreaterThan(2);
    expect(alterIsr.mock.lastCall?.[0]).toMatchObject([{ hasLostRecords: true }]);
  });

  test("does not resign as the only replica, or after an I/O error", async () => {
    const alone = await startLeader("NEW_LEADER_ELECTED", [1]);
    alone.log.fail("ENOSPC");
    await alone.run(RESIGN_AFTER_MS);
    const failed = await startLeader();
    failed.log.fail("EIO");
    await failed.run(RESIGN_AFTER_MS);
    expect(alone.alterIsr).not.toHaveBeenCalled();
    expect(failed.alterIsr).not.toHaveBeenCalled();
  });
});
