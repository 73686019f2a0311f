import { describe, expect, test, vi } from "vitest";
import { must } from "../../../src/base/assert.ts";
import type { Disk, DiskError } from "../../../src/base/disk.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { DEFAULT_TIMING } from "../../../src/raft/core/state.ts";
import type { VoterChange } from "../../../src/raft/core/voters.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import { CHECKPOINT_FILE } from "../../../src/raft/log/durable-point.ts";
import { QuorumStateError } from "../../../src/raft/log/quorum-state.ts";
import { snapshotIdOf } from "../../../src/raft/log/snapshot-file.ts";
import { SnapshotStore } from "../../../src/raft/log/snapshot-store.ts";
import { awaitConvergence, clearFaults, runFaults } from "./faults.ts";
import { type Machine, METADATA_DIRECTORY, QuorumWorld } from "./world.ts";
import { DISK_FULL, LOG_DIRECTORY } from "../../support/sim-world.ts";

const FIRST_SEGMENT = `${METADATA_DIRECTORY}/00000000000000000000.log`;

async function formed(
  seed: number,
  options: { readonly snapshotBytes?: number } = {},
): Promise<{ world: QuorumWorld; leader: Machine }> {
  const world = new QuorumWorld({ seed, voterCount: 3, observerCount: 1 });
  world.snapshotBytes = options.snapshotBytes ?? world.snapshotBytes;
  for (const machine of world.machines) world.start(machine);
  await world.until(() => world.leader !== null, "a leader");
  return { world, leader: leaderOf(world) };
}

function leaderOf(world: QuorumWorld): Machine {
  return must(world.leader, "There is no leader");
}

function driverOf({ process }: Machine): RaftDriver {
  return must(process?.driver ?? null, "Node has not started");
}

async function offer(world: QuorumWorld, count: number): Promise<void> {
  for (let index = 0; index < count; index += 1) {
    world.offer();
    await world.runFor(20);
  }
}

/** Waits for a leader other than `before`. */
async function nextLeader(world: QuorumWorld, before: Machine): Promise<Machine> {
  await world.until(() => world.leader !== null && world.leader !== before, "another leader");
  return leaderOf(world);
}

function follower(world: QuorumWorld): Machine {
  const { leader } = world;
  return must(
    world.machines.slice(0, 3).find((machine) => machine !== leader) ?? null,
    "There is no follower",
  );
}

async function changeVoters(world: QuorumWorld, change: VoterChange): Promise<void> {
  await world.run(driverOf(leaderOf(world)).changeVoters(change).committed);
}

async function startupErrorOf(world: QuorumWorld, machine: Machine): Promise<Error> {
  world.start(machine);
  await world.until(() => (machine.process?.startupError ?? null) !== null, "a startup failure");
  return machine.process?.startupError as Error;
}

async function edit(world: QuorumWorld, machine: Machine, work: (disk: Disk) => Promise<void>) {
  await world.run(work(machine.host.disk.process()));
}

async function takeSnapshot(world: QuorumWorld, ...machines: Machine[]): Promise<void> {
  for (const { process } of machines) process?.application.onSnapshotDue();
  await world.runFor(300);
}

async function corruptFirstBatch(disk: Disk): Promise<void> {
  await (await disk.open(FIRST_SEGMENT)).writev([Buffer.from("!")], 100);
}

describe("a quorum of three voters and an observer", () => {
  test("delivers the leader's appends to all nodes in the same order (state-machine-safety)", async () => {
    const { world } = await formed(1);
    await offer(world, 20);
    await awaitConvergence(world);
    expect(world.acked.size).toBeGreaterThan(15);
  });

  test("loses no acknowledged value when all nodes lose power at once (metadata-always-fsynced)", async () => {
    const { world } = await formed(2);
    await offer(world, 10);
    for (const machine of world.machines) world.losePower(machine);
    for (const machine of world.machines) world.start(machine);
    await world.until(() => world.leader !== null, "a leader");
    await awaitConvergence(world);
    expect(world.acked.size).toBeGreaterThan(8);
  });

  test("makes an isolated leader resign and fail its pending appends (pre-vote-and-check-quorum)", async () => {
    const { world, leader } = await formed(3);
    world.isolate(leader);
    const { leaderEpoch } = driverOf(leader).leader;
    const { committed } = driverOf(leader).append(leaderEpoch, [Buffer.from("uncertain")]);
    await expect(world.run(committed)).rejects.toMatchObject({ errorName: "NOT_CONTROLLER" });
    await nextLeader(world, leader);
    world.healNetwork();
    await awaitConvergence(world);
  });

  test("reports in advance when an isolated leader will resign (leader-lease)", async () => {
    const { world, leader } = await formed(3);
    const driver = driverOf(leader);
    world.isolate(leader);
    await world.runFor(1_000);
    const { leadsUntilMs } = driver.quorum;
    await world.until(() => driver.leader.leaderId !== leader.key.nodeId, "the leader to resign");
    const nowMs = must(leader.process, "Process is not running").clock.nowMs();
    expect(Math.abs(nowMs - leadsUntilMs)).toBeLessThan(1);
    expect(driver.quorum.leadsUntilMs).toBe(-Infinity);
  });

  test("replaces a leader whose disk stalls (resign-on-disk-failure)", async () => {
    const { world, leader } = await formed(4);
    world.stallDisk(leader, 60_000);
    world.offer();
    const stalledAtMs = world.clock.nowMs;
    const next = await nextLeader(world, leader);
    expect(next).not.toBe(leader);
    expect(world.clock.nowMs - stalledAtMs).toBeLessThan(8_000);
    world.kill(leader);
    world.start(leader);
    await awaitConvergence(world);
  });

  test("keeps a leader whose fsync is late only because the process could not run", async () => {
    const { world, leader } = await formed(4);
    await offer(world, 5);
    const before = driverOf(leader).leader;
    world.stallDisk(leader, DEFAULT_TIMING.diskStallTimeoutMs + 1_000);
    world.offer();
    await world.runFor(100);
    world.stallDisk(leader, 0);
    for (let count = 0; count < 3; count += 1) {
      world.clock.stall(1_200);
      await world.runFor(100);
    }
    await world.runFor(5_000);
    expect(driverOf(leader).leader).toEqual(before);
  });

  test("replaces a leader whose disk fails without waiting for a timeout (resign-on-disk-failure)", async () => {
    const { world, leader } = await formed(5);
    world.breakDisk(leader);
    world.offer();
    const brokenAtMs = world.clock.nowMs;
    await nextLeader(world, leader);
    // This is sooner than the fetch timeout.
    expect(world.clock.nowMs - brokenAtMs).toBeLessThan(1_900);
    await clearFaults(world);
    await awaitConvergence(world);
  });

  test("replaces a leader that cannot read the records that a replica needs (repair-from-replica)", async () => {
    const { world } = await formed(14);
    await awaitConvergence(world);
    world.isolate(world.machine(4));
    await offer(world, 5);
    // The restart empties the cache of recent appends.
    for (const machine of world.machines) world.kill(machine);
    for (const machine of world.machines) world.start(machine);
    await world.until(() => world.leader !== null, "a leader");
    await world.runFor(300);
    const leader = leaderOf(world);
    leader.process?.faults.setRules([
      { operations: ["read"], times: Infinity, fault: { kind: "error", code: "EIO" } },
    ]);
    world.healNetwork();
    await nextLeader(world, leader);
    expect(leader.process?.diskFailure?.code).toBe("EIO");
  });

  test("replaces a leader whose disk is full, which follows again once space is freed", async () => {
    const { world, leader } = await formed(6);
    world.fillDisk(leader);
    world.offer();
    await nextLeader(world, leader);
    await offer(world, 5);
    await world.freeDiskSpace(leader);
    await awaitConvergence(world);
    expect(leader.process?.application.failure).toBeNull();
  });

  test("never sends an epoch that a full disk failed to persist, and forgets it (epoch-monotonic)", async () => {
    const { world, leader } = await formed(8);
    const full = follower(world);
    const driver = driverOf(full);
    const { leaderEpoch } = driver.leader;
    world.fillDisk(full);
    world.losePower(leader);
    await world.until(() => driver.log.failure !== null, "the write of a new epoch to fail");
    expect(driver.leader.leaderEpoch).toBeGreaterThan(leaderEpoch);
    for (const machine of world.machines) if (machine !== full) world.losePower(machine);
    await world.freeDiskSpace(full);
    // `world.checks` compares every message that the node sends with its durable state.
    await world.until(
      () => driver.leader.leaderEpoch === leaderEpoch,
      "the node to restart from its durable epoch",
    );
    for (const machine of world.machines) world.start(machine);
    await awaitConvergence(world);
  });

  test("replaces a leader that shuts down without waiting for a timeout", async () => {
    const { world, leader } = await formed(7);
    await offer(world, 5);
    await world.close(leader);
    const closedAtMs = world.clock.nowMs;
    await nextLeader(world, leader);
    expect(world.clock.nowMs - closedAtMs).toBeLessThan(1_900);
    world.start(leader);
    await awaitConvergence(world);
  });

  test("moves an observer to the new leader quickly (fast-failure-detection)", async () => {
    for (let seed = 20; seed < 30; seed += 1) {
      const { world, leader } = await formed(seed);
      await world.close(leader);
      const { key: next } = await nextLeader(world, leader);
      const electedAtMs = world.clock.nowMs;
      const observer = driverOf(world.machine(4));
      await world.until(
        () => observer.leader.leaderId === next.nodeId,
        "the observer to follow the new leader",
      );
      // Its request to the old leader may have to time out first.
      const boundMs = DEFAULT_TIMING.requestTimeoutMs + 200;
      expect(world.clock.nowMs - electedAtMs).toBeLessThan(boundMs);
    }
  });

  test("reports no progress for a voter that has not fetched from the new leader", async () => {
    const { world, leader } = await formed(7);
    world.kill(leader);
    const next = await nextLeader(world, leader);
    const replicaIds = () => driverOf(next).quorum.replicas.map(({ nodeId }) => nodeId);
    await world.until(() => replicaIds().length >= 2, "the other nodes to fetch");
    expect(replicaIds()).not.toContain(leader.key.nodeId);
  });

  test("makes a wiped founder rejoin the existing cluster as an observer (quorum-bootstrap)", async () => {
    for (const seed of [8, 9]) {
      const { world } = await formed(seed);
      await offer(world, 5);
      // Node 1 is the founder.
      world.wipe(world.machine(1));
      world.start(world.machine(1));
      await world.until(() => world.leader !== null, "a leader");
      await awaitConvergence(world);
      const { voters } = driverOf(leaderOf(world)).quorum;
      expect(voters.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3]);
      expect(driverOf(world.machine(1)).leader.leaderId).not.toBe(1);
    }
  });

  test("replaces a wiped voter with its new directory id (KIP-853)", async () => {
    const { world } = await formed(10);
    await offer(world, 5);
    const wiped = follower(world);
    const { nodeId, directoryId } = wiped.key;
    world.wipe(wiped);
    world.start(wiped);
    await awaitConvergence(world);
    const added = { ...wiped.key, endpoints: [{ name: "C", host: "localhost", port: 9093 }] };
    await expect(changeVoters(world, { kind: "add", voter: added })).rejects.toMatchObject({
      errorName: "DUPLICATE_VOTER",
    });
    await changeVoters(world, { kind: "remove", voter: { nodeId, directoryId } });
    await changeVoters(world, { kind: "add", voter: added });
    world.checks.voters = driverOf(leaderOf(world)).quorum.voters;
    expect(world.checks.voters.find((voter) => voter.nodeId === nodeId)).toEqual(added);
    await awaitConvergence(world);
    for (const machine of world.machines) world.losePower(machine);
    for (const machine of world.machines) world.start(machine);
    await world.until(() => world.leader !== null, "a leader");
    expect(driverOf(wiped).quorum.voters.find((voter) => voter.nodeId === nodeId)).toEqual(added);
    await awaitConvergence(world);
  });
});

describe("a leader logs its election, and that it resigns because", () => {
  const causes: Record<string, (world: QuorumWorld, leader: Machine) => unknown> = {
    "this node is shutting down": (world, leader) => world.close(leader),
    "the metadata log has failed": (world, leader) => world.breakDisk(leader),
    "an fsync of the metadata log has stalled": (world, leader) => world.stallDisk(leader, 60_000),
    "a majority of the voters has not fetched from this node in time": (world, leader) =>
      world.isolate(leader),
    "this node is no longer a voter": (world, { key }) =>
      changeVoters(world, { kind: "remove", voter: key }),
    "a newer epoch has begun": (world, leader) => {
      const epoch = driverOf(leader).leader.leaderEpoch + 1;
      const rejection = { kind: "rejection", epoch, leaderId: null } as const;
      leader.process!.transport.listener!.onMessage(follower(world).key, rejection);
    },
  };

  test.each(Object.entries(causes))("%s", async (reason, cause) => {
    const { world, leader } = await formed(1);
    const { logger } = leader.process!;
    await offer(world, 5);
    await cause(world, leader);
    world.offer();
    await world.until(() => world.leader !== leader, "the leader to resign");
    const messages = logger.lines
      .filter(({ level }) => level === "info")
      .map(({ message }) => message);
    expect(messages.filter((text) => text.includes("active controller"))).toEqual([
      "Elected as the active controller",
      `Resigned as the active controller: ${reason}`,
    ]);
  });
});

describe("a voter that has lost its vote (no-vote-without-state)", () => {
  test.each([
    ["quorum-state is missing", (disk: Disk) => disk.remove(`${METADATA_DIRECTORY}/quorum-state`)],
    ["the metadata directory is missing", (disk: Disk) => disk.remove(METADATA_DIRECTORY)],
    [
      "quorum-state is corrupt",
      async (disk: Disk) => {
        const file = await disk.open(`${METADATA_DIRECTORY}/quorum-state`);
        await file.writev([Buffer.from("{")], 1);
      },
    ],
  ])("does not start if %s", async (_name, work) => {
    const { world } = await formed(11);
    await offer(world, 3);
    const machine = follower(world);
    world.kill(machine);
    await edit(world, machine, work);
    const error = await startupErrorOf(world, machine);
    expect(error).toBeInstanceOf(QuorumStateError);
    expect(error.message).toMatch(
      /quorum-state is (missing|corrupt).*cannot vote safely.*empty log directory/,
    );
  });

  test("does not start if it was added after the quorum had formed", async () => {
    const { world } = await formed(15);
    const machine = follower(world);
    const voter = machine.key;
    world.wipe(machine);
    world.start(machine);
    await awaitConvergence(world);
    await changeVoters(world, { kind: "remove", voter });
    await changeVoters(world, { kind: "add", voter: { ...machine.key, endpoints: [] } });
    world.checks.voters = driverOf(leaderOf(world)).quorum.voters;
    await awaitConvergence(world);
    world.kill(machine);
    await edit(world, machine, (disk) => disk.remove(METADATA_DIRECTORY));
    expect(await startupErrorOf(world, machine)).toBeInstanceOf(QuorumStateError);
  });

  test("does not start as a single-node cluster", async () => {
    const { world } = await formed(12);
    await offer(world, 3);
    const machine = leaderOf(world);
    world.kill(machine);
    const disk = machine.host.disk.process();
    const ports = { ...world.ports(), disk, logger: SILENT_LOGGER };
    const opening = RaftDriver.open(ports, { logDirectory: LOG_DIRECTORY, ...machine.key });
    await expect(world.run(opening)).rejects.toThrow(/other voters/);
  });
});

describe("a voter that has lost records (no-vote-without-state)", () => {
  test("does not start without a segment whose first records it has only just acknowledged", async () => {
    const { world, leader } = await formed(11);
    world.kill(leader);
    await edit(world, leader, (disk) => disk.remove(FIRST_SEGMENT));
    expect(await startupErrorOf(world, leader)).toMatchObject({ code: "CORRUPT_METADATA" });
  });

  test.each([
    ["its segment is missing", (disk: Disk) => disk.remove(FIRST_SEGMENT)],
    ["its first batch is corrupt", corruptFirstBatch],
    ["quorum-state is missing", (disk: Disk) => disk.remove(`${METADATA_DIRECTORY}/quorum-state`)],
  ])("fails for good after a full disk if %s", async (_name, work) => {
    const { world } = await formed(11);
    await awaitConvergence(world);
    const machine = follower(world);
    const { log } = driverOf(machine);
    world.fillDisk(machine);
    world.offer();
    await world.until(() => log.failure !== null, "the append to fail");
    await edit(world, machine, work);
    // The directory's monitor fails the log if its recovery throws.
    await world.freeDiskSpace(machine).catch((error: unknown) => log.fail(error as DiskError));
    await world.runFor(1_000);
    expect(log.failure?.code).toMatch(/EIO|ENODATA/);
    world.kill(machine);
    expect((await startupErrorOf(world, machine)).message).toContain("empty log directory");
  });

  test("does not start after a truncation that met corruption below its offset", async () => {
    const { world, leader } = await formed(3);
    await awaitConvergence(world);
    world.isolate(leader);
    world.offer();
    await nextLeader(world, leader);
    await edit(world, leader, async (disk) => (await disk.open(FIRST_SEGMENT)).truncate(100));
    world.healNetwork();
    await world.until(() => driverOf(leader).log.failure !== null, "the truncation to fail");
    world.kill(leader);
    expect(await startupErrorOf(world, leader)).toMatchObject({ code: "CORRUPT_METADATA" });
  });

  test("cannot make a restarted node truncate committed records (no-committed-metadata-truncation)", async () => {
    const { world, leader } = await formed(11);
    await awaitConvergence(world);
    await world.runFor(2_000);
    const intact = follower(world);
    const {
      nextOffset: fetchOffset,
      leader: { leaderEpoch: epoch },
    } = driverOf(intact);
    for (const machine of world.machines) world.losePower(machine);
    world.start(leader);
    world.isolate(leader);
    world.start(intact);
    await world.until(() => intact.process?.driver !== null, "the node to start");
    intact.process?.transport.listener?.onMessage(leader.key, {
      kind: "fetchResponse",
      epoch,
      fetchOffset,
      lastFetchedEpoch: epoch,
      highWatermark: 0,
      outcome: { kind: "diverging", epoch, endOffset: fetchOffset - 1 },
    });
    expect(driverOf(intact).nextOffset).toBe(fetchOffset);
  });

  test("does not start without its recovery point in the epoch in which it added the second voter", async () => {
    const world = new QuorumWorld({ seed: 1, voterCount: 1, observerCount: 1 });
    for (const machine of world.machines) world.start(machine);
    await awaitConvergence(world);
    await changeVoters(world, { kind: "add", voter: { ...world.machine(2).key, endpoints: [] } });
    const first = world.machine(1);
    await world.close(first);
    await edit(world, first, (disk) => disk.remove(`${METADATA_DIRECTORY}/${CHECKPOINT_FILE}`));
    expect(await startupErrorOf(world, first)).toBeInstanceOf(QuorumStateError);
  });
});

describe("a voter that is short of disk space or file descriptors", () => {
  const NO_DESCRIPTOR = { kind: "error", code: "EMFILE" } as const;
  const SLOW = { kind: "delay", ms: 3_000 } as const;

  function faultsOf({ process }: Machine) {
    return must(process, "Node has not started").faults;
  }

  async function failAppend(world: QuorumWorld, machine: Machine): Promise<void> {
    world.fillDisk(machine);
    world.offer();
    await world.until(() => driverOf(machine).log.failure !== null, "the log to fail");
  }

  test("recovers while a snapshot is being renamed", async () => {
    const { world } = await formed(14);
    await awaitConvergence(world);
    const machine = follower(world);
    faultsOf(machine).setRules([{ operations: ["rename"], path: "*.part", fault: SLOW }]);
    await takeSnapshot(world, machine);
    await failAppend(world, machine);
    world.isolate(machine);
    await world.freeDiskSpace(machine);
    await world.runFor(SLOW.ms);
    world.healNetwork();
    await awaitConvergence(world);
  });

  test("recovers if its log fails again while the core is restarting", async () => {
    const { world } = await formed(14);
    await awaitConvergence(world);
    const machine = follower(world);
    const { log } = driverOf(machine);
    await failAppend(world, machine);
    const shortage = must(log.failure, "The log has not failed");
    faultsOf(machine).setRules([{ operations: ["close"], path: "quorum-state", fault: SLOW }]);
    const recovered = log.recover();
    await world.until(() => faultsOf(machine).isDelaying, "the core to read its vote");
    log.fail(shortage);
    await world.run(recovered);
    await world.freeDiskSpace(machine);
    await world.runFor(300);
    // A late end of the first restart would replace a core that is persisting the next epoch.
    faultsOf(machine).setRules([
      { operations: ["datasync"], path: "quorum-state*", times: 1, fault: SLOW },
    ]);
    const leader = leaderOf(world);
    await world.close(leader);
    await world.runFor(2 * SLOW.ms);
    await nextLeader(world, leader);
    world.start(leader);
    await awaitConvergence(world);
  });

  test.each([
    ["before", 0],
    ["after", SLOW.ms],
  ])("recovers from a failure during a truncation, %s that has finished", async (_when, waitMs) => {
    const { world, leader: machine } = await formed(14);
    await awaitConvergence(world);
    world.isolate(machine);
    world.offer();
    await nextLeader(world, machine);
    faultsOf(machine).setRules([
      { operations: ["datasync"], path: `${CHECKPOINT_FILE}*`, times: 1, fault: SLOW },
      { operations: ["create"], path: "*.part", fault: NO_DESCRIPTOR },
    ]);
    world.healNetwork();
    await world.until(() => faultsOf(machine).isDelaying, "the truncation");
    await takeSnapshot(world, machine);
    expect(driverOf(machine).log.failure?.code).toBe("EMFILE");
    await world.runFor(waitMs);
    await world.freeDiskSpace(machine);
    await awaitConvergence(world);
  });

  test("recovers if it cannot open an older segment while the core is restarting", async () => {
    const { world } = await formed(14);
    await awaitConvergence(world);
    const machine = follower(world);
    const { log } = driverOf(machine);
    await takeSnapshot(world, machine);
    await awaitConvergence(world);
    await failAppend(world, machine);
    faultsOf(machine).setRules([{ operations: ["close"], path: "quorum-state", fault: SLOW }]);
    const recovered = log.recover();
    await world.until(() => faultsOf(machine).isDelaying, "the core to read its vote");
    faultsOf(machine).setRules([{ operations: ["open"], times: Infinity, fault: NO_DESCRIPTOR }]);
    await world.run(recovered);
    await world.until(() => log.failure !== null, "the log to fail again");
    expect(log.failure?.code).toBe("EMFILE");
    await world.freeDiskSpace(machine);
    await awaitConvergence(world);
  });
});

describe("snapshots", () => {
  test("are fetched by a follower behind the leader's log start, followed by the log (KIP-630)", async () => {
    const { world } = await formed(13, { snapshotBytes: 2_000 });
    const behind = follower(world);
    world.kill(behind);
    await offer(world, 150);
    world.start(behind);
    await awaitConvergence(world);
    expect(world.checks.fetchedSnapshotCount).toBeGreaterThan(0);
  });

  test("are installed after recovery if the disk filled up during the installation", async () => {
    const { world } = await formed(19, { snapshotBytes: 2_000 });
    const behind = follower(world);
    world.kill(behind);
    await offer(world, 150);
    world.start(behind);
    const { process } = behind;
    await world.until(() => (process?.driver ?? null) !== null, "the node to start");
    const fault = { kind: "error", code: "ENOSPC" } as const;
    process?.faults.setRules([{ operations: ["create"], path: "*.log", fault }]);
    await world.until(() => driverOf(behind).log.failure !== null, "the log reset to fail");
    await world.freeDiskSpace(behind);
    await awaitConvergence(world);
    expect(world.checks.fetchedSnapshotCount).toBeGreaterThan(0);
  });

  test.each([
    ["corrupt", 0],
    ["corrupt", 3],
    ["missing", 0],
  ])(
    "are replaced by a leader whose newest is %s, with %i records after it",
    async (how, count) => {
      const { world, leader } = await formed(14);
      const { application } = must(leader.process, "Process is not running");
      for (let round = 0; round < 2; round += 1) {
        await awaitConvergence(world);
        application.onSnapshotDue();
        await world.runFor(1_000);
      }
      await offer(world, count);
      await edit(world, leader, async (disk) => {
        const newest = (await disk.list(METADATA_DIRECTORY)).findLast(snapshotIdOf);
        const path = `${METADATA_DIRECTORY}/${newest!}`;
        if (how === "missing") await disk.remove(path);
        else await (await disk.open(path)).writev([Buffer.from("!")], 100);
      });
      const joining = follower(world);
      world.wipe(joining);
      world.start(joining);
      await world.until(
        () => joining.deliveredOffset === leader.deliveredOffset,
        "the node to join",
      );
      expect(world.leader).toBe(leader);
      await awaitConvergence(world);
    },
  );

  test("do not stall a follower that has no space to checkpoint the new segment", async () => {
    const { world } = await formed(14);
    await awaitConvergence(world);
    const machine = follower(world);
    await takeSnapshot(world, machine);
    machine.process?.faults.setRules([{ ...DISK_FULL, path: `${CHECKPOINT_FILE}*` }]);
    world.offer();
    await world.runFor(2_000);
    expect(machine.process?.diskFailure?.code).toBe("ENOSPC");
    await world.freeDiskSpace(machine);
    await awaitConvergence(world);
  });

  test("are fetched by a former leader that saw their records committed before its own fsync", async () => {
    const { world, leader } = await formed(14);
    await awaitConvergence(world);
    await world.runFor(1_000);
    const segment = await world.run(leader.host.disk.process().open(FIRST_SEGMENT));
    const syncedBytes = await world.run(segment.size());
    leader.process?.faults.setRules([
      { operations: ["datasync"], path: "*.log", fault: { kind: "delay", ms: 60_000 } },
    ]);
    for (let round = 0; round < 2; round += 1) {
      await offer(world, 5);
      await takeSnapshot(world, ...world.machines.filter((machine) => machine !== leader));
    }
    await world.runFor(1_500);
    expect(world.lastAcked).not.toBeNull();
    world.losePower(leader);
    // The simulated disk keeps a random part of the unsynced bytes.
    await edit(world, leader, async (disk) =>
      (await disk.open(FIRST_SEGMENT)).truncate(syncedBytes),
    );
    world.start(leader);
    await awaitConvergence(world);
    expect(world.checks.fetchedSnapshotCount).toBeGreaterThan(0);
  });

  test("are forgotten if a full disk interrupts their installation, and the next leader sends records", async () => {
    const { world, leader } = await formed(14);
    await awaitConvergence(world);
    const machine = world.machine(4);
    world.isolate(machine);
    for (let round = 0; round < 2; round += 1) {
      await offer(world, 5);
      await takeSnapshot(world, leader);
    }
    machine.process?.faults.setRules([
      { ...DISK_FULL, operations: ["rename"], path: "*.checkpoint*" },
    ]);
    world.healNetwork();
    await world.until(() => driverOf(machine).log.failure !== null, "the installation to fail");
    world.kill(leader);
    await nextLeader(world, leader);
    world.start(leader);
    await world.freeDiskSpace(machine);
    await awaitConvergence(world);
    expect(driverOf(machine).log.failure).toBeNull();
  });

  test("fall back to the previous one if the newest is corrupt", async () => {
    const { world } = await formed(14, { snapshotBytes: 2_000 });
    await offer(world, 150);
    const machine = follower(world);
    await world.close(machine);
    await edit(world, machine, async (disk) => {
      const names = (await disk.list(METADATA_DIRECTORY)).filter((name) =>
        /checkpoint$/.test(name),
      );
      const newest = names.filter((name) => /^\d{20}-/.test(name)).at(-1) ?? "";
      const file = await disk.open(`${METADATA_DIRECTORY}/${newest}`);
      await file.writev([Buffer.from("!")], 100);
      const ports = { disk, clock: world.ports().clock, logger: SILENT_LOGGER };
      const found = await SnapshotStore.open(ports, METADATA_DIRECTORY);
      expect(found.newest?.id.endOffset).toBeLessThan(Number(newest.slice(0, 20)));
    });
    world.start(machine);
    await awaitConvergence(world);
  });

  test("survive a power loss at any point of the transfer and installation", async () => {
    for (let seed = 15; seed < 19; seed += 1) {
      const { world } = await formed(seed, { snapshotBytes: 1_500 });
      const behind = follower(world);
      await offer(world, 3);
      world.kill(behind);
      await offer(world, 100);
      for (let round = 0; round < 3; round += 1) {
        world.start(behind);
        await world.runFor(1 + ((seed * 37 + round * 101) % 160));
        world.losePower(behind);
      }
      world.start(behind);
      await awaitConvergence(world);
    }
  });
});

test.each([1, 2, 3, 4, 5, 6, 7, 8])("converges after the faults of seed %i", async (seed) => {
  const { ackedCount, faultCount } = await runFaults(seed);
  expect(faultCount).toBeGreaterThan(3);
  expect(ackedCount).toBeGreaterThan(10);
});

test("adds a voter whose last fetch becomes too old just after the change was validated", async () => {
  const world = new QuorumWorld({ seed: 1, voterCount: 1, observerCount: 1 });
  for (const machine of world.machines) world.start(machine);
  await awaitConvergence(world);
  const leader = leaderOf(world);
  const { clock } = leader.process!;
  // Unlike the simulated clock, a real one advances between two reads in the same tick.
  const nowMs = clock.nowMs();
  vi.spyOn(clock, "nowMs")
    .mockReturnValueOnce(nowMs)
    .mockReturnValue(nowMs + DEFAULT_TIMING.fetchTimeoutMs + 1);
  const voter = { ...world.machine(2).key, endpoints: [] };
  const { lastOffset } = driverOf(leader).changeVoters({ kind: "add", voter });
  expect(driverOf(leader).nextOffset).toBe(lastOffset + 1);
});
