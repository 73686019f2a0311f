// Scenarios in which writes fail or are slow although no node is killed or stopped.
import {
  failDisk,
  FETCHES,
  partitionOf,
  RETRY_WAIT_MS,
  spareNextWrite,
  waitsForIsr,
  WRITES,
} from "../steps/steps.ts";
import type { HeldRequest } from "../model/fault-target.ts";
import type { Scenario } from "../model/types.ts";

/** Well beyond the 3 seconds after which a leader with a stalled disk resigns. */
const DISK_STALL_MS = 6_000;
/** About the time in which a follower restarts, and beyond the deadline of a typical synchronous call. */
const BELOW_MIN_ISR_MS = 4_000;
const FULL_DISK_MS = 2_000;
const THROTTLE = { action: "throttle", delayMs: 800 } as const;
const THROTTLING_MS = 1_500;
const FAILED_WRITE_COUNT = 2;

export const LOST_ACK: Scenario = {
  description: "A write takes effect, and the connection closes before the acknowledgement.",
  estimatedMs: 500,
  apis: WRITES,
  needs: ["requests"],
  isBrief: true,
  isDefault: true,
  isQuick: true,
  // An exploration has this as the outcome lost-response of each write.
  isExplored: false,
  async play(run, write) {
    await run.failRequest(write, { action: "drop-response" });
    run.log(
      `Node ${write.leader} took a write to ${partitionOf(write)}, and disconnected before its response.`,
    );
    await spareNextWrite(run);
  },
};

export const RETRIABLE_ERRORS: Scenario = {
  description: "Two writes fail with NOT_LEADER_OR_FOLLOWER, and the write behind each succeeds.",
  estimatedMs: 1_000,
  apis: WRITES,
  needs: ["requests"],
  isBrief: true,
  isDefault: true,
  async play(run, first) {
    const error = "NOT_LEADER_OR_FOLLOWER";
    let write: HeldRequest | null = first;
    for (let count = 1; write !== null; count += 1) {
      await run.failRequest(write, { action: "error", error });
      run.log(`Node ${write.leader} rejected a write to ${partitionOf(write)} with ${error}.`);
      await spareNextWrite(run);
      write = count < FAILED_WRITE_COUNT ? await run.next(WRITES, RETRY_WAIT_MS) : null;
    }
  },
};

// Kafka fails the writes that wait for replication when the ISR falls below its minimum, although it has
// appended them (DelayedProduce), and rejects later ones until a follower is back (Partition.appendRecordsToLeader).
export const BELOW_MIN_ISR: Scenario = {
  description: "A write is stored but fails, and writes are then rejected for four seconds.",
  estimatedMs: 4_500,
  apis: WRITES,
  needs: ["requests"],
  isDefault: true,
  isQuick: true,
  async play(run, first) {
    if (!waitsForIsr(run, first)) return;
    await run.failRequest(first, {
      action: "error-after-effect",
      error: "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    });
    const endMs = run.elapsedMs() + BELOW_MIN_ISR_MS;
    for (
      let write;
      run.elapsedMs() < endMs &&
      (write = await run.next(WRITES, Math.ceil(endMs - run.elapsedMs()))) !== null;
    ) {
      await (write.isAcksAll
        ? run.failRequest(
            write,
            { action: "error", error: "NOT_ENOUGH_REPLICAS" },
            { scope: "request", isRepeated: true },
          )
        : run.release(write));
    }
    run.log(
      `Node ${first.leader} appended a write to ${partitionOf(first)} but failed it, and writes then lacked replicas for ${BELOW_MIN_ISR_MS} ms.`,
    );
  },
};

export const FULL_DISK: Scenario = {
  description: "The leader's writes to the partition fail with ENOSPC.",
  estimatedMs: 4_000,
  apis: WRITES,
  needs: ["disks"],
  async play(run, write) {
    await failDisk(run, write, { kind: "error", code: "ENOSPC" });
    run.log(`Node ${write.leader} had no disk space for ${partitionOf(write)}.`);
    await run.failRequestsFor(FULL_DISK_MS, []);
    // In the kafka profile, the leader has exited, and is replaced only when its session expires.
    await run.waitForFailover(write);
  },
};

export const SLOW_DISK: Scenario = {
  description: "The leader's writes to the partition stall for six seconds.",
  estimatedMs: 8_000,
  apis: WRITES,
  needs: ["disks"],
  async play(run, write) {
    await failDisk(run, write, { kind: "delay", ms: DISK_STALL_MS });
    run.log(
      `Node ${write.leader} took ${DISK_STALL_MS} ms for each write to ${partitionOf(write)}.`,
    );
    await run.failRequestsFor(DISK_STALL_MS, []);
  },
};

export const THROTTLING: Scenario = {
  description:
    "Writes and fetches exceed their quota: the responses have a throttle time, and the connections are muted.",
  estimatedMs: THROTTLING_MS + THROTTLE.delayMs,
  apis: [...WRITES, ...FETCHES],
  needs: ["requests"],
  async play(run) {
    run.log(`Writes and fetches were throttled by ${THROTTLE.delayMs} ms.`);
    await run.failRequestsFor(THROTTLING_MS, [
      { api: "Produce", ...THROTTLE },
      { api: "Fetch", ...THROTTLE },
    ]);
  },
};
