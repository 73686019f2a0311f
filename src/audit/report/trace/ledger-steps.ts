import { TIMES } from "../../checks/common/times.ts";
import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type { TraceStep } from "../model/types.ts";
import { acksConfig, formatSeconds, quote } from "../text/values.ts";
import { type ClusterHistory } from "../../checks/evidence/cluster-history.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import type { Copy } from "../../checks/evidence/histories.ts";
import type { IdentifiedAttempt, IdHistory } from "../../checks/evidence/id-histories.ts";
import type { LogIndex } from "../../checks/evidence/log-index.ts";
import type { Send } from "../../checks/evidence/sends.ts";
import type {
  AcknowledgeEvent,
  EndTransactionEvent,
  FetchEvent,
  InitProducerIdEvent,
  ListOffsetsEvent,
  OffsetCommitEvent,
  PartitionRef,
} from "../../../intercept/ledger/events.ts";

/** The max number of fetches, lookups and commits that a trace shows for one offset. */
const MAX_STEPS_PER_OFFSET = 10;

const ACKNOWLEDGEMENTS = {
  accept: "accepted it",
  release: "released it",
  reject: "rejected it",
  renew: "renewed its lock",
  gap: "reported a gap at its offset",
};

/** An offset that a record has had, and the consumers' requests about it. */
interface Watch extends Copy {
  /** Whether the final log has another record there, or none. */
  readonly isDisplaced: boolean;
  readonly steps: TraceStep[];
  /** The groups that have committed past it since its last fetch. */
  readonly groups: Set<string>;
  isFetched: boolean;
}

/** Kafka's name for a partition, such as "orders-0". */
export function nameOf({ topic, partition }: Pick<PartitionRef, "topic" | "partition">): string {
  return `${topic}-${partition}`;
}

/** Returns the requests about the record of each history and their responses, from one pass over the ledger. */
export function readLedgerSteps(
  evidence: Evidence,
  histories: ReadonlySet<IdHistory>,
): Map<IdHistory, TraceStep[]> {
  const reader = new StepReader(evidence);
  const lists = [...histories].map((history) => [history, reader.watch(history)] as const);
  reader.read();
  return new Map(lists.map(([history, steps]) => [history, steps.flat()]));
}

class StepReader {
  readonly #evidence: Evidence;
  readonly #watches = new Map<LogIndex | undefined, Watch[]>();
  /** The transactional sends whose transaction has not ended yet, each with the steps of its record. */
  #openSends: { readonly send: Send; readonly steps: TraceStep[] }[] = [];

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
  }

  /** Returns the lists of a record's steps, which `read` completes. */
  watch({ attempts, copies }: IdHistory): TraceStep[][] {
    const steps = attempts.flatMap((attempt) => stepsOfAttempt(attempt, this.#evidence.cluster));
    const places = copies.map((copy) => ({ ...copy, isDisplaced: false }));
    for (const { send, index, isMissing } of attempts) {
      if (send.transactionalId !== null) this.#openSends.push({ send, steps });
      const log = this.#evidence.logs.of(send);
      const offset = send.baseOffset + index;
      const isKnown = places.some((each) => each.log === log && each.offset === offset);
      if (isMissing && log !== undefined && !isKnown)
        places.push({ log, offset, isDisplaced: true });
    }
    const watches = places.map((place): Watch => ({
      ...place,
      steps: [],
      groups: new Set(),
      isFetched: false,
    }));
    for (const watch of watches) this.#watches.getOrInsertComputed(watch.log, () => []).push(watch);
    return [steps, ...watches.map((watch) => watch.steps)];
  }

  read(): void {
    if (this.#watches.size + this.#openSends.length === 0) return;
    for (const event of this.#evidence.source.events()) {
      if (event.kind === "fetch") this.#readFetch(event);
      else if (event.kind === "offset-commit") this.#readCommit(event);
      else if (event.kind === "acknowledge") this.#readAcknowledgement(event);
      else if (event.kind === "list-offsets") this.#readLookup(event);
      else if (event.kind === "end-transaction" || event.kind === "init-producer-id")
        this.#readEnding(event);
    }
  }

  #readFetch({ partitions, timeMs, clientId, nodeId }: FetchEvent): void {
    for (const fetched of partitions) {
      for (const watch of this.#watchesOn(fetched)) {
        const { log, offset, isDisplaced } = watch;
        const batch = fetched.batches.find(
          (each) => each.baseOffset <= offset && offset <= each.lastOffset,
        );
        if (batch === undefined || offset < fetched.fetchOffset) continue;
        const finalEpoch =
          offset >= log.endOffset ? -1 : (log.epochAt(offset) ?? batch.leaderEpoch);
        if (isDisplaced === (finalEpoch === batch.leaderEpoch)) continue;
        const text = `Client ${quote(clientId)} fetched it${watch.isFetched ? " again" : ""} from ${nameOf(log)} on node ${nodeId}${fetched.deliveryCount === undefined ? "" : ` (delivery ${fetched.deliveryCount})`}.`;
        watch.isFetched = true;
        watch.groups.clear();
        watch.steps.push({ kind: "fetch", timeMs, text });
      }
    }
  }

  #readCommit({ partitions, timeMs, group, transaction }: OffsetCommitEvent): void {
    const unacknowledged = this.#evidence.cluster.isSampled
      ? " The commit was not acknowledged."
      : " The coordinator did not accept the commit.";
    for (const committed of partitions) {
      for (const { log, offset, isDisplaced, isFetched, groups, steps } of this.#watchesOn(
        committed,
      )) {
        if (committed.offset <= offset || groups.has(group) || (isDisplaced && !isFetched))
          continue;
        if (committed.isAcknowledged) groups.add(group);
        const text =
          `Group ${quote(group)} committed offset ${committed.offset} of ${nameOf(log)}` +
          `${transaction === null ? "" : " in a transaction"}, past this record${isFetched ? "" : ", which no client had fetched"}.` +
          (committed.isAcknowledged ? "" : unacknowledged);
        steps.push({ kind: "commit", timeMs, text });
      }
    }
  }

  #readAcknowledgement({ partitions, timeMs, clientId }: AcknowledgeEvent): void {
    for (const { first, last, type, ...partition } of partitions) {
      const text = `Client ${quote(clientId)} ${ACKNOWLEDGEMENTS[type]}.`;
      for (const { offset, steps } of this.#watchesOn(partition))
        if (first <= offset && offset <= last) steps.push({ kind: "commit", timeMs, text });
    }
  }

  #readLookup({ partitions, timeMs, clientId }: ListOffsetsEvent): void {
    for (const lookup of partitions.filter(({ target }) => target === "latest")) {
      for (const { log, offset, isDisplaced, isFetched, groups, steps } of this.#watchesOn(
        lookup,
      )) {
        if (isDisplaced || isFetched || groups.size > 0 || lookup.offset <= offset) continue;
        // Clients also look up the end to measure their lag, so one lookup is enough.
        if (steps.length > 0) continue;
        const text = `Client ${quote(clientId)} looked up the end of ${nameOf(log)}: offset ${lookup.offset}, past this record.`;
        steps.push({ kind: "fetch", timeMs, text });
      }
    }
  }

  #readEnding(event: EndTransactionEvent | InitProducerIdEvent): void {
    const { timeMs, transactionalId } = event;
    const isEnded = ({ send }: { readonly send: Send }): boolean =>
      send.transactionalId === transactionalId && send.arrivalMs < timeMs;
    const text =
      event.kind === "init-producer-id"
        ? `A producer initialized transactional id ${quote(transactionalId)} again, which aborts an open transaction.`
        : `The producer ${event.isCommit ? "committed" : "aborted"} the transaction.${event.isAcknowledged ? "" : " The request was not acknowledged."}`;
    for (const steps of new Set(this.#openSends.filter(isEnded).map((each) => each.steps))) {
      steps.push({ kind: "commit", timeMs, text });
    }
    this.#openSends = this.#openSends.filter((each) => !isEnded(each));
  }

  #watchesOn(partition: PartitionRef): Watch[] {
    const watches = this.#watches.get(this.#evidence.logs.of(partition)) ?? [];
    return watches.filter(({ steps }) => steps.length < MAX_STEPS_PER_OFFSET);
  }
}

function stepsOfAttempt({ send, index }: IdentifiedAttempt, cluster: ClusterHistory): TraceStep[] {
  const { clientId, nodeId, acks, transactionalId, arrivalMs, resultMs } = send;
  const sender = clientId === FEED_CLIENT_ID ? "The feed" : `Client ${quote(clientId)}`;
  const mode = transactionalId === null ? `with ${acksConfig(acks)}` : "in a transaction";
  return [
    {
      kind: "attempt",
      timeMs: arrivalMs,
      text: `${sender} sent it to ${nameOf(send)} on node ${nodeId}, ${mode}.${describeHold(send, cluster)}`,
    },
    { kind: "response", timeMs: resultMs, text: describeResponse(send, index, cluster.isSampled) },
  ];
}

/** A request waits between its arrival and the start of its own fault only if the run holds it. */
function describeHold({ faultId, arrivalMs, resultMs }: Send, { faults }: ClusterHistory): string {
  const fault = faults.find(({ id }) => id !== null && id === faultId);
  const heldMs = Math.min(fault?.startMs ?? arrivalMs, resultMs) - arrivalMs;
  return heldMs > TIMES.recordingLagMs ? ` Holdfast held it for ${formatSeconds(heldMs)}.` : "";
}

function describeResponse(
  { outcome, nodeId, error, acks, baseOffset }: Send,
  index: number,
  isProxied: boolean,
): string {
  if (outcome === "pending") return "The request was still in flight at the audit.";
  if (outcome === "acknowledged") {
    const where = baseOffset < 0 ? "" : ` at offset ${baseOffset + index}`;
    return `Node ${nodeId} ${acks === 0 ? "appended" : "acknowledged"} it${where}.`;
  }
  if (error !== null) return `Node ${nodeId} responded with ${error}.`;
  return isProxied
    ? `No response from node ${nodeId} reached the client.`
    : `Node ${nodeId} sent no response.`;
}
