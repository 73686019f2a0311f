// Chooses the fix for the principle that a fate shows to be broken. Without evidence, it has no changes.
import { SCHEMA_REGISTRY } from "../../faults/dependency.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import type { ClientChange, Fix, GeneralChange } from "../cause.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type Fate, isConflict, isFailure } from "../fate.ts";
import { clientFix, commitFix, generalFix, typicalProducer } from "./fix.ts";

/** The clients that have had the record, and the fault that has hit them. */
export interface Holders {
  readonly consumer?: string | null | undefined;
  readonly progress?: GroupProgress | undefined;
  readonly producer?: string | undefined;
  readonly fault?: LedgerFault | null;
}

/** The events that show the same mistake however they end. */
const BY_EVENT: Partial<Record<Fate["event"], GeneralChange>> = {
  "second-attempt": "repeatable-work",
  overtaken: "allow-late-rows",
  replaced: "copy-records",
  "offset-gap": "allow-offset-gaps",
};

/** The config that has ended a producer's attempts. */
const RETRY_LIMITS: Partial<Record<NonNullable<Fate["retries"]>, ClientChange>> = {
  none: "retries",
  "used-up": "retries",
  "timed-out": "delivery-timeout",
};

/** The SQLSTATE classes "data exception" and "integrity constraint violation". */
const DATA_ERROR = /^2[23]...$/;

export function fixOf(evidence: Evidence, fate: Fate, holders: Holders = {}): Fix {
  if (fate.isJoin === true) return generalFix("durable-state");
  if (fate.markedBy !== undefined) return generalFix("keep-stored");
  if (fate.ending === "exited") return fixOfExit(evidence, fate, holders);
  const change = BY_EVENT[fate.event] ?? (isConflict(fate.error) ? "repeatable-work" : undefined);
  if (change !== undefined) return generalFix(change);
  // A server that rejects a record for its content does so at each retry, so retrying would turn the loss into a stall.
  if (DATA_ERROR.test(fate.error ?? "")) return generalFix();
  if (fate.stalls !== undefined) return fixOfStall(fate);
  return isFailure(fate) ? fixOfFailure(evidence, fate, holders) : fixOfDrop(evidence, fate);
}

function fixOfExit(evidence: Evidence, fate: Fate, { progress, producer, fault }: Holders): Fix {
  if (fate.releasedBy === "commit" && progress !== undefined) return commitFix(evidence, progress);
  if (fate.lastSeen === "stored") return generalFix("keep-stored");
  if (fate.releasedBy === "own-position") return generalFix("position-with-output");
  // A process that is killed cannot flush.
  if (fault?.kind === "application-crash") return generalFix("wait-for-ack");
  const clientId = producer ?? typicalProducer(evidence);
  return clientFix(evidence, clientId, ["flush-on-exit"], "wait-for-ack");
}

function fixOfFailure(evidence: Evidence, fate: Fate, holders: Holders): Fix {
  const [{ call, releasedBy, retries }, { consumer = null, producer = null }] = [fate, holders];
  const early = releasedBy === "commit" ? (["commit-after-processing"] as const) : [];
  if (fate.lastSeen === "transaction") {
    if (releasedBy === "own-position") return generalFix("position-with-output");
    return clientFix(evidence, consumer, early, "repeat-transaction");
  }
  if (call?.endpoint === SCHEMA_REGISTRY && consumer !== null)
    return clientFix(evidence, consumer, ["retry-schema-lookup"]);
  if (call !== undefined) return clientFix(evidence, consumer, ["retry-or-stop", ...early]);
  const limit = retries && RETRY_LIMITS[retries];
  return clientFix(evidence, producer, [...(limit ? [limit] : []), "check-results", ...early]);
}

function fixOfDrop(evidence: Evidence, { lastSeen, event, hasFewerOutputs }: Fate): Fix {
  if (lastSeen === "topic" || hasFewerOutputs === true) return generalFix();
  if (event === "rebalance") return generalFix("keep-across-rebalance");
  if (event === "no-fault") return generalFix("drop-nothing");
  if (lastSeen !== "accepted") return generalFix();
  // Under acks=0, there is no acknowledgement to wait for.
  const clientId = typicalProducer(evidence);
  const lacksAcks = evidence.producers.ofClient(clientId).some(({ acks }) => acks.has(0));
  return clientFix(evidence, clientId, lacksAcks ? ["acks-all"] : [], "wait-for-ack");
}

function fixOfStall({ ending, stalls = [] }: Fate): Fix {
  const hasEnded = ending === "silent" && stalls.every(({ downNode }) => downNode === undefined);
  return hasEnded ? generalFix("resume-or-exit") : generalFix();
}
