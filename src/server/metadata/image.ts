import type { Uuid } from "../../base/ids.ts";

/** Leader id of a partition that has no leader. */
export const NO_LEADER = -1;
/** Directory id of a replica that has not been assigned to a log directory yet (KIP-858). */
export const UNASSIGNED_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAA" as Uuid;
/**
 * Directory id that a broker adds to its registration to report that it could not open some of its
 * log directories (KIP-858).
 */
export const LOST_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;

/** The feature whose level selects the transaction protocol (KIP-890). */
export const TRANSACTION_VERSION_FEATURE = "transaction.version";

/** The feature whose level 1 enables the consumer group protocol (KIP-848). */
export const GROUP_VERSION_FEATURE = "group.version";

/** The feature whose level 1 enables share groups (KIP-932), and level 2 their dead-letter topics (KIP-1191). */
export const SHARE_VERSION_FEATURE = "share.version";

/** The state of one partition in the cluster metadata (Kafka's PartitionRegistration). */
export interface PartitionImage {
  readonly partitionIndex: number;
  readonly replicas: readonly number[];
  /** Log directory id of each replica, in the same order as `replicas`. */
  readonly directories: readonly Uuid[];
  readonly isr: readonly number[];
  readonly removingReplicas: readonly number[];
  readonly addingReplicas: readonly number[];
  /**
   * Eligible leader replicas (ELR): replicas that left the ISR but are known to have all committed
   * records (KIP-966).
   */
  readonly eligibleLeaderReplicas: readonly number[];
  /**
   * Former ISR or ELR members that may have lost records, for example in an unclean shutdown. They
   * are the last-resort candidates for leader (rule `restart-fencing`).
   */
  readonly lastKnownElr: readonly number[];
  /**
   * Replicas outside the ISR and ELR that received every committed record: nothing has been
   * committed since they left, and no loss of their logs is known. They may still have lost unsynced
   * records (rule `best-log-election`). Kafka has no such field.
   */
  readonly completeReplicas: readonly number[];
  /** Broker id of the leader, or NO_LEADER. */
  readonly leader: number;
  readonly leaderRecoveryState: number;
  /** Incremented on every leader change (invariant `one-leader-per-epoch`). */
  readonly leaderEpoch: number;
  /**
   * Incremented on every change to the partition's metadata (invariant
   * `partition-epoch-increases`).
   */
  readonly partitionEpoch: number;
}

export interface TopicImage {
  readonly name: string;
  readonly topicId: Uuid;
  /** The topic's partitions, indexed by partition index, with no gaps. */
  readonly partitions: readonly PartitionImage[];
}

/** The address that a node advertises for the listener called `name`. */
export interface EndPointImage {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Kafka's SecurityProtocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL. */
  readonly securityProtocol: number;
}

/** A feature that a node supports, with its min and max supported level. */
export interface FeatureRange {
  readonly name: string;
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** A broker's registration in the cluster metadata. */
export interface BrokerImage {
  readonly brokerId: number;
  /**
   * The metadata log offset of the registration record, so it is unique and grows with each
   * registration.
   */
  readonly brokerEpoch: number;
  readonly incarnationId: Uuid;
  readonly endPoints: readonly EndPointImage[];
  readonly features: readonly FeatureRange[];
  readonly rack: string | null;
  readonly logDirs: readonly Uuid[];
  /**
   * Whether the broker is fenced. A fenced broker cannot be elected leader and is not advertised to
   * clients.
   */
  readonly isFenced: boolean;
  readonly isInControlledShutdown: boolean;
}

/** A controller's registration in the cluster metadata. */
export interface ControllerImage {
  readonly controllerId: number;
  readonly incarnationId: Uuid;
  readonly endPoints: readonly EndPointImage[];
  readonly features: readonly FeatureRange[];
}

/** The dynamic config of one resource, such as a topic or broker, as unparsed key-value pairs. */
export type ConfigImage = ReadonlyMap<string, string>;

/** One ACL binding. The numbers are the wire codes of Kafka's enums of the same names. */
export interface AclImage {
  readonly id: Uuid;
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  /** The principal with its type, such as "User:alice". */
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permissionType: number;
}

/** The values that a server stores to verify one user's password with one SCRAM mechanism (RFC 5802). */
export interface ScramCredentialImage {
  readonly salt: Buffer;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
  readonly iterations: number;
}

/** The clients that a quota applies to, such as a user and a client id. A null name is the default. */
export type QuotaEntity = readonly {
  readonly entityType: string;
  readonly entityName: string | null;
}[];

/** The quotas of one entity (KIP-546). */
export interface ClientQuotaImage {
  readonly entity: QuotaEntity;
  /** The quotas by key, such as `producer_byte_rate`. Never empty. */
  readonly values: ReadonlyMap<string, number>;
}

/**
 * The cluster metadata as of one offset of the metadata log. An image is immutable, so a caller can
 * hold it across awaits and keep a consistent view.
 */
export interface MetadataImage {
  /** Last metadata log offset included in this image, or -1 for the empty image. */
  readonly offset: number;
  /** Raft leader epoch of the record at `offset`. */
  readonly epoch: number;
  /**
   * Finalized features and their levels. A disabled feature is absent, except for share.version: the
   * controller enables that one if it is absent, so level 0 records that an operator has disabled it.
   */
  readonly features: ReadonlyMap<string, number>;
  readonly brokers: ReadonlyMap<number, BrokerImage>;
  readonly controllers: ReadonlyMap<number, ControllerImage>;
  readonly topicsByName: ReadonlyMap<string, TopicImage>;
  readonly topicsById: ReadonlyMap<Uuid, TopicImage>;
  /**
   * Names of topics that contain "." or "_", keyed by the name with "." replaced by "_". Used to
   * reject topics whose metric names would collide.
   */
  readonly collidingNames: ReadonlyMap<string, string>;
  /** Dynamic configs of all resources, keyed by `configKey`. */
  readonly configs: ReadonlyMap<string, ConfigImage>;
  /**
   * First producer id that has not been allocated to any broker (invariant `unique-producer-ids`).
   */
  readonly nextProducerId: number;
  readonly acls: ReadonlyMap<Uuid, AclImage>;
  /** SCRAM credentials by user name, then by mechanism: 1 is SCRAM-SHA-256, 2 is SCRAM-SHA-512. */
  readonly scramCredentials: ReadonlyMap<string, ReadonlyMap<number, ScramCredentialImage>>;
  /** Client quotas, keyed by `quotaEntityKey`. */
  readonly clientQuotas: ReadonlyMap<string, ClientQuotaImage>;
}

/** Returns the key of an entity in `MetadataImage.clientQuotas`, whatever the order of its parts. */
export function quotaEntityKey(entity: QuotaEntity): string {
  return entity
    .map(({ entityType, entityName }) => JSON.stringify([entityType, entityName]))
    .sort()
    .join();
}

/** Kafka's ConfigResource types. */
export const TOPIC_RESOURCE = 2;
export const BROKER_RESOURCE = 4;
export const BROKER_LOGGER_RESOURCE = 8;
export const CLIENT_METRICS_RESOURCE = 16;
export const GROUP_RESOURCE = 32;

/** Returns the key of a resource in `MetadataImage.configs`. */
export function configKey(resourceType: number, resourceName: string): string {
  return `${resourceType}:${resourceName}`;
}

/** Lists the names of the resources of this type that have a dynamic config. */
export function namesWithConfigs(image: MetadataImage, resourceType: number): readonly string[] {
  const prefix = configKey(resourceType, "");
  return [...image.configs.keys()].flatMap((key) =>
    key.startsWith(prefix) ? [key.slice(prefix.length)] : [],
  );
}

export const NO_CONFIG: ConfigImage = new Map();

/**
 * Returns the dynamic config set directly on a resource, without defaults. Empty if there is none.
 */
export function configOf(image: MetadataImage, type: number, name: string): ConfigImage {
  return image.configs.get(configKey(type, name)) ?? NO_CONFIG;
}

/** Returns the config overrides set on a group. */
export function groupOverrides(image: MetadataImage, groupId: string): ConfigImage {
  return configOf(image, GROUP_RESOURCE, groupId);
}

/** Returns the config overrides set on a topic. */
export function topicOverrides(image: MetadataImage, topic: string): ConfigImage {
  return configOf(image, TOPIC_RESOURCE, topic);
}

/** Returns the dynamic cluster-wide default config for brokers. */
export function clusterOverrides(image: MetadataImage): ConfigImage {
  return configOf(image, BROKER_RESOURCE, "");
}

/** Returns the dynamic config set for one specific broker. */
export function brokerOverrides(image: MetadataImage, brokerId: number): ConfigImage {
  return configOf(image, BROKER_RESOURCE, String(brokerId));
}

/** The image before any metadata record has been replayed. */
export const EMPTY_IMAGE: MetadataImage = {
  offset: -1,
  epoch: -1,
  features: new Map(),
  brokers: new Map(),
  controllers: new Map(),
  topicsByName: new Map(),
  topicsById: new Map(),
  collidingNames: new Map(),
  configs: new Map(),
  nextProducerId: 0,
  acls: new Map(),
  scramCredentials: new Map(),
  clientQuotas: new Map(),
};
