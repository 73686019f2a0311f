import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Switches } from "../config/switches.ts";
import { isInIsrOrElr, registeredBroker, removeFromIsrs } from "./fencing/operations.ts";
import {
  chainOperations,
  type ControllerResult,
  MAX_RECORDS_PER_REQUEST,
  METADATA_VERSION,
  metadataRecord,
  SHARE_VERSION,
  SUPPORTED_FEATURES,
} from "./core/controller.ts";
import {
  type BrokerImage,
  type ControllerImage,
  type EndPointImage,
  type FeatureRange,
  LOST_DIRECTORY,
  type MetadataImage,
  type PartitionImage,
  GROUP_VERSION_FEATURE,
  SHARE_VERSION_FEATURE,
  TRANSACTION_VERSION_FEATURE,
  UNASSIGNED_DIRECTORY,
} from "../metadata/image.ts";
import { endPointFields, featureFields } from "./image-records.ts";
import { validateNode } from "./node-validation.ts";
import { canLeadIn, updatePartitions } from "./core/partition-change.ts";
import { isReplicaDirectoryOnline } from "../metadata/replica-directories.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export interface RegisterBrokerCommand {
  readonly brokerId: number;
  /** A random id that is generated each time the broker process starts. */
  readonly incarnationId: Uuid;
  readonly endPoints: readonly EndPointImage[];
  /** The features that the broker supports. Defaults to SUPPORTED_FEATURES. */
  readonly features?: readonly FeatureRange[];
  readonly rack: string | null;
  /** Ids of the log directories that the broker process has locked. */
  readonly logDirs: readonly Uuid[];
  /**
   * Whether a directory in log.dirs could not be opened. Replicas that are missing from `logDirs`
   * may be in it.
   */
  readonly hasOfflineDirectories?: boolean;
  /** The broker epoch from `.kafka_cleanshutdown`, or null if that file was absent. */
  readonly previousBrokerEpoch: number | null;
}

/**
 * Writes the initial feature levels and SCRAM credentials of a new cluster, as `kafka-storage
 * format` does. Does nothing for an existing cluster.
 */
export function bootstrapCluster(
  image: MetadataImage,
  transactionVersion = 2,
  credentialRecords: readonly Buffer[] = [],
): ControllerResult<null> {
  // If any feature is set, the cluster is already bootstrapped. A missing one was disabled on
  // purpose.
  if (image.features.size > 0) return { records: [], response: null };
  const records = [
    { name: "metadata.version", featureLevel: METADATA_VERSION },
    { name: "eligible.leader.replicas.version", featureLevel: 1 },
    { name: TRANSACTION_VERSION_FEATURE, featureLevel: transactionVersion },
    { name: GROUP_VERSION_FEATURE, featureLevel: 1 },
    { name: SHARE_VERSION_FEATURE, featureLevel: SHARE_VERSION },
  ]
    .filter(({ featureLevel }) => featureLevel > 0)
    .map((feature) => metadataRecord("featureLevel", feature));
  return { records: [...records, ...credentialRecords], response: null };
}

/**
 * Creates the registration record of a new broker incarnation, which starts fenced. Its broker
 * epoch is `nextOffset`, the offset at which the record will be appended. The previous shutdown
 * counts as clean only if the broker reports the epoch that is currently registered (rule
 * `restart-fencing`).
 */
export function registerBroker(
  image: MetadataImage,
  command: RegisterBrokerCommand,
  nextOffset: number,
): ControllerResult<RegistrationReply> {
  const registered = image.brokers.get(command.brokerId);
  const isClean =
    registered === undefined || registered.brokerEpoch === command.previousBrokerEpoch;
  const { brokerId, incarnationId, endPoints, features = SUPPORTED_FEATURES } = command;
  const record = metadataRecord("registerBroker", {
    brokerId,
    incarnationId,
    brokerEpoch: nextOffset,
    endPoints: endPointFields(endPoints),
    features: featureFields(features),
    rack: command.rack,
    fenced: true,
    // Record that there are offline directories, so that their replicas are not later mistaken for
    // lost ones.
    logDirs:
      command.hasOfflineDirectories === true
        ? [...command.logDirs, LOST_DIRECTORY]
        : command.logDirs,
  });
  return { records: [record], response: { brokerEpoch: nextOffset, isClean } };
}

/**
 * Demotes the replicas of a newly registered broker before it is unfenced (rule `restart-fencing`).
 *
 * - A replica whose log directory no longer exists is empty. It leaves the ISR, ELR and last known
 *   ELR, even as the last member. This does not apply while the broker has an offline directory,
 *   which may still contain the replica.
 * - A partition's only replica moves to the last known ELR instead, because there is no other copy
 *   to wait for or to truncate. It is elected once the broker has assigned it a new directory.
 * - After an unclean shutdown, every other replica moves from the ISR or ELR to the last known ELR.
 *
 * In all cases the leader epoch is incremented, even if no other replica can lead. The old
 * incarnation may have assigned offsets that a power loss has erased, and they must not be reused
 * within the same epoch.
 */
export function fenceReplicas(
  image: MetadataImage,
  {
    brokerId,
    isClean,
    hasOfflineDirectories = false,
  }: {
    readonly brokerId: number;
    readonly isClean: boolean;
    readonly hasOfflineDirectories?: boolean;
  },
  topicConfigs: TopicConfigs,
): Buffer[] {
  const broker = registeredBroker(image, brokerId);
  assert(broker.isFenced, "broker must be fenced while its replicas are demoted");
  return updatePartitions(image, topicConfigs, (_topic, partition) => {
    if (!partition.replicas.includes(brokerId)) return null;
    const isLost = !hasOfflineDirectories && !isReplicaDirectoryOnline(broker, partition);
    if (isClean && !isLost) return null;
    if (!isLeaderOrCandidate(partition, brokerId)) {
      const isCopyLost = isLost && partition.completeReplicas.includes(brokerId);
      return isCopyLost ? { lostReplica: brokerId } : null;
    }
    const isDropped = isLost && partition.replicas.length > 1;
    const reason = isDropped ? { lostReplica: brokerId } : { uncleanReplica: brokerId };
    return { ...reason, bumpsLeaderEpoch: true };
  });
}

function isLeaderOrCandidate(partition: PartitionImage, brokerId: number): boolean {
  return (
    isInIsrOrElr(partition, brokerId) ||
    partition.lastKnownElr.includes(brokerId) ||
    partition.leader === brokerId
  );
}

export interface RegistrationReply {
  readonly brokerEpoch: number;
  readonly isClean: boolean;
}

/**
 * Handles BrokerRegistration: registers the broker as fenced, then demotes its replicas (rule
 * `restart-fencing`). A later heartbeat unfences it.
 *
 * - If the new incarnation has locked a log directory of the old one, the old process must be dead,
 *   and is replaced immediately. Otherwise the broker id stays taken until the old session expires.
 *   With `rejectsEarlyRegistration` it always does, unless the old incarnation was fenced or shut down.
 * - A retry by the same incarnation returns the same broker epoch, unless the first attempt spanned
 *   several batches and may be incomplete. In that case it registers again.
 *
 * Throws KafkaError DUPLICATE_BROKER_REGISTRATION, INVALID_REGISTRATION or UNSUPPORTED_VERSION with
 * Kafka's messages.
 */
export function registerIncarnation(
  image: MetadataImage,
  command: RegisterBrokerCommand,
  {
    nextOffset,
    hasSession,
    topicConfigs,
  }: {
    readonly nextOffset: number;
    /** Whether the currently registered incarnation has an unexpired session. */
    readonly hasSession: boolean;
    readonly topicConfigs: TopicConfigs;
  },
): ControllerResult<RegistrationReply> {
  const { brokerId, hasOfflineDirectories = false } = command;
  const old = image.brokers.get(brokerId);
  if (hasSession) checkNotDuplicate(old, command, topicConfigs.switches);
  validateRegistration(image, command);
  const isSame = old?.incarnationId === command.incarnationId;
  // If the broker is already unfenced, this is a delayed duplicate of its request.
  if (isSame && (!old.isFenced || isOneBatch(image, brokerId))) return existingRegistration(old);
  const { records, response } = registerBroker(image, command, nextOffset);
  const state = { brokerId, isClean: response.isClean, hasOfflineDirectories };
  const all = chainOperations(
    image,
    () => records,
    (current) => fenceReplicas(current, state, topicConfigs),
    (current) => moveLeaderships(current, brokerId, topicConfigs),
  );
  return { records: all, response };
}

/** Handles ControllerRegistration. Does nothing if this incarnation is already registered. */
export function registerController(
  image: MetadataImage,
  command: ControllerImage,
): ControllerResult<null> {
  const { controllerId, incarnationId, endPoints, features } = command;
  validateNode({ nodeId: controllerId, endPoints }, "INVALID_REGISTRATION");
  if (image.controllers.get(controllerId)?.incarnationId === incarnationId) {
    return { records: [], response: null };
  }
  const record = metadataRecord("registerController", {
    controllerId,
    incarnationId,
    zkMigrationReady: false,
    endPoints: endPointFields(endPoints),
    features: featureFields(features),
  });
  return { records: [record], response: null };
}

/**
 * Moves the leaderships that a cleanly restarted broker still holds because its previous
 * incarnation was never fenced. If no other ISR member can lead, the partition is unchanged, and
 * the broker resumes in the same leader epoch once it is unfenced.
 */
function moveLeaderships(
  image: MetadataImage,
  brokerId: number,
  topicConfigs: TopicConfigs,
): Buffer[] {
  return removeFromIsrs(image, brokerId, topicConfigs, (partition) =>
    partition.isr.some(canLeadIn(image, partition, { leaving: brokerId })) ? {} : null,
  );
}

/**
 * Whether the broker's registration is certain to fit in one atomic batch, counting one record for
 * the broker and one per replica.
 */
function isOneBatch(image: MetadataImage, brokerId: number): boolean {
  let recordCount = 1;
  for (const { partitions } of image.topicsById.values()) {
    for (const { replicas } of partitions) if (replicas.includes(brokerId)) recordCount += 1;
  }
  return recordCount <= MAX_RECORDS_PER_REQUEST;
}

function existingRegistration({ brokerEpoch }: BrokerImage): ControllerResult<RegistrationReply> {
  return { records: [], response: { brokerEpoch, isClean: true } };
}

function checkNotDuplicate(
  old: BrokerImage | undefined,
  { incarnationId, logDirs }: RegisterBrokerCommand,
  switches: Switches,
): void {
  if (old === undefined || old.incarnationId === incarnationId) return;
  const hasExited = old.logDirs.some((id) => logDirs.includes(id));
  if (hasExited && (!switches.rejectsEarlyRegistration || old.isFenced)) return;
  throw new KafkaError(
    "DUPLICATE_BROKER_REGISTRATION",
    "Another broker is registered with that broker id. If the broker was recently restarted this " +
      "should self-resolve once the heartbeat manager expires the broker's session.",
  );
}

/** Directory ids that Kafka reserves: UNASSIGNED, LOST and MIGRATING. */
const RESERVED_DIRECTORIES: ReadonlySet<string> = new Set([
  UNASSIGNED_DIRECTORY,
  LOST_DIRECTORY,
  "AAAAAAAAAAAAAAAAAAAAAg",
]);

function validateRegistration(image: MetadataImage, command: RegisterBrokerCommand): void {
  checkFeaturesSupported(image, command);
  const { brokerId, logDirs, endPoints, rack } = command;
  validateNode({ nodeId: brokerId, endPoints, rack }, "INVALID_REGISTRATION");
  const invalid = (message: string) => new KafkaError("INVALID_REGISTRATION", message);
  if (logDirs.length === 0) throw invalid("No directories specified in request");
  if (logDirs.some((id) => RESERVED_DIRECTORIES.has(id))) {
    throw invalid("Reserved directory ID in request");
  }
  if (new Set(logDirs).size < logDirs.length) throw invalid("Duplicate directory ID in request");
  for (const other of image.brokers.values()) {
    const taken = logDirs.find((id) => other.logDirs.includes(id));
    if (other.brokerId === brokerId || taken === undefined) continue;
    throw invalid(`Broker ${other.brokerId} is already registered with directory ${taken}`);
  }
}

/** Throws UNSUPPORTED_VERSION unless the broker supports every finalized feature level. */
function checkFeaturesSupported(image: MetadataImage, command: RegisterBrokerCommand): void {
  const { features = SUPPORTED_FEATURES } = command;
  for (const [feature, level] of image.features) {
    const { minVersion = 0, maxVersion = 0 } = features.find(({ name }) => name === feature) ?? {};
    if (level === 0 || (level >= minVersion && level <= maxVersion)) continue;
    throw new KafkaError(
      "UNSUPPORTED_VERSION",
      `Unable to register because the broker does not support finalized version ${level} of ` +
        `${feature}. The broker wants a version between ${minVersion} and ${maxVersion}, inclusive.`,
    );
  }
}
