import { describe, expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { type ErrorName, KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import type { IsrChange } from "../../../src/replica/partition/isr-changes.ts";
import { StuckLeaders } from "../../../src/replica/stuck-leaders.ts";
import { assignmentOf, batch, Node, settle, TOPIC_ID } from "./support.ts";

const CLIENT = { requiredAcks: 1, origin: "client" } as const;
const GIVES_UP_MS = 3_500;

/** Node 1 leads t-0, and the controller answers so. */
async function led(outcome: ErrorName = "NEW_LEADER_ELECTED", members = [1, 2, 3], isDeaf = false) {
  const node = new Node();
  const partition = await node.lead({ replicas: members, isr: members });
  const alterIsr = vi.fn((changes: readonly IsrChange[]) =>
    Promise.resolve(changes.map(() => outcome)),
  );
  const brokers = { brokerEpoch: (id: number) => 10 * id, isActive: () => true };
  const { clock, replicas } = node;
  const replication = { alterIsr, brokers };
  const leaders = new StuckLeaders(
    { clock, replicas, replication, hasMetadataLogFailed: () => isDeaf, logger: SILENT_LOGGER },
    1,
  );
  const run = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 100) {
      clock.advance(100);
      await settle();
    }
  };
  return { node, partition, log: node.log(), alterIsr, leaders, run };
}

describe("a leader that cannot write (R13)", () => {
  test("asks for an ISR without itself when its disk has stood still for three seconds", async () => {
    const { partition, alterIsr, run } = await led();
    await run(GIVES_UP_MS);
    partition.append(batch(), CLIENT);
    await run(2_900);
    expect(alterIsr).not.toHaveBeenCalled();
    await run(GIVES_UP_MS - 2_900);
    const members = [2, 3].map((brokerId) => ({ brokerId, brokerEpoch: 10 * brokerId }));
    const { leaderEpoch, partitionEpoch } = partition.leadership;
    const proposal = { leaderEpoch, partitionEpoch, members };
    expect(alterIsr).toHaveBeenCalledExactlyOnceWith([
      { topicId: partition.topicId, partitionIndex: 0, proposal },
    ]);
  });

  test("leads on while its disk is slow, and writes", async () => {
    const { partition, log, alterIsr, run } = await led();
    partition.append(batch(), CLIENT);
    for (let written = 1; written < 10; written += 1) {
      partition.append(batch(), CLIENT);
      await run(2_000);
      log.makeSafe(written);
    }
    expect(alterIsr).not.toHaveBeenCalled();
  });

  test.each([
    ["there is no room", "ENOSPC"],
    ["too many files are open", "EMFILE"],
  ])("asks at once when %s, and not again soon where it is given back", async (_name, code) => {
    const { log, alterIsr, run } = await led();
    log.fail(code);
    await run(1_000);
    expect(alterIsr).toHaveBeenCalledOnce();
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledOnce();
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledTimes(2);
  });

  test("asks at once when a log cannot be opened, and not again soon, however often it is tried", async () => {
    const { node, alterIsr, run } = await led();
    node.logs.openError = new KafkaError("KAFKA_STORAGE_ERROR");
    const lead = (leaderEpoch: number) =>
      node.lead({ partitionIndex: 1, replicas: [1, 2], isr: [1, 2], leaderEpoch });
    await expect(lead(3)).rejects.toThrow(KafkaError);
    const followed = { ...assignmentOf({ partitionIndex: 1, leaderEpoch: 4 }), leaderId: 2 };
    // It is heard of before the answer comes.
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

  test("asks again soon where nobody else could lead yet", async () => {
    const { log, alterIsr, run, leaders } = await led("INELIGIBLE_REPLICA");
    log.fail("ENOSPC");
    await run(2_000);
    const { length } = alterIsr.mock.calls;
    expect(length).toBeGreaterThan(2);
    leaders.close();
    await run(2_000);
    expect(alterIsr).toHaveBeenCalledTimes(length);
  });

  test("asks for each in its turn where there are more than one request takes", async () => {
    const { node, alterIsr, run } = await led("INELIGIBLE_REPLICA");
    node.logs.openError = new KafkaError("KAFKA_STORAGE_ERROR");
    for (let partitionIndex = 1; partitionIndex <= 1_500; partitionIndex += 1) {
      const leading = node.lead({ partitionIndex, replicas: [1, 2], isr: [1, 2], leaderEpoch: 3 });
      await expect(leading).rejects.toThrow(KafkaError);
    }
    await run(2_000);
    const asked = alterIsr.mock.calls.flatMap(([changes]) => changes);
    expect(new Set(asked.map(({ partitionIndex }) => partitionIndex)).size).toBe(1_500);
  });

  test("asks at once when there is no room for the metadata, whatever there is for its log", async () => {
    const { alterIsr, run } = await led("NEW_LEADER_ELECTED", [1, 2], true);
    await run(20_000);
    expect(alterIsr).toHaveBeenCalledOnce();
  });

  test("asks until a new leader epoch begins when its log has healed without what followers may have", async () => {
    const { partition, log, alterIsr, run } = await led("NEW_LEADER_ELECTED", [1, 2]);
    partition.append(batch(), CLIENT);
    log.fail("ENOSPC");
    log.heal();
    await run(2_000);
    expect(alterIsr.mock.calls.length).toBeGreaterThan(2);
    expect(alterIsr.mock.lastCall?.[0]).toMatchObject([{ hasLostRecords: true }]);
  });

  test("asks nobody where it is the only replica, nor when its disk has failed (R9)", async () => {
    const alone = await led("NEW_LEADER_ELECTED", [1]);
    alone.log.fail("ENOSPC");
    await alone.run(GIVES_UP_MS);
    const failed = await led();
    failed.log.fail("EIO");
    await failed.run(GIVES_UP_MS);
    expect(alone.alterIsr).not.toHaveBeenCalled();
    expect(failed.alterIsr).not.toHaveBeenCalled();
  });
});
