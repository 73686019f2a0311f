import { setTimeout as pause } from "node:timers/promises";
import type {
  DurabilitySettings,
  Fault,
  Replica,
  Row,
  StartIsr,
} from "../../../src/lab/matrix/cells.ts";
import { expect, type Loss } from "../../../src/lab/matrix/expectation.ts";
import { type AckedRecord, judge } from "../../../src/lab/matrix/check-run.ts";
import { readLog } from "../kill/audit.ts";
import { until } from "../../support/until.ts";
import { CellCluster, FLUSH_INTERVAL_MS, LEASE_MS, NODE_OF } from "./cell-cluster.ts";
import { heal, type Kind, last, strike } from "./cell-faults.ts";
import { CellWriter } from "./cell-writer.ts";

export interface FaultPlan {
  readonly startIsr: StartIsr;
  readonly isElrEnabled: boolean;
  readonly fault: Fault & { readonly kind: Kind };
  /** A topic each, all at once. */
  readonly plans: readonly { readonly row: Row; readonly settings: DurabilitySettings }[];
}

/** What became of a topic's records. */
export interface Outcome {
  readonly acked: number;
  /** How many were lost, by why they were. */
  readonly lost: Readonly<Partial<Record<Loss, number>>>;
  /** The longest time without an ack since the fault. */
  readonly gapMs: number;
  /** What must not be. */
  readonly violations: readonly string[];
}

interface Seen {
  readonly faultMs: number;
  readonly healedMs: number;
  /** null: it cannot be said. */
  readonly wentOn: boolean | null;
}

interface Strike {
  readonly faultMs: number;
  /** Resolves when those that are to die have died. */
  readonly struck: Promise<void>;
}

interface Topic {
  readonly name: string;
  readonly settings: DurabilitySettings;
  readonly writer: CellWriter;
}

const FIRST_ACKS = 10;
/** Acked by L while its followers do not hear of it; or a while, where nobody gets an ack then. */
const UNHEARD = { acks: 30, ms: 500 };
const LEADER_LIVES: ReadonlySet<Kind> = new Set(["partition-leader", "pause-leader"]);
const SHOWS_AVAILABILITY: ReadonlySet<Kind> = new Set([...LEADER_LIVES, "kill-leader"]);

/** Brings a cluster into the state that the fault is to meet, strikes, heals, and holds what was acked against what is there. */
export async function runFault(folder: string, plan: FaultPlan): Promise<readonly Outcome[]> {
  const cluster = await CellCluster.start(folder);
  const topics: Topic[] = [];
  try {
    if (!plan.isElrEnabled) await cluster.disableElr();
    await cluster.createTopics(new Map(plan.plans.map(({ row, settings }) => [row.id, settings])));
    for (const { row, settings } of plan.plans) {
      const writer = new CellWriter(cluster, row.id, settings.acks);
      topics.push({ name: row.id, settings, writer });
    }
    await until(
      () => topics.every(({ writer }) => writer.acked.length >= FIRST_ACKS),
      "all are written to",
    );
    await cluster.untilIsr("all replicas are in sync", (isr) => isr.length === 3);
    await reachStartState(cluster, plan.startIsr);
    const faultMs = await strikeCloseToAnAck(cluster, plan, topics);
    const expected = topics.filter(
      ({ settings }) => expect(settings, plan.startIsr, plan.fault).availability === "goes on",
    );
    await last(cluster, plan.fault, () => expected.every((topic) => wentOn(topic, faultMs)));
    const isOn = topics.map((topic) => wentOn(topic, faultMs));
    const healedMs = performance.now();
    await heal(cluster);
    await cluster.untilIsr("all replicas are in sync again", (isr) => isr.length === 3);
    await Promise.all(topics.map(({ writer }) => writer.end()));
    return await Promise.all(
      topics.map((topic, index) =>
        outcomeOf(cluster, plan, topic, {
          ...{ faultMs, healedMs },
          wentOn: SHOWS_AVAILABILITY.has(plan.fault.kind) ? isOn[index]! : null,
        }),
      ),
    );
  } finally {
    await Promise.all(topics.map(({ writer }) => writer.stop()));
    await cluster.nodes.close();
  }
}

/** F2 leaves the ISR first, then F1; L is written to all the time. */
async function reachStartState(cluster: CellCluster, startIsr: StartIsr): Promise<void> {
  const unheard: Replica[] = [];
  for (const replica of (["F2", "F1"] as const).slice(0, 3 - startIsr)) {
    unheard.push(replica);
    cluster.holdBack(unheard);
    await cluster.untilIsr(`${replica} is in no ISR`, (isr) => !isr.includes(NODE_OF[replica]));
  }
}

/** What L has is not at once on the others: it strikes before that arrives, with an ack that came just now. */
async function strikeCloseToAnAck(
  cluster: CellCluster,
  { startIsr, fault: { kind, course } }: FaultPlan,
  topics: readonly Topic[],
): Promise<number> {
  // Where the best log leads again, only what was acked last and is synced nowhere can be lost.
  if (startIsr === 1 || course !== "all return") cluster.holdBack(["F1", "F2"]);
  let [left, isStruck] = [UNHEARD.acks, false];
  const { faultMs, struck } = await new Promise<Strike>((resolve) => {
    const strikeOnce = (): void => {
      if (isStruck) return;
      isStruck = true;
      cluster.successors.clear();
      resolve({ faultMs: performance.now(), struck: strike(cluster, kind) });
    };
    for (const { writer } of topics) {
      writer.onAck = () => {
        left -= 1;
        if (left === 0) strikeOnce();
      };
    }
    void pause(UNHEARD.ms).then(strikeOnce);
  });
  await struck;
  return faultMs;
}

/** By another than L, or by L when only one that needs nobody may still ack (R15). */
function wentOn({ writer }: Topic, faultMs: number): boolean {
  return writer.acked.some(
    ({ ackedBy, ackedMs }) =>
      ackedMs > faultMs && (ackedBy !== "L" || ackedMs > faultMs + LEASE_MS + 1_000),
  );
}

async function outcomeOf(
  { bootstrap, successors }: CellCluster,
  { startIsr, fault }: FaultPlan,
  { name, settings, writer: { acked } }: Topic,
  { faultMs, healedMs, wentOn }: Seen,
): Promise<Outcome> {
  // What comes from a dead leader was on its way when it died.
  const givenInLife = (ack: AckedRecord): AckedRecord =>
    ack.ackedBy === "L" && ack.ackedMs > faultMs && ack.ackedMs < healedMs
      ? { ...ack, ackedMs: faultMs }
      : ack;
  const log = await readLog(bootstrap.join(","), name);
  const { lost, violations } = judge({
    ...{ settings, startIsr, fault, faultMs, wentOn },
    acked: LEADER_LIVES.has(fault.kind) ? acked : acked.map(givenInLife),
    found: new Map(log.map(({ offset, value }) => [offset, String(value)])),
    successor: successors.get(name) ?? null,
    ...{ flushIntervalMs: FLUSH_INTERVAL_MS, leaseMs: LEASE_MS },
  });
  const counts: Partial<Record<Loss, number>> = {};
  for (const { loss } of lost) counts[loss] = (counts[loss] ?? 0) + 1;
  return {
    acked: acked.length,
    lost: counts,
    gapMs: longestGapMs(acked, faultMs),
    violations,
  };
}

function longestGapMs(acked: readonly { readonly ackedMs: number }[], faultMs: number): number {
  const times = acked.map(({ ackedMs }) => ackedMs);
  const gaps = times.map((ms, index) => (ms > faultMs ? ms - (times[index - 1] ?? ms) : 0));
  return Math.round(Math.max(0, ...gaps));
}
