import { ignore } from "../../base/ignore.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import { type Disk, DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { offsetFileName } from "../../storage/format/file-names.ts";
import { listUnlessMissing } from "../../storage/format/log-files.ts";
import type { ReplicaKey } from "../core/voters.ts";
import {
  Formation,
  type FormationEffect,
  type FormationEvent,
  type FormationState,
  type FormedQuorum,
} from "./formation.ts";
import { FORMATION_FILE, readFormationState, writeFormationState } from "./formation-state.ts";
import { checkNoSecondQuorum } from "./second-quorum.ts";
import {
  CHECKPOINT_FILE,
  EMPTY_CHECKPOINT,
  readCheckpoint,
  writeCheckpoint,
} from "../log/durable-point.ts";
import { METADATA_PARTITION } from "../log/metadata-log.ts";
import {
  hasHoldfastQuorumState,
  QUORUM_STATE_FILE,
  QuorumStateError,
  readQuorumState,
  REJOIN_REMEDY,
  writeQuorumState,
} from "../log/quorum-state.ts";
import { snapshotIdOf } from "../log/snapshot-file.ts";
import type { RaftMessage, RaftTransport } from "../transport/transport.ts";

export interface FormQuorumPorts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `formQuorum` takes over the transport's listener until its promise settles. */
  readonly transport: RaftTransport;
}

export interface FormQuorumOptions {
  /** The log directory that holds the metadata log. */
  readonly logDirectory: string;
  readonly self: ReplicaKey;
  readonly clusterId: string;
  /** The quorum that the directory has joined according to meta.properties, or null. */
  readonly quorumId: Uuid | null;
  /** The node ids in controller.quorum.voters. This node need not be one of them. */
  readonly voterIds: readonly number[];
  /** Whether this node has the controller role, and so is a voter or may become one at any time. */
  readonly isController: boolean;
}

/**
 * The remedy, for log messages, when a quorum can never elect a leader. A node that kept running
 * would pass the old voter set on to the emptied ones.
 */
export const NEW_CLUSTER_REMEDY =
  "stop all nodes, empty their log directories (in Docker, use new volumes), and start them as a " +
  "new cluster. That deletes all topics.";

/** Interval at which formation messages are resent. */
const INTERVAL_MS = 500;
/** Number of intervals between warnings about the nodes that are still missing. */
const INTERVALS_PER_WARNING = 60;
/**
 * Number of intervals before the first warning. Nodes that were started together are normally up by
 * then.
 */
const INTERVALS_BEFORE_FIRST_WARNING = 6;

/** The initial quorum-state of a node that has never voted or seen an epoch. */
const NEW_VOTER = { leaderEpoch: 0, leaderId: null, voted: null, hasOthers: true } as const;

/**
 * Waits until this node belongs to a cluster, and resolves with that cluster's quorum (rule
 * `quorum-bootstrap`). Call it before `RaftDriver.open`.
 *
 * It resolves immediately if the node has joined before. Otherwise it waits for the other nodes
 * indefinitely, or until the signal aborts. Throws QuorumStateError, DiskError or the signal's
 * reason.
 */
export async function formQuorum(
  ports: FormQuorumPorts,
  options: FormQuorumOptions,
  signal: AbortSignal,
): Promise<FormedQuorum> {
  const { disk } = ports;
  const { logDirectory, self, quorumId, isController } = options;
  const metadataDirectory = `${logDirectory}/${METADATA_PARTITION}`;
  await checkNoSecondQuorum(disk, logDirectory);
  const state = await readFormationState(disk, logDirectory);
  const hasJoined = quorumId !== null || state.kind === "formed";
  const hasRecords = await hasLog(disk, metadataDirectory);
  // The only voter has the only authoritative log, so it carries on with what is left of it.
  const isOnlyVoter =
    hasRecords && (await readQuorumState(disk, metadataDirectory))?.hasOthers === false;
  const mustKeepFiles = hasJoined && !isOnlyVoter;
  if (isController && mustKeepFiles) await requireVoterFiles(disk, logDirectory, state);
  if (state.kind === "formed") return state;
  if (mustKeepFiles || !hasRecords) return await runFormation(ports, options, state, signal);
  await checkNotFromKafkaCluster(disk, metadataDirectory, options);
  // A former single-node cluster that has been extended: its log defines the voters.
  const formed = {
    kind: "formed",
    quorumId: quorumId ?? self.directoryId,
    voters: [self],
  } as const;
  await writeFormationState(disk, logDirectory, formed);
  return formed;
}

async function runFormation(
  ports: FormQuorumPorts,
  options: FormQuorumOptions,
  state: FormationState,
  signal: AbortSignal,
): Promise<FormedQuorum> {
  const { logger } = ports;
  const { voterIds } = options;
  const formation = new Formation({ ...options, state });
  logger.info(
    { voterIds, isFounder: formation.isFounder },
    "Waiting for the metadata quorum to form",
  );
  const formed = await new FormationDriver(ports, options, formation).run(signal);
  logger.info({ voters: formed.voters }, "Metadata quorum formed");
  return formed;
}

/**
 * Throws QuorumStateError if a controller has lost one of the files that it created when it joined
 * (invariant `no-vote-without-state`). Without quorum-state it could vote twice in one epoch.
 * Without the recovery point it cannot tell whether its log is complete, and could elect a
 * candidate that lacks committed records.
 */
async function requireVoterFiles(
  disk: Disk,
  logDirectory: string,
  state: FormationState,
): Promise<void> {
  const directory = `${logDirectory}/${METADATA_PARTITION}`;
  const lost = (problem: string): QuorumStateError =>
    new QuorumStateError(
      `${problem}, and this node cannot vote safely without it. To recover, ${REJOIN_REMEDY}`,
    );
  if ((await readQuorumState(disk, directory)) === null)
    throw lost(`${directory}/${QUORUM_STATE_FILE} is missing`);
  if ((await readCheckpoint(disk, directory)) === null)
    throw lost(`${directory}/${CHECKPOINT_FILE} is missing or corrupt`);
  if (state.kind !== "formed") throw lost(`${logDirectory}/${FORMATION_FILE} is missing`);
}

/**
 * Throws QuorumStateError if the metadata log may be that of one of several Kafka nodes. Like a
 * single-node cluster, they have a log but no formation file, so each would found its own quorum.
 */
async function checkNotFromKafkaCluster(
  disk: Disk,
  directory: string,
  { self, voterIds }: FormQuorumOptions,
): Promise<void> {
  const foundsAlone = voterIds.length === 1 && voterIds[0] === self.nodeId;
  if (foundsAlone || (await hasHoldfastQuorumState(disk, directory))) return;
  throw new QuorumStateError(
    `The metadata log in ${directory} seems to be Apache Kafka's: ${QUORUM_STATE_FILE} is missing or ` +
      "has no checksum. Holdfast cannot take over a Kafka cluster of several nodes. Start all nodes " +
      "with empty log directories (in Docker, new volumes). If this node was a single-node cluster, " +
      "start it once by itself before you add others.",
  );
}

async function hasLog(disk: Disk, directory: string): Promise<boolean> {
  const names = (await listUnlessMissing(disk, directory)) ?? [];
  if (names.some((name) => snapshotIdOf(name) !== null)) return true;
  const segments = names.filter((name) => name.endsWith(".log"));
  const [first] = segments;
  if (first === undefined) return false;
  if (segments.length > 1 || first !== offsetFileName(0, ".log")) return true;
  const file = await disk.open(`${directory}/${first}`);
  try {
    return (await file.size()) > 0;
  } finally {
    await file.close();
  }
}

/** Runs the pure Formation state machine against the disk, transport and clock. */
class FormationDriver {
  readonly #ports: FormQuorumPorts;
  readonly #options: FormQuorumOptions;
  readonly #formation: Formation;
  readonly #formed: Promise<FormedQuorum>;
  #resolve: (formed: FormedQuorum) => void = ignore;
  #reject: (reason: unknown) => void = ignore;
  #timer: Timer | null = null;
  #intervalCount = 0;
  #isDone = false;
  #writing: Promise<void> = Promise.resolve();

  constructor(ports: FormQuorumPorts, options: FormQuorumOptions, formation: Formation) {
    this.#ports = ports;
    this.#options = options;
    this.#formation = formation;
    this.#formed = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  async run(signal: AbortSignal): Promise<FormedQuorum> {
    const abort = (): void => {
      this.#reject(signal.reason);
    };
    signal.addEventListener("abort", abort);
    this.#ports.transport.setListener({
      onMessage: (from, message) => this.#onMessage(from, message),
      onUnreachable: () => undefined,
    });
    try {
      if (signal.aborted) abort();
      else this.#tick();
      return await this.#formed;
    } finally {
      this.#isDone = true;
      this.#timer?.cancel();
      this.#ports.transport.setListener(null);
      signal.removeEventListener("abort", abort);
      // Wait for a pending write, so that it cannot land after the next startup phase has begun.
      await this.#writing;
    }
  }

  #tick(): void {
    const { clock, transport } = this.#ports;
    const { clusterId } = this.#options;
    this.#intervalCount += 1;
    if (this.#intervalCount % INTERVALS_PER_WARNING === INTERVALS_BEFORE_FIRST_WARNING)
      this.#warnStillWaiting();
    this.#timer = clock.after(INTERVAL_MS, () => this.#tick());
    for (const nodeId of transport.discoveredIds)
      transport.send(nodeId, { kind: "askFormed", clusterId });
    this.#step({ kind: "tick" });
  }

  #warnStillWaiting(): void {
    const { logger } = this.#ports;
    const { isFounder, missingIds, promisedToOldDiskIds } = this.#formation;
    if (this.#options.voterIds.length === 0) {
      logger.warn(
        {},
        "No quorum found at controller.quorum.bootstrap.servers. A new quorum can only be formed by controllers that " +
          "set controller.quorum.voters.",
      );
      return;
    }
    if (promisedToOldDiskIds.length > 0) {
      logger.warn(
        { voterIds: promisedToOldDiskIds },
        "This node cannot form the metadata quorum: its disk was replaced after other voters had " +
          `agreed to form one with it. If this persists while all voters are running, ${NEW_CLUSTER_REMEDY}`,
      );
      return;
    }
    const waitsFor = isFounder ? missingIds : "the founder";
    logger.warn(
      { waitsFor },
      "The metadata quorum has not formed yet: all configured voters must be running for the first start",
    );
  }

  #onMessage(from: ReplicaKey, message: RaftMessage): void {
    // Only the nodes in this node's config may tell it who the voters are (rule
    // `members-only-elections`).
    const configuredIds = [...this.#options.voterIds, ...this.#ports.transport.discoveredIds];
    if (!configuredIds.includes(from.nodeId)) return;
    switch (message.kind) {
      case "askPromise":
      case "promised":
      case "askFormed":
      case "formed":
        this.#step({ kind: "message", from, message });
        break;
      default:
        // Ignore Raft messages, since this node is not part of the quorum yet.
        break;
    }
  }

  #step(event: FormationEvent): void {
    if (this.#isDone) return;
    for (const effect of this.#formation.step(event)) this.#do(effect);
  }

  #do(effect: FormationEffect): void {
    switch (effect.kind) {
      case "send":
        this.#ports.transport.send(effect.to, effect.message);
        break;
      case "persist":
        this.#writing = this.#persist(effect);
        break;
      case "formed":
        this.#resolve(effect);
        break;
    }
  }

  async #persist({ state }: Extract<FormationEffect, { kind: "persist" }>): Promise<void> {
    const { disk } = this.#ports;
    const { logDirectory } = this.#options;
    try {
      if (state.kind === "formed") await this.#createVoterFiles();
      await writeFormationState(disk, logDirectory, state);
    } catch (error) {
      if (!(error instanceof DiskError) && !(error instanceof QuorumStateError)) throw error;
      this.#reject(error);
      return;
    }
    this.#step({ kind: "persisted" });
  }

  /**
   * Writes the initial recovery point and quorum-state before the "formed" state is persisted. From
   * then on, a missing file means a loss (invariant `no-vote-without-state`).
   */
  async #createVoterFiles(): Promise<void> {
    const { disk } = this.#ports;
    const { logDirectory } = this.#options;
    const directory = `${logDirectory}/${METADATA_PARTITION}`;
    await disk.mkdir(directory);
    await disk.syncDir(logDirectory);
    if ((await readQuorumState(disk, directory)) !== null) return;
    await writeCheckpoint(disk, directory, EMPTY_CHECKPOINT);
    await writeQuorumState(disk, directory, NEW_VOTER);
  }
}
