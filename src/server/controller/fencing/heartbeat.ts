import type { Uuid } from "../../../base/ids.ts";
import {
  type BrokerIncarnation,
  checkBrokerEpoch,
  fenceBroker,
  hasMovableLeadership,
  registeredBroker,
  startControlledShutdown,
  takeDirectoriesOffline,
  unfenceBroker,
} from "./operations.ts";
import type { BrokerHeartbeatManager } from "./heartbeat-manager.ts";
import { chainOperations, type ControllerResult } from "../core/controller.ts";
import { type BrokerImage, LOST_DIRECTORY, type MetadataImage } from "../../metadata/image.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";

export interface HeartbeatCommand extends BrokerIncarnation {
  /** Last metadata offset that the broker has applied. */
  readonly currentMetadataOffset: number;
  readonly wantFence: boolean;
  readonly wantShutDown: boolean;
  /** Log directories that have failed since the broker started. */
  readonly offlineLogDirs: readonly Uuid[];
}

export interface BrokerHeartbeatReply {
  /** Whether the broker has applied its own registration record. */
  readonly isCaughtUp: boolean;
  readonly isFenced: boolean;
  /** Whether the controlled shutdown is complete and the broker may exit. */
  readonly shouldShutDown: boolean;
}

export interface HeartbeatContext {
  readonly heartbeatManager: Pick<BrokerHeartbeatManager, "isShutdownPropagated" | "fencingOffset">;
  readonly topicConfigs: TopicConfigs;
}

/**
 * The state that a heartbeat moves a broker to. "leaving" is a controlled shutdown in progress, and
 * "stopping" is a completed one.
 */
type NextState = "fenced" | "unfenced" | "leaving" | "stopping";

/**
 * Handles BrokerHeartbeat (Kafka's ReplicationControlManager.processBrokerHeartbeat). Throws
 * KafkaError STALE_BROKER_EPOCH.
 *
 * - A broker is unfenced only after it has applied its own registration, and with it the changes of
 *   rule `restart-fencing`.
 * - Unlike in Kafka, it must also have applied its own fencing. Otherwise the response would renew
 *   its lease on partitions that have moved to other leaders (rule `leader-lease`).
 * - A broker that wants to shut down first hands over its leaderships, and may exit once all active
 *   brokers have applied that change.
 */
export function brokerHeartbeat(
  image: MetadataImage,
  command: HeartbeatCommand,
  { heartbeatManager, topicConfigs }: HeartbeatContext,
): ControllerResult<BrokerHeartbeatReply> {
  const { brokerId, offlineLogDirs: directoryIds } = command;
  checkBrokerEpoch(image, command);
  let next: NextState = "fenced";
  const records = chainOperations(
    image,
    (current) => takeDirectoriesOffline(current, { brokerId, directoryIds }, topicConfigs),
    (current) => {
      next = nextState(current, command, heartbeatManager);
      return transition(current, registeredBroker(current, brokerId), next, topicConfigs);
    },
  );
  return { records, response: replyOf(image, command, next) };
}

function replyOf(
  image: MetadataImage,
  command: HeartbeatCommand,
  next: NextState,
): BrokerHeartbeatReply {
  return {
    isCaughtUp: isCaughtUp(registeredBroker(image, command.brokerId), command),
    isFenced: next === "fenced" || next === "stopping",
    shouldShutDown: next === "stopping",
  };
}

function isCaughtUp({ brokerEpoch }: BrokerImage, command: HeartbeatCommand): boolean {
  return command.currentMetadataOffset >= brokerEpoch;
}

function nextState(
  image: MetadataImage,
  command: HeartbeatCommand,
  heartbeatManager: HeartbeatContext["heartbeatManager"],
): NextState {
  const { brokerId, wantFence, wantShutDown } = command;
  const broker = registeredBroker(image, brokerId);
  if (broker.isFenced)
    return nextOfFenced(broker, command, heartbeatManager.fencingOffset(image, brokerId));
  if (broker.isInControlledShutdown) {
    const mayStop =
      !hasMovableLeadership(image, brokerId) &&
      heartbeatManager.isShutdownPropagated(image, brokerId);
    return mayStop ? "stopping" : "leaving";
  }
  if (wantShutDown) {
    return wantFence || !hasMovableLeadership(image, brokerId) ? "stopping" : "leaving";
  }
  return wantFence ? "fenced" : "unfenced";
}

function nextOfFenced(
  broker: BrokerImage,
  command: HeartbeatCommand,
  fencingOffset: number,
): NextState {
  if (command.wantShutDown) return "stopping";
  const hasDirectory = broker.logDirs.some(
    (id) => id !== LOST_DIRECTORY && !command.offlineLogDirs.includes(id),
  );
  // A broker in controlled shutdown can only return by registering again, so this heartbeat must be
  // a delayed one.
  const mayReturn = !command.wantFence && !broker.isInControlledShutdown && hasDirectory;
  return mayReturn && command.currentMetadataOffset >= fencingOffset ? "unfenced" : "fenced";
}

function transition(
  image: MetadataImage,
  broker: BrokerImage,
  next: NextState,
  topicConfigs: TopicConfigs,
): readonly Buffer[] {
  const { brokerId, isFenced } = broker;
  switch (next) {
    case "fenced":
    case "stopping":
      return fenceBroker(image, brokerId, topicConfigs).records;
    case "unfenced":
      return isFenced ? unfenceBroker(image, brokerId, topicConfigs).records : [];
    case "leaving":
      return startControlledShutdown(image, brokerId, topicConfigs).records;
  }
}
