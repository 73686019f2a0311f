// Scenarios in which the cluster forgets a client, as it does after the client has been idle for long.
import {
  FETCHES,
  forServices,
  isKillable,
  partitionOf,
  RETRY_WAIT_MS,
  WRITES,
} from "../steps/steps.ts";
import type { TriggerApi } from "../model/fault-target.ts";
import type { Scenario } from "../model/types.ts";

/** The requests with which a transaction can begin. */
const TRANSACTION_STARTS: readonly TriggerApi[] = [
  "AddPartitionsToTxn",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "Produce",
];
/** How long clients get to notice the expiry. */
const REACTION_MS = 500;
/** Twice the time for which a fetch waits for records by default. Their locks begin within it. */
const LONG_POLL_MS = 1_000;
/** How long the retries behind a successful one may take. */
const RETRIES_MS = 200;

export const EXPIRED_PRODUCER_ID: Scenario = {
  description: "The partition forgets its producers, as after producer.id.expiration.ms.",
  estimatedMs: 500,
  apis: WRITES,
  needs: ["internals"],
  async play(run, first) {
    const { topic, partition } = first;
    // The first writes may be retries after an earlier fault. A real expiry is far too slow to meet those.
    await run.allowTrafficUntilServed(first);
    await run.allowTraffic(RETRIES_MS);
    const write = await run.next(WRITES, RETRY_WAIT_MS, { topic, partition });
    await run.inject({ kind: "expire-producers", topic, partition });
    run.log(`${partitionOf(first)} forgot its producers between two writes.`);
    // Until this write is stored, the leader could not detect a duplicate or a gap that another fault causes.
    if (write !== null) await run.allowTrafficUntilServed(write);
  },
};

export const EXPIRED_TRANSACTIONAL_ID: Scenario = {
  description:
    "The coordinator forgets a transactional id between two transactions, as after transactional.id.expiration.ms.",
  estimatedMs: 4_000,
  apis: ["EndTxn"],
  needs: ["internals"],
  // The error is fatal for some clients, and only a service is restarted.
  appliesTo: forServices,
  async play(run, { transactionalIds: [transactionalId = ""] }) {
    const endMs = run.elapsedMs() + RETRY_WAIT_MS;
    for (let start; (start = await run.next(TRANSACTION_STARTS, RETRY_WAIT_MS)) !== null;) {
      if (start.transactionalIds.includes(transactionalId) || run.elapsedMs() > endMs) break;
      await run.release(start);
    }
    await run.inject({ kind: "expire-transactional-id", transactionalId });
    run.log(`The transactional id ${JSON.stringify(transactionalId)} expired.`);
    await run.allowTraffic(REACTION_MS);
  },
};

export const TRANSACTION_TIMEOUT: Scenario = {
  description: "A transaction times out just before its producer ends it.",
  estimatedMs: 2_000,
  apis: ["EndTxn"],
  needs: ["admin"],
  isFatal: true,
  isDefault: isKillable,
  // An exploration has this as an outcome of each request in a transaction.
  isExplored: false,
  // The error is fatal for most clients, and only a service is restarted.
  appliesTo: forServices,
  async play(run, end) {
    const subject = `The transaction of ${JSON.stringify(end.transactionalIds[0])}`;
    if (await run.timeOutTransaction(end)) run.log(`${subject} timed out just before its end.`);
    else run.skip(`${subject} did not time out: it was not open, or its timeout exceeds a minute.`);
    await run.allowTrafficUntilServed(end);
  },
};

export const LOCK_EXPIRY: Scenario = {
  description:
    "A share consumer is frozen just as it acquires records, until their locks have expired.",
  estimatedMs: 35_000,
  stage: "restarting",
  apis: ["ShareFetch"],
  needs: ["admin", "application"],
  isDefault: forServices,
  appliesTo: forServices,
  async play(run, fetch) {
    // The held fetch then has records to acquire.
    await run.feed?.sendBurst(1, RETRY_WAIT_MS);
    const { lockMs = 0 } = fetch;
    if (await run.freezeApplication(fetch, lockMs + LONG_POLL_MS))
      run.log(`It was frozen for longer than a lock lasts, which is ${lockMs} ms.`);
  },
};

export const EXPIRED_SASL_SESSIONS: Scenario = {
  description:
    "All SASL sessions expire, so the brokers close each connection at its next request.",
  estimatedMs: 1_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["internals"],
  isDefault: forServices,
  appliesTo: ({ hasSasl }) => hasSasl,
  async play(run) {
    await run.inject({ kind: "expire-sessions" });
    run.log("The SASL sessions expired.");
    await run.allowTraffic(REACTION_MS);
  },
};
