// Runs cells of the durability matrix on real broker processes, with kafkajs as the producer.
import { assert, must } from "../../base/assert.ts";
import { delay } from "../../base/clock.ts";
import {
  type CellFault,
  type CellFaultKind,
  faultText,
  type StartIsr,
} from "../../lab/matrix/cells.ts";
import { type AckedRecord, successorOf } from "../../lab/matrix/check-run.ts";
import { expect } from "../../lab/matrix/expectation.ts";
import {
  type Cell,
  cellName,
  type CellTopic,
  faultOf,
  type GroupTask,
  topicsOf,
} from "../../lab/matrix/grid.ts";
import { type CellRun, checkedRun, failedRun, type GroupRun } from "../../lab/matrix/results.ts";
import type { Profile } from "../../server/config/profiles.ts";
import { clock, FLUSH_INTERVAL_MS, LabCluster, LEASE_MS, NODE_OF, replicaOf } from "./cluster.ts";
import { INJECTORS, recoverCluster, sustainFault } from "./faults.ts";
import { LabWriter } from "./writer.ts";

interface RunPlan {
  readonly profile: Profile;
  readonly seed: number;
  readonly startIsr: StartIsr;
  readonly fault: CellFault;
  readonly logEvent: (text: string) => void;
}

interface Topic extends CellTopic {
  readonly writer: LabWriter;
}

interface FaultTimes {
  readonly faultMs: number;
  readonly faultEndMs: number;
}

/** Min number of acknowledged records per topic before the fault. */
const MIN_ACKS = 10;
/** The fault follows this many acks with replication blocked, or this time if L acknowledges none. */
const UNREPLICATED = { acks: 30, ms: 500 };
const LEADER_LIVES: ReadonlySet<CellFaultKind> = new Set(["zombie-leader", "leader-pause"]);
const SHOWS_AVAILABILITY: ReadonlySet<CellFaultKind> = new Set([...LEADER_LIVES, "leader-crash"]);

/**
 * Runs the selected cells of a group in a new cluster. The seed chooses the fault's variant and the
 * configurations, but not the timing. A failure of the run itself counts against every cell in it.
 */
export async function runOnProcesses(
  { group, seed, profile }: GroupTask,
  selected: readonly Cell[],
): Promise<GroupRun> {
  assert(group.type === "records", "transactions run only in the simulator");
  const fault = faultOf(group.kind, seed);
  const planned = topicsOf(group, seed).filter(({ cell }) => selected.map(cellName).includes(cell));
  const [events, startMs]: [string[], number] = [[], clock.nowMs()];
  const logEvent = (text: string): void =>
    void events.push(`${Math.round(clock.nowMs() - startMs)} ms: ${text}`);
  const cluster = await LabCluster.start(profile, logEvent);
  let topics: readonly Topic[] = [];
  try {
    if (!group.isElrEnabled) await cluster.disableElr();
    await cluster.createTopics(planned);
    topics = planned.map((topic) => ({
      writer: new LabWriter(cluster.kit.brokers, topic.name, topic.config.acks),
      ...topic,
    }));
    const plan = { profile, seed, startIsr: group.startIsr, fault, logEvent };
    return { events, cells: await runFault(cluster, plan, topics) };
  } catch (error) {
    const failure = { seed, variant: fault.variant, violations: [String(error)] };
    return { events, cells: planned.map(({ cell }) => failedRun({ cell, ...failure })) };
  } finally {
    await Promise.all(topics.map(({ writer }) => writer.stop()));
    await cluster.kit.close();
  }
}

/** Shrinks the ISR as planned, injects the fault, recovers, and compares each topic's acks with its log. */
async function runFault(
  cluster: LabCluster,
  plan: RunPlan,
  topics: readonly Topic[],
): Promise<readonly CellRun[]> {
  const { profile, startIsr, fault } = plan;
  await cluster.until("every topic has acknowledged records", () =>
    topics.every(({ writer }) => writer.acked.length >= MIN_ACKS),
  );
  await cluster.untilIsr("all replicas are in sync", (isr) => isr.length === 3);
  for (const replica of (["F2", "F1"] as const).slice(0, 3 - startIsr)) {
    await cluster.blockReplicationTo([replica]);
    await cluster.untilIsr(
      `${replica} has left every ISR`,
      (isr) => !isr.includes(NODE_OF[replica]),
    );
  }
  const faultMs = await injectAfterAck(cluster, plan, topics);
  const available = topics.filter(
    ({ config }) => expect(config, startIsr, fault, profile).availability === "continues",
  );
  await sustainFault(cluster, fault, {
    isDetectedAtOnce: profile === "durable" && !LEADER_LIVES.has(fault.kind),
    hasResumed: () => available.every(({ writer }) => hasResumed(writer.acked, faultMs)),
  });
  const faultEndMs = clock.nowMs();
  await recoverCluster(cluster);
  await cluster.untilIsr("all replicas are in sync again", (isr) => isr.length === 3);
  for (const { writer } of topics) writer.finish();
  await cluster.until("every topic has accepted a final record", () =>
    topics.every(({ writer }) => writer.isFinished),
  );
  const runs: CellRun[] = [];
  for (const topic of topics) runs.push(await check(cluster, plan, topic, { faultMs, faultEndMs }));
  return runs;
}

/**
 * Injects the fault right after an ack, before the followers have received the leader's latest
 * records. Returns the time of the fault.
 */
async function injectAfterAck(
  cluster: LabCluster,
  { profile, startIsr, fault, logEvent }: RunPlan,
  topics: readonly Topic[],
): Promise<number> {
  // If all replicas return and the longest log wins the election, replication makes no difference.
  if (startIsr === 1 || fault.variant !== "all nodes return" || profile === "kafka")
    await cluster.blockReplicationTo(["F1", "F2"]);
  let left = UNREPLICATED.acks;
  const acked = new Promise<void>((resolve) => {
    for (const { writer } of topics) {
      writer.onAck = () => {
        left -= 1;
        if (left === 0) resolve();
      };
    }
  });
  await Promise.race([acked, delay(clock, UNREPLICATED.ms)]);
  const faultMs = clock.nowMs();
  await must(INJECTORS[fault.kind], "the fault must run on real processes")(cluster.kit);
  logEvent(`injected ${faultText(fault)}`);
  return faultMs;
}

/** Whether a record was acknowledged after the fault: by a new leader, or by L after its lease. */
function hasResumed(acked: readonly AckedRecord[], faultMs: number): boolean {
  return acked.some(
    ({ ackedBy, ackedMs }) =>
      ackedMs > faultMs && (ackedBy !== "L" || ackedMs > faultMs + LEASE_MS + 1_000),
  );
}

async function check(
  cluster: LabCluster,
  { profile, seed, startIsr, fault }: RunPlan,
  { cell, name, config, writer: { acked } }: Topic,
  { faultMs, faultEndMs }: FaultTimes,
): Promise<CellRun> {
  // An ack received from a dead leader was sent before it died, so date it to the fault.
  const backdate = (ack: AckedRecord): AckedRecord =>
    ack.ackedBy === "L" && ack.ackedMs > faultMs && ack.ackedMs < faultEndMs
      ? { ...ack, ackedMs: faultMs }
      : ack;
  const leaders = cluster.historyOf(name);
  const elected = leaders.flatMap(({ ms, leader, isLeaderRunning }) =>
    ms > faultMs && leader !== null && isLeaderRunning ? replicaOf(leader) : [],
  );
  const duringFault = acked.filter(({ ackedMs }) => ackedMs <= faultEndMs);
  return checkedRun(
    { cell, seed },
    {
      profile,
      config,
      startIsr,
      fault,
      faultMs,
      faultEndMs,
      leaders,
      acked: LEADER_LIVES.has(fault.kind) ? acked : acked.map(backdate),
      found: await cluster.readLog(name),
      successor: successorOf(elected, profile),
      writesContinued: SHOWS_AVAILABILITY.has(fault.kind) ? hasResumed(duringFault, faultMs) : null,
      flushIntervalMs: FLUSH_INTERVAL_MS,
      leaseMs: LEASE_MS,
    },
  );
}
