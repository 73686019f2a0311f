// Chooses the advice for a record that did not arrive. If the facts support no specific change, the fix is empty.
import { READ_ONLY, SCHEMA_REGISTRY } from "../../../faults/model/dependency.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import type { ClientChange, Fix, GeneralChange } from "../results/cause.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { isGivenUp } from "../evidence/share-records.ts";
import { type NonDelivery, isConflict, isFailure } from "../results/non-delivery.ts";
import { clientFix, commitFix, generalFix, typicalProducer } from "./fix.ts";

/** The clients that have had the record, and the fault that has hit them. */
export interface InvolvedClients {
  readonly consumer?: string | null | undefined;
  readonly progress?: GroupProgress | undefined;
  readonly producer?: string | undefined;
  readonly fault?: RecordedFault | null;
}

/** The events that determine the fix by themselves, whatever the `ending` is. */
const BY_EVENT: Partial<Record<NonDelivery["event"], GeneralChange>> = {
  "second-attempt": "repeatable-work",
  overtaken: "allow-late-rows",
  replaced: "copy-records",
  "offset-gap": "allow-offset-gaps",
};

/** For each reason why a producer stopped retrying, the config to raise. */
const RETRY_LIMITS: Partial<Record<NonNullable<NonDelivery["retries"]>, ClientChange>> = {
  none: "retries",
  "used-up": "retries",
  "leader-down": "retries",
  "timed-out": "delivery-timeout",
};

/** The SQLSTATE classes "data exception" and "integrity constraint violation". */
const DATA_ERROR = /^2[23]...$/;

export function fixOf(evidence: Evidence, facts: NonDelivery, clients: InvolvedClients = {}): Fix {
  if (isGivenUp(facts.ending)) return fixOfQueue(facts);
  if (facts.isJoin === true) return generalFix("durable-state");
  if (facts.markedBy !== undefined) return generalFix("keep-stored");
  if (facts.ending === "exited") return fixOfExit(evidence, facts, clients);
  const changes = changesByEvent(facts);
  if (changes !== undefined) return generalFix(...changes);
  if (facts.stalls !== undefined) return fixOfStall(facts);
  return isFailure(facts)
    ? fixOfFailure(evidence, facts, clients)
    : fixOfDrop(evidence, facts, clients);
}

/** Returns undefined unless the event alone determines the fix. */
function changesByEvent({ event, error }: NonDelivery): GeneralChange[] | undefined {
  const change = BY_EVENT[event] ?? (isConflict(error) ? "repeatable-work" : undefined);
  if (change !== undefined) return [change];
  // A server that rejects a record for its content does so at each retry, so retrying would turn the loss into a stall.
  return DATA_ERROR.test(error ?? "") ? [] : undefined;
}

/** A dead-letter topic keeps what a share group gives up, but only a change to the worker gets the record processed. */
function fixOfQueue(facts: NonDelivery): Fix {
  const { limit, deadLetter } = facts.queue ?? {};
  const usual = limit?.endedBy === "lock-expiry" ? "finish-within-lock" : "retry-in-place";
  const isBesideInvalid = facts.event === "irregular-input";
  const changes = changesByEvent(facts) ?? [isBesideInvalid ? "reject-invalid" : usual];
  if (deadLetter?.state !== "copied") changes.push("dead-letters");
  return generalFix(...changes);
}

function fixOfExit(
  evidence: Evidence,
  facts: NonDelivery,
  { progress, producer, fault }: InvolvedClients,
): Fix {
  if (facts.releasedBy === "commit" && progress !== undefined) return commitFix(evidence, progress);
  if (facts.lastSeen === "stored" || facts.storedIn !== undefined) return generalFix("keep-stored");
  if (facts.releasedBy === "own-position") return generalFix("position-with-output");
  // A process that is killed cannot flush.
  if (fault?.kind === "application-crash") return generalFix("wait-for-ack");
  const clientId = producer ?? typicalProducer(evidence);
  return clientFix(evidence, clientId, ["flush-on-exit"], "wait-for-ack");
}

/** A commit that came before the failure is the first mistake, and no number of retries makes up for it. */
function fixOfFailure(evidence: Evidence, facts: NonDelivery, clients: InvolvedClients): Fix {
  const { call, releasedBy } = facts;
  const { consumer = null, producer = null } = clients;
  const early = releasedBy === "commit" ? clients.progress : undefined;
  if (facts.lastSeen === "transaction") return fixOfRollback(evidence, facts, consumer);
  if (call?.endpoint === SCHEMA_REGISTRY && consumer !== null)
    return clientFix(evidence, consumer, ["retry-schema-lookup"]);
  if (early) return commitFix(evidence, early, call ? "retry-or-stop" : "check-results");
  if (call !== undefined) return clientFix(evidence, consumer, ["retry-or-stop"]);
  return clientFix(evidence, producer, changesAfterFailedSend(facts));
}

function fixOfRollback(
  evidence: Evidence,
  { releasedBy }: NonDelivery,
  consumer: string | null,
): Fix {
  if (releasedBy === "own-position") return generalFix("position-with-output");
  const early = releasedBy === "commit" ? (["commit-after-processing"] as const) : [];
  return clientFix(evidence, consumer, early, "repeat-transaction");
}

/** Any number of retries can run out, so a config comes first only for a producer that has made none. */
function changesAfterFailedSend({ retries }: NonDelivery): ClientChange[] {
  const limit = retries && RETRY_LIMITS[retries];
  if (limit === undefined) return ["check-results"];
  return retries === "none" ? [limit, "check-results"] : ["check-results", limit];
}

function fixOfDrop(evidence: Evidence, facts: NonDelivery, { progress }: InvolvedClients): Fix {
  const { lastSeen, event, hasFewerOutputs, isInBacklog } = facts;
  if (facts.isNewest === true && progress) return commitFix(evidence, progress);
  if (lastSeen === "topic" || hasFewerOutputs === true) return generalFix();
  if (isInBacklog === true) return generalFix("drop-nothing", "keep-across-rebalance");
  if (event === "rebalance") return generalFix("keep-across-rebalance");
  if (event === "no-fault") return generalFix("drop-nothing");
  if (lastSeen !== "accepted") return generalFix();
  // Under acks=0, there is no acknowledgement to wait for.
  const clientId = typicalProducer(evidence);
  const lacksAcks = evidence.producers.ofClient(clientId).some(({ acks }) => acks.has(0));
  return clientFix(evidence, clientId, lacksAcks ? ["acks-all"] : [], "wait-for-ack");
}

function fixOfStall({ ending, error, stalls = [] }: NonDelivery): Fix {
  if (error === READ_ONLY && ending === "looping") return generalFix("discard-read-only");
  const hasEnded = ending === "silent" && stalls.every(({ downNode }) => downNode === undefined);
  return hasEnded ? generalFix("resume-or-exit") : generalFix();
}
