import {
  type DurabilitySettings,
  type Fault,
  type FaultKind,
  type Replica,
  REPLICAS,
  type StartIsr,
} from "./cells.ts";
import { expect, type Expectation, type Loss, type Rule } from "./expectation.ts";

export interface AckedRecord {
  readonly value: string;
  readonly offset: number;
  readonly ackedMs: number;
  readonly ackedBy: Replica;
}

/** What is known of one partition when a run is over, simulated or not. */
export interface PartitionFacts {
  readonly settings: DurabilitySettings;
  readonly startIsr: StartIsr;
  readonly fault: Fault;
  readonly faultMs: number;
  readonly acked: readonly AckedRecord[];
  /** The healed log, by offset. */
  readonly found: ReadonlyMap<number, string>;
  /** Who led first after the fault; null: nobody else did, or L. */
  readonly successor: Replica | null;
  /** Where the synced part of each replica's log ended when the fault came; left out where nobody can know. */
  readonly syncedEndOffsets?: Readonly<Record<Replica, number>>;
  /** Whether somebody other than the failed got an ack while the fault lasted; null: it cannot be said. */
  readonly wentOn: boolean | null;
  readonly flushIntervalMs: number;
  /** How long a leader acks that no controller hears (R15). */
  readonly leaseMs: number;
}

export interface LostRecord {
  readonly offset: number;
  readonly loss: Loss;
  readonly rule: Rule;
}

export interface Judgement {
  readonly expectation: Expectation;
  readonly lost: readonly LostRecord[];
  /** What must not be; empty: all lies within what is allowed. */
  readonly violations: readonly string[];
}

const RULE_OF: Readonly<Record<Loss, Rule>> = { T: "R2", W: "R4", B: "R7", D: "R10", Z: "R15" };
const LEAVES_L_ACKING: ReadonlySet<FaultKind> = new Set(["partition-leader", "pause-leader"]);
/** A sync, and an ack on its way. */
const SLACK_MS = 200;

/** Holds what was found against what may be. */
export function judge(facts: PartitionFacts): Judgement {
  const { settings, startIsr, fault, acked, found, wentOn } = facts;
  const expectation = expect(settings, startIsr, fault);
  const offsets = new Map([...found].map(([offset, value]) => [value, offset]));
  const violations: string[] = [];
  if (offsets.size < found.size) violations.push("a record is there twice");
  const lost: LostRecord[] = [];
  for (const record of acked) {
    const at = offsets.get(record.value);
    if (at === record.offset) continue;
    if (at !== undefined) {
      violations.push(`${nameOf(record)} was acked at ${record.offset}, and is at ${at}`);
      continue;
    }
    const loss = lossOf(facts, record);
    lost.push({ offset: record.offset, loss, rule: RULE_OF[loss] });
    const problem = problemOf(facts, expectation, record, loss);
    if (problem !== null) {
      const ageMs = Math.round(facts.faultMs - record.ackedMs);
      violations.push(
        `${nameOf(record)}, acked at ${record.offset} ${ageMs} ms before the fault, is lost (${loss}): ${problem}`,
      );
    }
  }
  if (wentOn !== null && wentOn !== (expectation.availability === "goes on")) {
    violations.push(
      wentOn ? "writes went on, and should stop" : "writes should go on, and stopped",
    );
  }
  return { expectation, lost, violations };
}

/** Values may be long: the first word tells them apart. */
function nameOf({ value }: AckedRecord): string {
  return value.split(" ", 1)[0] ?? value;
}

/** Why an acked record is gone, as far as the fault tells. */
function lossOf(facts: PartitionFacts, { ackedBy, ackedMs }: AckedRecord): Loss {
  const { settings, fault, faultMs, successor } = facts;
  if (fault.kind === "bit-flip") return successor === null ? "D" : "T";
  if (successor === null || fault.course === "all return") return "W";
  if (LEAVES_L_ACKING.has(fault.kind) && ackedBy === "L" && ackedMs > faultMs + 1) return "Z";
  if (!isEligible(facts, successor)) return "B";
  return settings.acks === 1 || fault.kind !== "power-all" ? "T" : "W";
}

/** Whether the replica was in the ISR or the ELR. */
function isEligible({ startIsr, settings }: PartitionFacts, replica: Replica): boolean {
  const { isElrEnabled, minInsyncReplicas } = settings;
  const eligibleCount = isElrEnabled ? Math.max(startIsr, minInsyncReplicas) : startIsr;
  return REPLICAS.indexOf(replica) < eligibleCount;
}

function problemOf(
  facts: PartitionFacts,
  { allowed, bound }: Expectation,
  { offset, ackedMs }: AckedRecord,
  loss: Loss,
): string | null {
  const { faultMs, flushIntervalMs, leaseMs } = facts;
  if (!allowed.includes(loss)) return allowed.length === 0 ? "nothing may be" : "not allowed";
  if (loss === "W" && offset < syncedEndOffsetOfThoseLeft(facts)) {
    return "a copy that was left had synced it";
  }
  if (loss === "W" && bound !== null && faultMs - ackedMs > 2 * flushIntervalMs + SLACK_MS) {
    return "it is older than the flush interval";
  }
  if (loss === "Z" && ackedMs - faultMs > leaseMs + SLACK_MS) return "the lease was over";
  return null;
}

/** All that are asked for their logs (R11), or the one that leads without them. */
function syncedEndOffsetOfThoseLeft(facts: PartitionFacts): number {
  const { syncedEndOffsets, fault, successor } = facts;
  if (syncedEndOffsets === undefined) return 0;
  if (fault.course === "all return") return Math.max(...Object.values(syncedEndOffsets));
  return syncedEndOffsets[successor ?? "L"];
}
