// Scenarios with an error that the client library does not retry, so that the application's own error path runs.
import { FETCHES, isKillable, partitionOf, rebalance, WRITES } from "../steps/steps.ts";
import type { Scenario } from "../model/types.ts";

/** The size of a transaction marker. The topic must go on accepting those, or a transaction could never end. */
const MARKER_BYTES = 78;

export const ABORTED_TRANSACTION: Scenario = {
  description:
    "The group rebalances without the consumer just before its transaction's offset commit, so the transaction must abort.",
  estimatedMs: 6_000,
  apis: ["TxnOffsetCommit"],
  needs: ["admin"],
  stage: "restarting",
  isDefault: isKillable,
  // An exploration has this as an outcome of the request.
  isExplored: false,
  appliesTo: isKillable,
  async play(run, commit) {
    const subject = `The offset commit of ${JSON.stringify(commit.transactionalIds[0])}`;
    if (await run.timeOutSession(commit))
      run.log(`${subject} came just after its consumer had been removed from the group.`);
    else run.skip(`${subject} names no member of a group, so no rebalance can fail it.`);
    await run.allowTrafficUntilServed(commit);
  },
};

export const COMMIT_IN_REBALANCE: Scenario = {
  ...ABORTED_TRANSACTION,
  description: "An offset commit fails with REBALANCE_IN_PROGRESS, and the group rebalances.",
  apis: ["OffsetCommit"],
  needs: ["requests", "admin", "application"],
  async play(run, commit) {
    const [group = ""] = commit.groups;
    // Only a member of the classic protocol announces a session timeout.
    if (run.timeouts().sessionMs === 0 || !run.groups().some(({ name }) => name === group)) {
      run.skip("Only a member of a group with the classic protocol gets that error.");
      return;
    }
    await run.failRequest(commit, { action: "error", error: "REBALANCE_IN_PROGRESS" });
    run.log(
      `An offset commit of group ${JSON.stringify(group)} failed with REBALANCE_IN_PROGRESS.`,
    );
    await rebalance(run, group);
  },
};

export const READ_REJECTION: Scenario = {
  description: "For three seconds, the fetches of a topic fail with TOPIC_AUTHORIZATION_FAILED.",
  apis: FETCHES,
  needs: ["requests", "application"],
  isFatal: true,
  isExplored: false,
  appliesTo: isKillable,
  async play(run, { api, topic, clientId }) {
    const error = "TOPIC_AUTHORIZATION_FAILED";
    run.log(`The fetches of ${topic} failed with ${error}.`);
    const sender = clientId ?? undefined;
    await run.failRequestsFor(3_000, [{ api, topic, clientId: sender, action: "error", error }]);
  },
};

export const RECORD_TOO_LARGE: Scenario = {
  description: "The topic's max.message.bytes is too low for one write.",
  estimatedMs: 3_000,
  apis: WRITES,
  needs: ["admin", "application"],
  isFatal: true,
  isDefault: isKillable,
  isExplored: isKillable,
  appliesTo: isKillable,
  async play(run, write) {
    const { topic } = write;
    if (topic === run.feed?.topic) {
      run.skip(`The limit of topic ${topic} stayed as it was, because the feed writes to it too.`);
      return;
    }
    await run.expectWriteError("MESSAGE_TOO_LARGE", async () => {
      // All other writes stay held. A Java producer would split and resend its batch for as long as the limit is low.
      const config = { "max.message.bytes": String(MARKER_BYTES) };
      await run.inject({ kind: "configure-topic", topic, config });
      await run.release(write);
      await run.waitForRequest(write, "response");
      await run.revertConfigs();
      run.log(`During one write to ${partitionOf(write)}, max.message.bytes was ${MARKER_BYTES}.`);
    });
  },
};
