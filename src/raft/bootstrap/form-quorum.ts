import { ignore } from "../../base/ignore.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import { type Disk, DiskError } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { offsetFileName } from "../../storage/format/file-names.ts";
import { listUnlessMissing } from "../../storage/format/log-files.ts";
import { isSameReplica, type ReplicaKey } from "../core/voters.ts";
import { Formation, type FormationEffect, type FormationEvent } from "./formation.ts";
import { readFormationState, writeFormationState } from "./formation-state.ts";
import { METADATA_PARTITION } from "../log/metadata-log.ts";
import {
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
  /** The node ids in controller.quorum.voters. This node need not be one of them. */
  readonly voterIds: readonly number[];
  /** Whether this node has the controller role, and so is a voter or may become one at any time. */
  readonly isController: boolean;
}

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
 * Waits until this node belongs to a cluster, and resolves with that cluster's initial voters (rule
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
): Promise<readonly ReplicaKey[]> {
  const { disk, logger } = ports;
  const { logDirectory, self, voterIds, isController } = options;
  const metadataDirectory = `${logDirectory}/${METADATA_PARTITION}`;
  const state = await readFormationState(disk, logDirectory);
  if (state.kind === "formed") {
    if (isController) await requireQuorumState(disk, metadataDirectory);
    return state.voters;
  }
  // A former single-node cluster that has been extended: its log defines the voters.
  if (await hasLog(disk, metadataDirectory)) return [self];
  const formation = new Formation({ ...options, state });
  logger.info(
    { voterIds, isFounder: formation.isFounder },
    "Waiting for the metadata quorum to form",
  );
  const voters = await new FormationDriver(ports, options, formation).run(signal);
  logger.info({ voters }, "Metadata quorum formed");
  if (voterIds.includes(self.nodeId) && !voters.some((voter) => isSameReplica(voter, self))) {
    logger.warn(
      { ...self },
      "This node is an observer and cannot vote: its directory id is not in the voter set. To make it a " +
        "voter, set controller.quorum.auto.join.enable=true, or remove its old directory id " +
        "and add the new one with kafka-metadata-quorum.",
    );
  }
  return voters;
}

/**
 * Throws QuorumStateError if a controller of a formed quorum has lost its quorum-state file,
 * because it could then vote twice in one epoch (invariant `no-vote-without-state`).
 */
async function requireQuorumState(disk: Disk, directory: string): Promise<void> {
  if ((await readQuorumState(disk, directory)) !== null) return;
  throw new QuorumStateError(
    `${directory}/quorum-state is missing, and this node cannot vote safely without it. ` +
      `Restore the directory, or ${REJOIN_REMEDY}`,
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
  readonly #formed: Promise<readonly ReplicaKey[]>;
  #resolve: (voters: readonly ReplicaKey[]) => void = ignore;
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

  async run(signal: AbortSignal): Promise<readonly ReplicaKey[]> {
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
    const { isFounder, missingIds } = this.#formation;
    if (this.#options.voterIds.length === 0) {
      logger.warn(
        {},
        "No quorum found at controller.quorum.bootstrap.servers. A new quorum can only be formed by controllers that " +
          "set controller.quorum.voters.",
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
        this.#resolve(effect.voters);
        break;
    }
  }

  async #persist({ state }: Extract<FormationEffect, { kind: "persist" }>): Promise<void> {
    const { disk } = this.#ports;
    const { logDirectory } = this.#options;
    try {
      if (state.kind === "formed") await this.#initQuorumState();
      await writeFormationState(disk, logDirectory, state);
    } catch (error) {
      if (!(error instanceof DiskError) && !(error instanceof QuorumStateError)) throw error;
      this.#reject(error);
      return;
    }
    this.#step({ kind: "persisted" });
  }

  /**
   * Writes the initial quorum-state before the "formed" state is persisted. From then on, a missing
   * quorum-state means a lost vote (invariant `no-vote-without-state`).
   */
  async #initQuorumState(): Promise<void> {
    const { disk } = this.#ports;
    const { logDirectory } = this.#options;
    const directory = `${logDirectory}/${METADATA_PARTITION}`;
    await disk.mkdir(directory);
    await disk.syncDir(logDirectory);
    if ((await readQuorumState(disk, directory)) !== null) return;
    await writeQuorumState(disk, directory, NEW_VOTER);
  }
}
