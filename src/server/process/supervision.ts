import { SystemClock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { Interception } from "../../intercept/supervised/interception.ts";
import { type HostedPartition, replicaOf } from "../../replica/hosted-topic.ts";
import type { NodeAddress } from "../../rpc/faulty-rpc.ts";
import { withDefaults } from "../../storage/disk/fault-rules.ts";
import type { Broker } from "../broker.ts";
import { ConfigError } from "../config/error.ts";
import { JOINING_QUORUM } from "../http/health.ts";
import { type MetadataImage, NO_LEADER } from "../metadata/image.ts";
import { DiskFaults } from "./disk-faults.ts";
import {
  type NodeCall,
  type NodeCallName,
  type NodeHandlers,
  type NodeView,
  notifyParent,
  type ReplicaView,
  SUPERVISED_VARIABLE,
} from "./parent.ts";
import { PeerFaults } from "./peer-faults.ts";

/** The calls that act on the state that the broker keeps for its clients. */
type ClientCallName =
  | "lagMetadata"
  | "expireProducers"
  | "expireTransactionalId"
  | "expireSessions"
  | "reloadCertificates";

/**
 * The node's end of the channel from the test kit's supervisor, and the faults that arrive on it. It
 * exists only in a process that the supervisor has started, and nothing on the network leads to it.
 */
export class Supervision {
  readonly clock = new SkewedClock();
  readonly diskFaults: DiskFaults;
  readonly peerFaults: PeerFaults;
  readonly interception: Interception;
  /** The image that the broker reports to clients while it is made to lag. */
  staleImage: MetadataImage | null = null;
  /** The address on which each node of the cluster accepts other nodes. */
  nodes: readonly NodeAddress[] = [];
  #broker: Broker | null = null;

  private constructor(logger: Logger) {
    this.diskFaults = new DiskFaults({ clock: this.clock, logger });
    this.peerFaults = new PeerFaults({ clock: this.clock, logger });
    this.interception = new Interception(logger, {
      notify: notifyParent,
      crash: (action) => {
        // The supervisor may send SIGCONT before it has learned of the power loss.
        for (;;) process.kill(process.pid, action === "power-off" ? "SIGSTOP" : "SIGKILL");
      },
    });
  }

  /**
   * Returns null unless the supervisor has started this process. Otherwise, resolves when the faults
   * from before the node's restart are in force again.
   */
  static async maybeOpen(logger: Logger): Promise<Supervision | null> {
    if (process.env[SUPERVISED_VARIABLE] !== "1" || process.send === undefined) return null;
    const supervision = new Supervision(logger);
    await new Promise<void>((onBegin) => {
      const handlers = { ...supervision.#handlers(onBegin), ...supervision.#clientHandlers() };
      // The supervisor is our own program, so its messages need no validation.
      process.on("message", (call) => respond(handlers, call as NodeCall));
    });
    return supervision;
  }

  watch(broker: Broker): void {
    this.#broker = broker;
  }

  #handlers(onBegin: () => void): Omit<NodeHandlers, ClientCallName> {
    return {
      ...this.interception.calls,
      begin: ({ nodes, ledger }) => {
        this.nodes = nodes;
        if (ledger) this.interception.openLedger(ledger);
        onBegin();
        return null;
      },
      isConnected: ({ clientPort }) => this.#broker?.isConnected(clientPort) ?? false,
      view: () => (this.#broker === null ? null : viewOf(this.#broker)),
      replicas: ({ ids }) =>
        ids.map(({ topic, partition }) =>
          replicaViewOf(this.#broker?.replicas?.topicByName(topic)?.partitions.get(partition)),
        ),
      setLinkFaults: ({ links }) => {
        this.peerFaults.setLinks(links);
        return null;
      },
      addDiskFault: ({ faultId, rule }) => {
        const name = ruleNameOf(faultId);
        this.diskFaults.add(withDefaults({ ...rule, name }), () =>
          notifyParent({ kind: "fault-hit", faultId }),
        );
        return null;
      },
      removeDiskFault: ({ faultId }) => {
        this.diskFaults.remove(ruleNameOf(faultId));
        return null;
      },
      skewClock: ({ ms }) => {
        this.clock.skewMs = ms;
        return null;
      },
    };
  }

  #clientHandlers(): Pick<NodeHandlers, ClientCallName> {
    return {
      lagMetadata: ({ isLagging }) => {
        this.staleImage = isLagging ? (this.#broker?.metadata?.image ?? null) : null;
        return null;
      },
      expireProducers: ({ topic, partition }) => {
        const hosted = this.#broker?.replicas?.topicByName(topic)?.partitions.get(partition);
        replicaOf(hosted)?.log.expireProducers(-Infinity);
        return null;
      },
      expireTransactionalId: ({ transactionalId }) => {
        this.#broker?.expireTransactionalId(transactionalId);
        return null;
      },
      expireSessions: ({ user, exemptUser }) =>
        this.#broker?.expireSessions(({ name }) =>
          user === null ? name !== exemptUser : name === user,
        ) ?? 0,
      reloadCertificates: () => {
        try {
          this.#broker?.tls?.reload();
          return null;
        } catch (error) {
          if (!(error instanceof ConfigError)) throw error;
          return error.message;
        }
      },
    };
  }
}

/** The system clock with an offset on the wall-clock time. Monotonic time is not affected. */
class SkewedClock extends SystemClock {
  skewMs = 0;

  override wallMs(): number {
    return super.wallMs() + this.skewMs;
  }
}

function respond<Name extends NodeCallName>(handlers: NodeHandlers, call: NodeCall<Name>): void {
  notifyParent({ kind: "result", id: call.id, output: handlers[call.name](call.input) });
}

function ruleNameOf(faultId: number): string {
  return `fault ${faultId}`;
}

function replicaViewOf(hosted: HostedPartition | undefined): ReplicaView | null {
  const replica = replicaOf(hosted);
  if (replica === undefined || replica.log.failure !== null) return null;
  const { logStartOffset, flushedEndOffset, logEndOffset } = replica.log;
  const fsyncedOffset = Math.max(logStartOffset, flushedEndOffset);
  return { logStartOffset, fsyncedOffset, highWatermark: replica.highWatermark, logEndOffset };
}

function viewOf(broker: Broker): NodeView | null {
  if (broker.metadata === null) return null;
  const { image, controllerId, voterIds, hasFailed } = broker.metadata;
  const allChecks = broker.health();
  const checks = allChecks.filter((check) => check !== JOINING_QUORUM);
  return {
    offset: image.offset,
    controllerId,
    voterIds,
    isJoiningQuorum: allChecks.includes(JOINING_QUORUM),
    brokers: [...image.brokers.values()]
      .filter(({ isFenced }) => !isFenced)
      .map(({ brokerId, brokerEpoch }) => ({ id: brokerId, epoch: brokerEpoch }))
      .sort((a, b) => a.id - b.id),
    partitions: [...image.topicsByName.values()]
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, leader, replicas, isr, eligibleLeaderReplicas }) => ({
          topic: name,
          partition: partitionIndex,
          leader: leader === NO_LEADER ? null : leader,
          replicas,
          isr,
          elr: eligibleLeaderReplicas,
        })),
      ),
    failedChecks: checks.flatMap(({ status, detail }) => (status === "failed" ? detail : [])),
    hasMetadataLogFailed: hasFailed,
    hasOfflineDirectory: broker.offlineDirectories.length > 0,
    degradedChecks: checks.flatMap(({ status, detail }) => (status === "degraded" ? detail : [])),
  };
}
