/**
 * The invariants that are checked on the controller quorum and the metadata log, by name. See
 * docs/internals/durability-rules.md.
 */
export const RULES = {
  "election-safety": "each epoch has at most one leader, in messages and in every process's state",
  "leader-append-only": "a leader only appends to its log",
  "log-matching": "an (offset, epoch) has the same content on every node's durable storage",
  "leader-completeness": "a leader has applied everything committed in earlier epochs",
  "state-machine-safety": "every node applies the same record at each offset",
  "vote-persisted": "a vote is durable before it is sent, and a node votes once per epoch",
  "epoch-monotonic": "an epoch is durable before it is used in a message, and never decreases",
  "commit-own-epoch": "a leader advances the high watermark only to a record of its own epoch",
  "majority-fsynced":
    "the high watermark never decreases, committed records are durable on a majority, and a fetch reports only durable records",
  "no-committed-metadata-truncation":
    "the metadata log is never truncated below the high watermark",
  "snapshot-matches-log": "a snapshot equals the result of replaying the log up to its offset",
  "leader-loads-no-snapshot": "a leader never loads a snapshot",
  "single-voter-change": "the voters change one at a time, and every node uses those of its log",
  "observers-never-vote": "only voters vote, become candidates or lead",
  "pre-vote-and-check-quorum":
    "a candidate has pre-votes from a majority, and a leader stays in contact with a majority",
  "fencing-follows-log":
    "a broker epoch is the offset of its registration, and all nodes fence the same brokers",
  "applied-is-prefix": "a node applies the log from its start, without gaps",
  "no-vote-without-state": "a replica that has lost its votes or committed records does not vote",
  "leader-in-isr": "a leader is in the ISR and unfenced when it is elected",
  "one-leader-per-epoch": "the leader epoch never decreases, and increases with each new leader",
  "isr-join-caught-up": "a replica that joins the ISR is registered and unfenced",
  "partition-epoch-increases": "every partition change increases the partition epoch",
  "elr-has-committed": "the ISR and ELR are disjoint, and replicas enter the ELR only from the ISR",
  "unclean-election-opt-in": "no unclean election happens unless it is enabled",
  "restart-fencing":
    "after an unclean restart, a broker leaves the ISR and ELR before it is unfenced",
  "best-log-election": "an election from the last known ELR waits for all of its members",
  "quorum-bootstrap": "all nodes belong to the same bootstrapped cluster",
  "unique-producer-ids": "no producer id is allocated twice",
  "acked-metadata-survives":
    "an acknowledged metadata change is committed and survives on all nodes",
  "deleted-topic-stays-deleted": "topic ids are never reused, and a deleted topic stays deleted",
  "idle-cluster-stays-unfenced": "a short pause or isolation of one node fences no broker",
  forwarding: "every broker accepts admin requests, so clients never have to find the controller",
} as const;

/**
 * The additional invariants that are checked on replicated partitions and consumer groups, by name.
 */
export const DATA_RULES = {
  "replica-log-matching":
    "replicas with the same (offset, epoch) have identical logs up to that offset",
  "committed-never-lost": "a leader has every record that earlier leaders committed",
  "committed-on-all-isr": "a record is on every ISR member when it is committed",
  "strong-isr":
    "the controller's ISR has every record below the high watermark of any replica that acts as leader",
  "weak-isr": "the controller's ISR has every record below the current leader's high watermark",
  "high-watermark-covers-pending-isr":
    "the high watermark waits for new ISR members even before the leader learns that they were added",
  "high-watermark-monotonic": "a leader's high watermark never decreases",
  "same-epoch-progress": "only fetches in the current leader epoch advance the high watermark",
  "no-committed-truncation": "committed records are never truncated",
  "follower-high-watermark-bounded":
    "a follower's high watermark never exceeds what leaders have committed",
  "high-watermark-needs-min-isr":
    "the high watermark does not advance while the ISR is below min.insync.replicas",
  "no-deposed-leader-ack":
    "a deposed leader never acknowledges acks=all, and acknowledges acks=1 only within its lease",
  "no-consumer-rewind": "an offset that a consumer has reached stays in range",
  "reassignment-keeps-replicas":
    "a reassignment removes old replicas only after all new ones are in the ISR",
  "leader-epoch-truncation": "a follower truncates its log when the leader reports a divergence",
  "no-head-of-line-blocking": "a large batch does not block the replication of other partitions",
  "members-only-elections": "a non-member cannot change a healthy quorum's leader or epoch",
  "write-before-ack": "a record is written before it is acknowledged",
  "fast-failure-detection": "a crashed broker is fenced immediately if there is no other fault",
  "generation-increases": "a group's generation never decreases",
  "stale-commit-rejected": "commits from an old generation or a fenced member are rejected",
  "acked-commit-survives": "OffsetFetch returns the last acknowledged commit",
  "one-assignment-per-generation": "a generation has one leader and one assignment",
  "static-member-keeps-assignment": "a static member keeps its assignment when it rejoins",
  "departed-member-rejected": "requests from a member that left the group are rejected",
  "offsets-increase": "the batches that a client reads have increasing offsets",
  "batch-checksum-valid": "every batch that a client or follower reads has a valid checksum",
  "recovery-yields-prefix": "recovery yields a prefix of the log that ends at a batch boundary",
  "recovery-keeps-fsynced": "a crash never loses records that a replica counted as durable",
  "read-only-committed": "consumers read only committed records",
  "sound-copy-survives":
    "no committed record is lost while a member of the ISR, ELR or last known ELR has a sound copy",
  "connected-majority-serves": "a majority of nodes that can connect to each other keeps serving",
  "sound-replica-leads": "a replica that cannot be opened does not keep its partition offline",
  "local-loss-stays-local":
    "a replica notices its lost records, and stays out of the ISR and ELR until it has them again",
  "delete-only-expired":
    "a leader deletes only records that are past retention, and a follower only what a leader deleted",
  "compaction-keeps-latest": "compaction removes only superseded records and expired tombstones",
  "no-silent-gap": "a read never skips a committed record",
  "records-unaltered": "a record that is read has the committed key, value, headers and timestamp",
  "sequences-contiguous": "a producer that sends in order never gets a sequence error",
} as const;

/** The invariants that the transactions workload checks in addition, by name. */
export const TRANSACTION_RULES = {
  "transaction-atomicity": "a read_committed consumer gets all of a transaction's records or none",
  "acked-transaction-survives": "every write of an acknowledged commit is committed",
  "commit-only-on-request": "a transaction is committed only if its producer requested that",
  "no-aborted-reads": "a read_committed consumer never receives an aborted record",
  "no-precommitted-reads": "a read_committed consumer never passes an open transaction",
  "last-stable-offset-valid":
    "the last stable offset passes neither the high watermark nor an open transaction",
  "legal-transaction-transitions": "the coordinator's log holds only legal state transitions",
  "markers-follow-prepare": "a marker ends a transaction only with the outcome that was prepared",
  "partition-verification": "a partition accepts records only while it is part of a transaction",
  "no-cross-transaction-records": "a delayed write never joins a later transaction",
  "no-hanging-transactions": "every transaction ends in all its partitions, at its timeout at last",
  "one-producer-per-transactional-id": "a new instance of a producer fences the older ones",
  "transactional-offsets-atomic": "offsets become visible only when their transaction commits",
  "pending-offsets-unstable": "a stable OffsetFetch never misses an acknowledged transaction",
  "exactly-once-processing": "each committed input has exactly one committed output",
} as const;

/** The invariants that the groups workload checks in addition, by name. */
export const GROUP_RULES = {
  "revoke-before-assign": "no two members with a live session own the same partition",
  "one-owner-in-log": "the coordinator's log never assigns a partition to two members",
  "group-epochs-ordered":
    "member epoch <= assignment epoch <= group epoch, and the group epoch never decreases",
  "assignment-is-committed": "a member receives only an epoch and partitions that are in the log",
  "group-matches-log": "a coordinator that loads a compacted log has the state of the full log",
  "assignment-converges": "without faults, every subscribed partition gets a subscribed owner",
} as const;

/** The invariants that the share workload checks in addition, by name. */
export const SHARE_RULES = {
  "accept-is-committed": "an accept or a reject succeeds only once the share coordinator has it",
  "accepted-never-redelivered": "a record is not delivered after an accept or a reject succeeded",
  "no-record-passed-over": "a share group passes a record only if it is settled, exhausted or gone",
  "one-holder-per-record":
    "while a partition keeps its leader, one member holds a record at a time",
  "delivery-limit": "no delivery count exceeds the limit",
  "dead-letters-match": "the dead letters are those of rejected and exhausted records",
  "share-group-drains": "without faults, a share group finishes every record",
} as const;

/** The invariants that the audit workload checks in addition, by name. */
export const AUDIT_RULES = {
  "audit-no-false-finding": "an audit reports only what has happened to the applications' records",
  "audit-no-miss": "an audit reports all of that, as far as the brokers can have seen it",
} as const;

/** The name of a violated invariant, or the category of a finding that has no invariant. */
export type Rule =
  | keyof typeof RULES
  | keyof typeof DATA_RULES
  | keyof typeof TRANSACTION_RULES
  | keyof typeof GROUP_RULES
  | keyof typeof SHARE_RULES
  | keyof typeof AUDIT_RULES
  | "offsets-expire-when-empty"
  | "metadata-always-fsynced"
  | "unexpected-error"
  | "complaint"
  | "crash"
  | "guard"
  | "convergence"
  | "workload"
  | "history";

/** One violation that a checker found. */
export interface Finding {
  readonly rule: Rule;
  readonly detail: string;
}

/** Collects the result of a run: the findings, the number of checks per rule, and an event log. */
export class CheckResult {
  readonly findings: Finding[] = [];
  /** Number of times each rule was checked. */
  readonly checkCounts = new Map<Rule, number>();
  /** The event log: one timestamped line per notable event, for diagnosing a finding. */
  readonly events: string[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  check(rule: Rule, condition: boolean, detail: () => string): void {
    this.checkCounts.set(rule, (this.checkCounts.get(rule) ?? 0) + 1);
    if (!condition) this.report(rule, detail());
  }

  report(rule: Rule, detail: string): void {
    this.findings.push({ rule, detail: `${detail} (at ${Math.round(this.#nowMs())} ms)` });
  }

  logEvent(event: string): void {
    this.events.push(`${Math.round(this.#nowMs())} ms: ${event}`);
  }
}
