// The rows of the durability matrix for transactions, their predictions, and the classification of
// what a run observed. See docs/broker/durability.md.
import type { CellFaultKind } from "./cells.ts";

/** A configuration with three replicas in sync, `min.insync.replicas=2` and no unclean election. */
export interface TransactionRow {
  readonly name: string;
  /** Whether the topics that the transactions write to have `flush.messages=1`. */
  readonly flushesTopics: boolean;
  /** Whether `__transaction_state` has `flush.messages=1`. */
  readonly flushesStateLog: boolean;
}

export const TRANSACTION_ROWS: readonly TransactionRow[] = [
  { name: "transactions,flush.messages=1", flushesTopics: true, flushesStateLog: true },
  {
    name: "transactions,flush.messages=1,transaction-log-flush=never",
    flushesTopics: true,
    flushesStateLog: false,
  },
  { name: "transactions,flush=never", flushesTopics: false, flushesStateLog: false },
];

/** The ways in which a transaction's guarantees can fail, each with its name in reports. */
export const ANOMALIES = {
  /** None of the records of an acknowledged commit can be read. */
  "lost-commit": "lost commits",
  /** Some records of a transaction can be read, and others cannot. */
  "partial-commit": "partial commits",
  /** Records can be read although their producer never requested a commit. */
  "aborted-read": "readable aborted records",
  /** A transaction stays open in a partition until an operator aborts it. */
  "hanging-transaction": "hanging transactions",
  /** A producer cannot commit anything until it uses another transactional id. */
  "blocked-transactional-id": "blocked transactional ids",
} as const;
export type Anomaly = keyof typeof ANOMALIES;

/** The clients' observations in one run, made after the cluster had recovered. */
export interface TransactionObservation {
  readonly transactions: readonly {
    /** "committing" means that a commit was requested but not acknowledged. */
    readonly state: "open" | "aborting" | "committing" | "committed";
    readonly writes: readonly { readonly id: string }[];
  }[];
  /** The ids of the writes that a read_committed consumer received. */
  readonly read: ReadonlySet<string>;
  /** Number of transactions that were still open in a partition long after their timeout. */
  readonly hangingCount: number;
  /** Number of producers that could not commit again. */
  readonly blockedCount: number;
}

/**
 * Predicts which anomalies a fault may cause. Every step of a transaction is a write with acks=all,
 * so only a power loss of all nodes can undo one. Each log then loses a tail of its own length.
 */
export function allowedAnomalies(row: TransactionRow, kind: CellFaultKind): readonly Anomaly[] {
  if (kind !== "power-loss-all" || (row.flushesTopics && row.flushesStateLog)) return [];
  return [
    "lost-commit",
    "partial-commit",
    "aborted-read",
    "hanging-transaction",
    "blocked-transactional-id",
  ];
}

/** Returns one entry for each transaction or producer that shows an anomaly. */
export function anomaliesOf(observation: TransactionObservation): readonly Anomaly[] {
  const { transactions, read, hangingCount, blockedCount } = observation;
  const ofTransactions = transactions.flatMap(({ state, writes }): Anomaly[] => {
    const readCount = writes.filter(({ id }) => read.has(id)).length;
    if (readCount === 0) return state === "committed" ? ["lost-commit"] : [];
    if (state === "open" || state === "aborting") return ["aborted-read"];
    return readCount < writes.length ? ["partial-commit"] : [];
  });
  return [
    ...ofTransactions,
    ...Array.from({ length: hangingCount }, (): Anomaly => "hanging-transaction"),
    ...Array.from({ length: blockedCount }, (): Anomaly => "blocked-transactional-id"),
  ];
}
