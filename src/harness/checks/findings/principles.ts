// The principle that a record's fate shows to be broken. Where the facts show none, there is no advice.
import { SCHEMA_REGISTRY } from "../../faults/dependency.ts";
import type { ClientChange, Fix, GeneralChange } from "../cause.ts";
import type { GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type Fate, isConflict, isFailure } from "../fate.ts";
import { clientFix, commitFix, generalFix, typicalProducer } from "./fix.ts";

/** The clients that have had the record. */
export interface Holders {
  readonly consumer?: string | null | undefined;
  readonly progress?: GroupProgress | undefined;
  readonly producer?: string | undefined;
}

/** The events that show the same mistake however they end. */
const BY_EVENT: Partial<Record<Fate["event"], GeneralChange>> = {
  "second-attempt": "repeatable-work",
  overtaken: "allow-late-rows",
  "offset-gap": "allow-offset-gaps",
  "irregular-input": "spare-neighbours",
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
  if (fate.ending === "exited") return fixOfExit(evidence, fate, holders);
  const change = BY_EVENT[fate.event] ?? changeOfRejection(fate);
  if (change !== undefined) return generalFix(change);
  if (fate.stalls !== undefined) return generalFix(changeOfStall(fate));
  return isFailure(fate) ? fixOfFailure(evidence, fate, holders) : fixOfDrop(evidence, fate);
}

/** A server that rejects a record for its content does so at each retry, so retrying would turn the loss into a stall. */
function changeOfRejection({ error }: Fate): GeneralChange | undefined {
  if (isConflict(error)) return "repeatable-work";
  return DATA_ERROR.test(error ?? "") ? "set-aside-rejected" : undefined;
}

function fixOfExit(evidence: Evidence, fate: Fate, { progress, producer }: Holders): Fix {
  if (fate.releasedBy === "commit" && progress !== undefined) return commitFix(evidence, progress);
  if (fate.lastSeen === "stored") return generalFix("keep-stored");
  if (fate.releasedBy === "own-position") return generalFix("position-with-output");
  const clientId = producer ?? typicalProducer(evidence);
  return clientFix(evidence, clientId, ["flush-on-exit"], "keep-until-ack");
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

function fixOfDrop(evidence: Evidence, { lastSeen, event, instead }: Fate): Fix {
  if (lastSeen === "topic") return generalFix("check-assignment");
  if (instead === "next-record") return generalFix("copy-records");
  if (event === "rebalance") return generalFix("keep-across-rebalance");
  if (lastSeen === "stored") return generalFix("keep-stored");
  if (instead === "fewer-outputs") return generalFix("all-outputs");
  if (lastSeen !== "accepted" || event === "no-fault") return generalFix("drop-nothing");
  // Under acks=0, there is no acknowledgement to wait for.
  const clientId = typicalProducer(evidence);
  const lacksAcks = evidence.producers.ofClient(clientId).some(({ acks }) => acks.has(0));
  return clientFix(evidence, clientId, lacksAcks ? ["acks-all"] : [], "wait-for-ack");
}

function changeOfStall({ ending, stalls = [] }: Fate): GeneralChange {
  if (stalls.some(({ downNode }) => downNode !== undefined)) return "follow-failover";
  return ending === "silent" ? "resume-or-exit" : "end-futile-retries";
}
