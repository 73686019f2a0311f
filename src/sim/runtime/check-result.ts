/**
 * The invariants that are checked on the controller quorum and the metadata log, by name. See
 * docs/internals/durability-rules.md.
 */
export const RULES = {
  K1: "an epoch has one leader, on the wire and in each process",
  K2: "a leader's log only grows while it leads",
  K3: "one (offset, epoch) has one content on all platters",
  K4: "who leads has been given all that was committed in earlier epochs",
  K5: "each offset is delivered with one content on all nodes",
  K6: "a vote that is sent is on the sender's platter, and is one in its epoch",
  K7: "no epoch is spoken in that is not on the platter, and none falls",
  K8: "the last record that a leader finds committed is of its own epoch",
  K9: "the high watermark never falls; what is committed is on a majority's platters; a fetch promises no more",
  K10: "nothing below the high watermark is cut",
  K11: "a snapshot that is taken or loaded is what replaying the prefix comes to",
  K12: "no leader loads a snapshot",
  K13: "all nodes go by the same voters, which nobody has changed",
  K14: "nobody but a voter votes, stands for election or leads",
  K15: "a candidate has a majority's pre-votes; a leader hears a majority",
  K16: "broker epochs are offsets of registrations, and all nodes fence the same brokers",
  K17: "what a node applies is the log without a gap, from its start",
  K18: "a node whose vote file is damaged does not vote",
  "R-6": "a leader is in the ISR and is not fenced when it is elected",
  "R-9": "leader epochs never fall, and rise with each new leader",
  "R-12": "who joins an ISR is there and not fenced",
  "R-13": "each change raises the partition's epoch",
  "R-16": "ISR and ELR share no member, and none comes into the ELR but from the ISR",
  "R-18": "no unclean election, where none is enabled",
  R5: "no broker is unfenced before an unclean restart has cost it its place in ISR and ELR",
  R14: "all nodes have one founder's cluster",
  X4: "no producer id is handed out twice",
  E15: "an answered change is committed when it is answered, and stays, on all nodes",
  E16: "no topic id comes twice, and what was deleted stays so",
  forwarding: "any broker takes any admin request: no client is told to look for the controller",
} as const;

/**
 * The additional invariants that are checked on replicated partitions and consumer groups, by name.
 */
export const DATA_RULES = {
  "R-1": "one (offset, epoch) has the same bytes on all replicas, and the same batches before it",
  "R-2": "who leads has all that earlier leaders have exposed",
  "R-3": "what becomes committed is on every member of the ISR",
  "R-4": "the true ISR has all below the high watermark of whoever thinks that it leads",
  "R-5": "the true ISR has all below the true leader's high watermark",
  "R-7": "members of an ISR that the leader has not heard of yet count for its high watermark",
  "R-8": "a leader's high watermark only rises",
  "R-10": "a high watermark rises by who has followed in its epoch only",
  "R-11": "nothing that is committed is cut off",
  "R-14": "no follower's high watermark is above what leaders have exposed",
  "R-15": "no high watermark rises while the ISR is below min.insync.replicas",
  "R-17": "no deposed leader acknowledges: acks=all never, acks=1 within its lease",
  "R-19": "a consumer that has read to an offset is not sent back",
  "R-20": "old replicas go when all new ones are in the ISR",
  R1: "what is acked is written",
  R16: "a broker whose process dies is fenced at once, where nothing else is wrong",
  G1: "a group's generation only rises",
  G2: "nobody commits for a generation that is over, or as a member that is none",
  G3: "what a group has committed last is what it is told",
  G7: "a generation has one leader and one assignment",
  G9: "a static member that comes back has its assignment",
  G11: "who has left a group does not live in it",
  S1: "offsets of batches rise, as a client reads them",
  S2: "what is read, for a client or a follower, has the checksum that it says",
  S3: "a log that is opened again is what it was, cut where a batch ends",
  S4: "no crash takes what a replica has counted as safe",
  S18: "nobody reads what is not committed",
  X1: "a producer that keeps its order is never told of a gap",
} as const;

/** The name of a violated invariant, or the category of a finding that has no invariant. */
export type Rule =
  | keyof typeof RULES
  | keyof typeof DATA_RULES
  | "G10"
  | "R12"
  | "refusal"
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
