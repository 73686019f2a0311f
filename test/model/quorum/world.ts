import { must } from "../../../src/base/assert.ts";
import { type Disk, type DiskError, isResourceExhausted } from "../../../src/base/disk.ts";
import { type Random, randomBelow, randomUuid, SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { DEFAULT_TIMING } from "../../../src/raft/core/state.ts";
import type { ReplicaKey } from "../../../src/raft/core/voters.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import { formQuorum } from "../../../src/raft/bootstrap/form-quorum.ts";
import type { LeaderAndEpoch, RaftListener, SnapshotPart } from "../../../src/raft/raft-client.ts";
import type { CommittedBatch } from "../../../src/raft/log/committed-batches.ts";
import type {
  RaftMessage,
  RaftTransport,
  RaftTransportListener,
} from "../../../src/raft/transport/transport.ts";
import { ProcessClock } from "../../../src/sim/runtime/clock.ts";
import { FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { QuorumChecks } from "./checks.ts";
import {
  DISK_FULL,
  FSYNC_FAILS,
  LOG_DIRECTORY,
  SimHost,
  SimLoop,
  type SimProcess,
} from "../../support/sim-world.ts";
import { RecordingLogger } from "../../unit/server/support/recording-logger.ts";

export const CLUSTER_ID = "q1Sh-9_ISia_zwGINzRvyQ";
export const METADATA_DIRECTORY = `${LOG_DIRECTORY}/__cluster_metadata-0`;

/** A state machine that records what it receives and reports it to the checks. */
class Application implements RaftListener {
  readonly values: string[] = [];
  leader: LeaderAndEpoch | null = null;
  failure: Error | null = null;
  readonly #machine: Machine;
  readonly #checks: QuorumChecks;

  constructor(machine: Machine, checks: QuorumChecks) {
    this.#machine = machine;
    this.#checks = checks;
  }

  onCommitted(batches: readonly CommittedBatch[]): void {
    for (const batch of batches) {
      this.#checks.onDelivered(this.#machine, batch);
      this.values.push(...batch.records.map(String));
    }
  }

  onSnapshot({ endOffset, records, isFirst, isLast }: SnapshotPart): void {
    if (isFirst) this.values.length = 0;
    this.values.push(...records.map(String));
    if (!isLast) return;
    this.#checks.onSnapshot(this.#machine, endOffset, this.values);
  }

  onSnapshotDue(): void {
    const { deliveredOffset, process } = this.#machine;
    const records = this.values.map((value) => Buffer.from(value));
    void process?.driver?.createSnapshot(deliveredOffset, 1_000, records);
  }

  onLeaderChange(leader: LeaderAndEpoch): void {
    this.failure = null;
    this.leader = leader;
    this.#checks.onLeaderChange(this.#machine, leader);
  }

  onFailure(error: Error): void {
    this.failure = error;
    this.leader = null;
  }
}

interface Process extends SimProcess {
  readonly logger: RecordingLogger;
  readonly faults: FaultyDisk;
  readonly transport: SimTransport;
  readonly application: Application;
  driver: RaftDriver | null;
  /** The error that prevented startup, or null. */
  startupError: unknown;
  diskFailure: DiskError | null;
}

export interface Machine {
  key: ReplicaKey;
  host: SimHost;
  process: Process | null;
  startCount: number;
  /** The offset after the last batch delivered to the current process. */
  deliveredOffset: number;
  /** The epoch of the last delivered batch. */
  deliveredEpoch: number;
}

/** A RaftTransport over the simulated network. Each message is delayed or lost independently. */
class SimTransport implements RaftTransport {
  readonly discoveredIds = [];
  listener: RaftTransportListener | null = null;
  isClosed = false;
  readonly #world: QuorumWorld;
  readonly #from: Machine;

  constructor(world: QuorumWorld, from: Machine) {
    this.#world = world;
    this.#from = from;
  }

  send(to: number, message: RaftMessage): void {
    if (!this.isClosed) this.#world.send(this.#from, to, message);
  }

  setListener(listener: RaftTransportListener | null): void {
    this.listener = listener;
  }

  close(): Promise<void> {
    this.isClosed = true;
    return Promise.resolve();
  }
}

/**
 * A cluster of real RaftDrivers on simulated disks, with a simulated network and virtual time.
 * QuorumChecks validates the messages, deliveries and durable state throughout.
 */
export class QuorumWorld extends SimLoop {
  readonly random: Random;
  readonly machines: readonly Machine[];
  readonly voters: readonly ReplicaKey[];
  readonly checks: QuorumChecks;
  /** Wraps each process's disk. Used to plant bugs. */
  wrapDisk: (disk: Disk) => Disk = (disk) => disk;
  /** Bytes of records after which a snapshot is due. */
  snapshotBytes = 20 * 1024 * 1024;
  lossPerMille = 0;
  latePerMille = 0;
  /** The values that clients have appended so far. `acked` holds those that were committed. */
  readonly offered: string[] = [];
  readonly acked = new Set<string>();
  #offeredAtMs = 0;
  readonly #net: Random;
  readonly #blockedLinks = new Set<string>();

  constructor(options: {
    readonly seed: number;
    readonly voterCount: number;
    readonly observerCount: number;
  }) {
    super();
    this.random = new SeededRandom(`quorum-${options.seed}`);
    this.#net = this.random.fork("net");
    const ids = this.random.fork("ids");
    const count = options.voterCount + options.observerCount;
    const keys = Array.from({ length: count }, (_, index) => ({
      nodeId: index + 1,
      directoryId: randomUuid(ids),
    }));
    this.voters = keys.slice(0, options.voterCount);
    this.machines = keys.map((key) => ({
      key,
      host: this.#newHost(`${key.nodeId}`),
      process: null,
      startCount: 0,
      deliveredOffset: 0,
      deliveredEpoch: 0,
    }));
    this.checks = new QuorumChecks(this.voters, this.machines);
  }

  machine(nodeId: number): Machine {
    return must(
      this.machines.find(({ key }) => key.nodeId === nodeId),
      "No such machine",
    );
  }

  get live(): readonly Machine[] {
    return this.machines.filter(({ process }) => process !== null);
  }

  start(machine: Machine): void {
    if (machine.process !== null) return;
    machine.startCount += 1;
    machine.deliveredOffset = 0;
    const name = `process-${machine.key.nodeId}-${machine.startCount}`;
    const ports = machine.host.startProcess(this.random.fork(name));
    const process: Process = {
      ...ports,
      logger: new RecordingLogger(),
      faults: new FaultyDisk({ disk: this.wrapDisk(ports.disk), clock: ports.clock }),
      transport: new SimTransport(this, machine),
      application: new Application(machine, this.checks),
      driver: null,
      startupError: null,
      diskFailure: null,
    };
    machine.process = process;
    void this.#open(machine, process).catch((error: unknown) => {
      process.startupError = error;
    });
  }

  async #open(machine: Machine, process: Process): Promise<void> {
    const { key } = machine;
    const { clock, faults: disk, logger, random, timers, transport } = process;
    const { quorumId, voters } = await formQuorum(
      { disk, clock, transport, logger },
      {
        logDirectory: LOG_DIRECTORY,
        self: key,
        clusterId: CLUSTER_ID,
        quorumId: null,
        voterIds: this.voters.map(({ nodeId }) => nodeId),
        isController: this.voters.some(({ nodeId }) => nodeId === key.nodeId),
      },
      new AbortController().signal,
    );
    process.driver = await RaftDriver.open(
      { disk, clock, timers, random, logger },
      {
        logDirectory: LOG_DIRECTORY,
        ...key,
        onDiskFailure: (error) => {
          process.diskFailure ??= error;
          // As in production, a directory fails all its logs if it is offline, but not if it is full.
          if (!isResourceExhausted(error)) process.driver?.log.fail(error);
        },
        peers: {
          transport,
          clusterId: CLUSTER_ID,
          quorumId,
          voters: voters.map((voter) => ({ ...voter, endpoints: [] })),
          timing: DEFAULT_TIMING,
          fetchMaxBytes: 4096,
          // Every machine of this world stands for a broker.
          isController: true,
          isRegistered: () => true,
          isBrokerId: () => true,
        },
        snapshots: { maxBytes: this.snapshotBytes, maxIntervalMs: 3_600_000 },
      },
    );
    this.checks.onStarted(machine, process.driver.leader.leaderEpoch);
    await process.driver.start(process.application);
  }

  /** Kills the process as with kill -9. The page cache survives. */
  kill(machine: Machine): void {
    const { process } = machine;
    if (process === null) return;
    machine.host.kill();
    process.transport.isClosed = true;
    process.transport.listener = null;
    machine.process = null;
  }

  losePower(machine: Machine): void {
    this.kill(machine);
    machine.host.losePower();
  }

  /**
   * Replaces the machine's disk with an empty one. It keeps its node id but gets a new directory
   * id.
   */
  wipe(machine: Machine): void {
    this.kill(machine);
    const { nodeId } = machine.key;
    machine.key = { nodeId, directoryId: randomUuid(this.random) };
    machine.host = this.#newHost(`${nodeId}-${machine.startCount}`);
  }

  async close(machine: Machine): Promise<void> {
    const driver = machine.process?.driver;
    if (driver !== null && driver !== undefined) await this.run(driver.close());
    this.kill(machine);
  }

  /** Blocks messages in one direction. */
  blockLink(from: Machine, to: Machine): void {
    this.#blockedLinks.add(`${from.key.nodeId}>${to.key.nodeId}`);
  }

  isolate(machine: Machine): void {
    for (const other of this.machines) {
      this.blockLink(machine, other);
      this.blockLink(other, machine);
    }
  }

  healNetwork(): void {
    this.#blockedLinks.clear();
    this.lossPerMille = 0;
    this.latePerMille = 0;
  }

  /** Delays every file fsync by `ms`. 0 clears the fault. */
  stallDisk({ process }: Machine, ms: number): void {
    const rule = {
      operations: ["datasync"],
      times: Infinity,
      fault: { kind: "delay", ms },
    } as const;
    process?.faults.setRules(ms === 0 ? [] : [rule]);
  }

  fillDisk({ process }: Machine): void {
    process?.faults.setRules([DISK_FULL]);
  }

  breakDisk({ process }: Machine): void {
    process?.faults.setRules([FSYNC_FAILS]);
  }

  /**
   * Clears the disk faults and recovers the log, as the directory's monitor does once space is
   * free.
   */
  async freeDiskSpace({ process }: Machine): Promise<void> {
    process?.faults.setRules([]);
    const driver = process?.driver;
    if (driver === null || driver === undefined || driver.log.failure === null) return;
    await this.run(driver.log.recover());
  }

  send(from: Machine, to: number, message: RaftMessage): void {
    this.checks.onSent(from, to, message);
    const isLost = randomBelow(this.#net, 1_000) < this.lossPerMille;
    const isLate = randomBelow(this.#net, 1_000) < this.latePerMille;
    const { key } = from;
    const { process } = from;
    const copy = copyOf(message);
    const delayMs = 0.2 + randomBelow(this.#net, isLate ? 2_000 : 5);
    this.clock.schedule("io", delayMs, () => {
      const target = this.machines.find((each) => each.key.nodeId === to);
      const isBlocked = this.#blockedLinks.has(`${key.nodeId}>${to}`);
      if (isLost || isBlocked || target === undefined) return;
      if (target.process === null) {
        if (from.process === process) process?.transport.listener?.onUnreachable(to);
        return;
      }
      target.process.transport.listener?.onMessage(key, copy);
    });
  }

  /** Appends one value on every node that accepts it as the leader. */
  offer(): void {
    this.#offeredAtMs = this.clock.nowMs;
    for (const { process } of this.live) {
      const leader = process?.application.leader;
      const driver = process?.driver;
      if (driver === null || driver === undefined || leader === null || leader === undefined)
        continue;
      const value = `value-${this.offered.length}`;
      try {
        const { committed } = driver.append(leader.leaderEpoch, [Buffer.from(value)]);
        this.offered.push(value);
        committed.then(
          () => this.acked.add(value),
          () => undefined,
        );
      } catch {
        // The node is not the leader or its log has failed, so nothing was appended.
      }
    }
  }

  /** Appends another value, unless the last one was less than a second ago. */
  offerIfIdle(): void {
    if (this.clock.nowMs < this.#offeredAtMs + 1_000) return;
    this.offer();
  }

  /** The last appended value if it was committed, or else null. */
  get lastAcked(): string | null {
    const last = this.offered.at(-1);
    return last !== undefined && this.acked.has(last) ? last : null;
  }

  /** The leader with the highest epoch whose application has been notified, or null. */
  get leader(): Machine | null {
    const leaders = this.live.filter(({ key, process }) => {
      const { leader } = must(process, "Process is not running").application;
      return leader?.leaderId === key.nodeId && process?.driver?.leader.leaderId === key.nodeId;
    });
    leaders.sort((a, b) => epochOf(b) - epochOf(a));
    return leaders[0] ?? null;
  }

  async runFor(ms: number): Promise<void> {
    const endMs = this.clock.nowMs + ms;
    // Make sure that there is an event at the end time.
    this.clock.schedule("io", ms, () => undefined);
    while (this.clock.nowMs < endMs) await this.step();
  }

  /** Runs until the condition holds. Throws after a minute of virtual time. */
  async until(condition: () => boolean, what: string): Promise<void> {
    const endMs = this.clock.nowMs + 60_000;
    while (!condition()) {
      if (this.clock.nowMs > endMs)
        throw new Error(`Timed out waiting for ${what}\n${this.#describe()}`);
      await this.step();
    }
  }

  override async step(): Promise<void> {
    await super.step();
    this.checks.throwIfViolated();
  }

  /** Returns ports for a test that opens a machine's files directly. */
  ports() {
    const clock = new ProcessClock(this.clock);
    return { clock, timers: new TimerQueue(clock), random: this.random.fork("direct") };
  }

  #describe(): string {
    const lines = this.machines.map(({ key, process, deliveredOffset }) => {
      const { driver, application, startupError } = process ?? {};
      const { leader, nextOffset, highWatermark, log } = driver ?? {};
      const failure = log?.failure?.message ?? null;
      const reportedLeader = application?.leader ?? null;
      const fields = {
        leader,
        reportedLeader,
        nextOffset,
        highWatermark,
        deliveredOffset,
        failure,
      };
      return `${key.nodeId}: ${JSON.stringify(fields)} ${startupError instanceof Error ? startupError.message : ""}`;
    });
    return lines.join("\n");
  }

  #newHost(name: string): SimHost {
    return new SimHost(this.clock, this.random.fork(`disk-${name}`));
  }
}

function epochOf({ process }: Machine): number {
  return process?.driver?.leader.leaderEpoch ?? 0;
}

/** Copies a message, so that the receiver shares no buffers with the sender. */
function copyOf(message: RaftMessage): RaftMessage {
  if (message.kind !== "fetchResponse" || message.outcome.kind !== "records") return { ...message };
  const batches = message.outcome.batches.map((batch) => ({
    ...batch,
    bytes: Buffer.from(batch.bytes),
  }));
  return { ...message, outcome: { kind: "records", batches } };
}
