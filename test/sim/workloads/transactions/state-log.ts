import { must } from "../../../../src/base/assert.ts";
import { codecFor } from "../../../../src/protocol/codec/codec.ts";
import {
  transactionLogKey,
  transactionLogValue,
} from "../../../../src/protocol/messages/internal/transaction-log.ts";
import type { CheckResult } from "../../../../src/sim/runtime/check-result.ts";
import type { CheckedRecord } from "../data/committed-log.ts";

/** The states that `__transaction_state` can hold, indexed by their code. */
const STATUSES = [
  "Empty",
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
] as const;
export type Status = (typeof STATUSES)[number];

/** With `transaction.version=2`, a producer may abort a transaction that has no partitions. */
const AFTER_IDLE: readonly Status[] = ["Empty", "Ongoing", "PrepareAbort"];
const NEXT_STATUSES: Readonly<Record<Status, readonly Status[]>> = {
  Empty: AFTER_IDLE,
  Ongoing: ["Ongoing", "PrepareCommit", "PrepareAbort"],
  PrepareCommit: ["CompleteCommit"],
  PrepareAbort: ["CompleteAbort"],
  CompleteCommit: AFTER_IDLE,
  CompleteAbort: AFTER_IDLE,
};

/** One record of `__transaction_state`. */
export interface CoordinatorState {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly status: Status;
  /** The transaction's partitions, such as `output-0`. */
  readonly partitions: readonly string[];
}

/** Whether the transaction has begun and is not complete. */
export function isInProgress({ status }: CoordinatorState): boolean {
  return status === "Ongoing" || status === "PrepareCommit" || status === "PrepareAbort";
}

/**
 * The coordinators' state according to the committed records of `__transaction_state`. It decodes
 * them itself, so that it shares no logic with the coordinator.
 */
export class StateLog {
  readonly #result: CheckResult;
  readonly #byTransactionalId = new Map<string, CoordinatorState>();
  readonly #byProducerId = new Map<number, CoordinatorState>();

  constructor(result: CheckResult) {
    this.#result = result;
  }

  get inProgress(): readonly CoordinatorState[] {
    return [...this.#byTransactionalId.values()].filter(isInProgress);
  }

  stateOf(producerId: number): CoordinatorState | undefined {
    return this.#byProducerId.get(producerId);
  }

  /**
   * Applies and returns the next state, or null if the record is the tombstone of a transactional
   * id that has expired after a clock jump (invariant `legal-transaction-transitions`).
   */
  apply(record: CheckedRecord): CoordinatorState | null {
    const transactionalId = decodeTransactionalId(record);
    const before = this.#byTransactionalId.get(transactionalId);
    if (record.value === null) {
      this.#result.check(
        "legal-transaction-transitions",
        before !== undefined && !isInProgress(before),
        () => `The coordinator expired ${transactionalId} in state ${JSON.stringify(before)}`,
      );
      this.#byTransactionalId.delete(transactionalId);
      return null;
    }
    const state = decodeState(transactionalId, record.value);
    this.#result.check(
      "legal-transaction-transitions",
      before === undefined ? state.status === "Empty" : mayFollow(before, state),
      () => `The coordinator went from ${JSON.stringify(before)} to ${JSON.stringify(state)}`,
    );
    this.#byTransactionalId.set(transactionalId, state);
    this.#byProducerId.set(state.producerId, state);
    return state;
  }
}

/** No run is long enough to exhaust the epochs of a producer id. */
function mayFollow(before: CoordinatorState, after: CoordinatorState): boolean {
  const keepsPartitions =
    before.status !== "Ongoing" || before.partitions.every((key) => after.partitions.includes(key));
  return (
    NEXT_STATUSES[before.status].includes(after.status) &&
    after.producerId === before.producerId &&
    after.producerEpoch >= before.producerEpoch &&
    keepsPartitions
  );
}

function decodeTransactionalId(record: CheckedRecord): string {
  const key = Buffer.from(must(record.key, "a state record has a key"), "latin1");
  return codecFor(transactionLogKey, 0).decode(key, 2).transactionalId;
}

function decodeState(transactionalId: string, bytes: Buffer): CoordinatorState {
  const value = codecFor(transactionLogValue, bytes.readInt16BE()).decode(bytes, 2);
  return {
    transactionalId,
    producerId: value.producerId,
    producerEpoch: value.producerEpoch,
    status: must(STATUSES[value.transactionStatus], "the state is one that is written to the log"),
    partitions: (value.transactionPartitions ?? []).flatMap(({ topic, partitionIds }) =>
      partitionIds.map((index) => `${topic}-${index}`),
    ),
  };
}
