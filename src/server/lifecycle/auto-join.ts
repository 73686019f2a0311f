import { delay } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Voter } from "../../raft/core/voters.ts";
import type { RaftClient } from "../../raft/raft-client.ts";
import type { MetadataManager } from "./metadata-manager.ts";
import { ADD_RAFT_VOTER, REMOVE_RAFT_VOTER } from "../controller/quorum-commands.ts";

export interface AutoJoinDependencies {
  readonly raft: Pick<RaftClient, "quorum">;
  readonly metadata: Pick<MetadataManager, "submit">;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  /** Stops the auto-join loop when aborted. */
  readonly signal: AbortSignal;
}

/** Interval between two checks of the voter set. */
const INTERVAL_MS = 1_000;
/** Timeout for one request to the active controller. */
const TIMEOUT_MS = 10_000;

/**
 * Adds this controller to the voter set whenever it is not a voter
 * (`controller.quorum.auto.join.enable`, KIP-853). If its node id is a voter with a different
 * directory id, that disk was replaced, and the stale voter is removed first. Runs until `signal`
 * is aborted.
 */
export async function autoJoinQuorum(
  { raft, metadata, timers, logger, signal }: AutoJoinDependencies,
  { nodeId: voterId, directoryId: voterDirectoryId, endpoints }: Voter,
): Promise<void> {
  for (;;) {
    await delay(timers, INTERVAL_MS);
    if (signal.aborted) return;
    const voter = raft.quorum.voters.find(({ nodeId }) => nodeId === voterId);
    if (voter?.directoryId === voterDirectoryId) continue;
    try {
      if (voter !== undefined) {
        const lost = { clusterId: null, voterId, voterDirectoryId: voter.directoryId };
        await metadata.submit(REMOVE_RAFT_VOTER, lost, TIMEOUT_MS);
      }
      const joining = {
        clusterId: null,
        voterId,
        voterDirectoryId,
        listeners: [...endpoints],
        timeoutMs: TIMEOUT_MS,
        ackWhenCommitted: true,
      };
      await metadata.submit(ADD_RAFT_VOTER, joining, TIMEOUT_MS);
      logger.info({ voterId, voterDirectoryId }, "Joined the controller quorum as a voter");
    } catch (error) {
      // This node may not have caught up yet, or another voter change is in progress. The next
      // check retries.
      if (!(error instanceof KafkaError)) throw error;
      logger.debug(
        { error: error.errorName },
        `Cannot join the controller quorum yet: ${error.message}`,
      );
    }
  }
}
