import { type Uuid, uuidFromBytes, ZERO_UUID } from "../../../src/base/ids.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { type Field, type Fields, includesVersion } from "../../../src/protocol/codec/schema.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import type { Struct } from "../../../src/protocol/requests/layout.ts";
import { ANY_ACL } from "../../../src/kit/targets/security/acls.ts";
import { allow, type Client, errorsIn, type Right } from "./clients.ts";

/** One way to use an API, and the rights that it needs. */
export interface Usage {
  readonly api: Api;
  readonly rights: readonly Right[];
  /** Values for the request's fields, by field name at any depth. */
  readonly values?: Struct;
  readonly versions?: Parameters<typeof includesVersion>[0];
  /** For an API that omits what the client may not see: whether the response shows nothing. */
  readonly isEmpty?: (response: Struct) => boolean;
}

/** The APIs that precede authentication. */
export const PUBLIC_APIS = [APIS.saslHandshake, APIS.apiVersions, APIS.saslAuthenticate];

const RECORD = { records: [{ key: null, value: Buffer.from("x") }], timestampMs: 0 };
const PRODUCER = { producerId: 7000, producerEpoch: 0 };
export const BATCH = buildBatch(RECORD);
export const TRANSACTIONAL_BATCH = buildBatch({
  ...RECORD,
  ...PRODUCER,
  baseSequence: 0,
  isTransactional: true,
});

const unknownIdOf = (name: string): Uuid => uuidFromBytes(Buffer.alloc(16, name));
const TRANSACT = "Write TransactionalId";
const SHARE_MEMBER = { groupId: "orders", memberId: unknownIdOf("member") };
const setting = (name: string, value: string) => [{ name, value, configOperation: 0 }];
const TOPIC_CONFIG = { resourceType: 2, configs: setting("segment.ms", "9999999") };
const GROUP_CONFIG = { resourceType: 32, configs: setting("consumer.session.timeout.ms", "50000") };
const BROKER_CONFIG = {
  resources: [
    {
      resourceType: 4,
      resourceName: "1",
      configurationKeys: null,
      configs: setting("log.roll.ms", "9999999"),
    },
  ],
};
const LOGGER_CONFIG = {
  resources: [{ resourceType: 8, resourceName: "1", configs: setting("root", "WARN") }],
};

function usage(api: keyof typeof APIS, rights: Right[], values: Struct = {}): Usage {
  return { api: APIS[api], rights, values };
}

function listing(field: string, base: Usage): Usage {
  return { ...base, isEmpty: (response) => (response[field] as unknown[]).length === 0 };
}

export const USAGES: readonly Usage[] = [
  usage("produce", ["Write Topic"], { transactionalId: null }),
  usage("produce", [TRANSACT, "Write Topic"], { records: TRANSACTIONAL_BATCH }),
  usage("fetch", ["Read Topic"]),
  usage("fetch", ["ClusterAction Cluster"], { replicaId: 2 }),
  usage("listOffsets", ["Describe Topic"], { timestamp: -1n }),
  usage("metadata", ["Describe Topic"], { topicId: ZERO_UUID }),
  { ...usage("metadata", ["Describe Topic"], { name: null }), versions: "12+" },
  { ...listing("topics", usage("metadata", ["Describe Topic"], { topics: null })), versions: "1+" },
  usage("offsetCommit", ["Read Group", "Read Topic"], { memberId: "" }),
  usage("offsetFetch", ["Describe Group", "Describe Topic"], { memberId: null }),
  usage("findCoordinator", ["Describe Group"]),
  { ...usage("findCoordinator", ["Describe TransactionalId"], { keyType: 1 }), versions: "1+" },
  usage("joinGroup", ["Read Group"]),
  usage("heartbeat", ["Read Group"]),
  usage("leaveGroup", ["Read Group"]),
  usage("syncGroup", ["Read Group"], { protocolType: "consumer", protocolName: "range" }),
  usage("describeGroups", ["Describe Group"]),
  listing("groups", usage("listGroups", ["Describe Group"])),
  usage("createTopics", ["Create Topic"]),
  usage("deleteTopics", ["Delete Topic"], { topicId: ZERO_UUID }),
  { ...usage("deleteTopics", ["Delete Topic"], { name: null }), versions: "6+" },
  usage("deleteRecords", ["Delete Topic"], { offset: -1 }),
  usage("initProducerId", [TRANSACT], { producerId: -1, producerEpoch: -1 }),
  usage("initProducerId", ["Write Topic"], { transactionalId: null }),
  usage("offsetForLeaderEpoch", ["Describe Topic"]),
  { ...usage("addPartitionsToTxn", [TRANSACT, "Write Topic"]), versions: "0-3" },
  { ...usage("addPartitionsToTxn", ["ClusterAction Cluster"]), versions: "4+" },
  usage("addOffsetsToTxn", [TRANSACT, "Read Group"]),
  usage("endTxn", [TRANSACT]),
  usage("writeTxnMarkers", ["Alter Cluster"]),
  usage("txnOffsetCommit", [TRANSACT, "Read Group", "Read Topic"]),
  usage("describeAcls", ["Describe Cluster"], { ...ANY_ACL, principalFilter: "User:other" }),
  usage("createAcls", ["Alter Cluster"], { creations: [allow("other", "Read Topic")] }),
  usage("deleteAcls", ["Alter Cluster"], {
    filters: [{ ...ANY_ACL, principalFilter: "User:other" }],
  }),
  usage("describeConfigs", ["DescribeConfigs Topic"], TOPIC_CONFIG),
  usage("describeConfigs", ["DescribeConfigs Group"], GROUP_CONFIG),
  usage("describeConfigs", ["DescribeConfigs Cluster"], BROKER_CONFIG),
  usage("alterConfigs", ["AlterConfigs Topic"], TOPIC_CONFIG),
  usage("alterConfigs", ["AlterConfigs Cluster"], BROKER_CONFIG),
  usage("alterReplicaLogDirs", ["Alter Cluster"]),
  listing("results", usage("describeLogDirs", ["Describe Cluster"])),
  usage("createPartitions", ["Alter Topic"], { count: 2, assignments: null }),
  usage("deleteGroups", ["Delete Group"]),
  usage("electLeaders", ["Alter Cluster"]),
  usage("incrementalAlterConfigs", ["AlterConfigs Topic"], TOPIC_CONFIG),
  usage("incrementalAlterConfigs", ["AlterConfigs Group"], GROUP_CONFIG),
  usage("incrementalAlterConfigs", ["AlterConfigs Cluster"], BROKER_CONFIG),
  usage("incrementalAlterConfigs", ["AlterConfigs Cluster"], LOGGER_CONFIG),
  usage("alterPartitionReassignments", ["Alter Cluster"], { replicas: [1] }),
  usage("listPartitionReassignments", ["Describe Cluster"]),
  usage("offsetDelete", ["Delete Group", "Read Topic"]),
  usage("describeClientQuotas", ["DescribeConfigs Cluster"]),
  usage("alterClientQuotas", ["AlterConfigs Cluster"], {
    entityType: "client-id",
    key: "producer_byte_rate",
    value: 1000,
  }),
  usage("describeUserScramCredentials", ["Describe Cluster"]),
  usage("alterUserScramCredentials", ["Alter Cluster"], { mechanism: 1, iterations: 4096 }),
  usage("describeQuorum", ["Describe Cluster"], {
    topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }],
  }),
  usage("updateFeatures", ["Alter Cluster"], {
    feature: "transaction.version",
    maxVersionLevel: 2,
  }),
  {
    ...usage("describeCluster", ["Describe Cluster"]),
    isEmpty: (response) => response["clusterAuthorizedOperations"] === 0,
  },
  usage("describeProducers", ["Read Topic"]),
  usage("unregisterBroker", ["Alter Cluster"], { brokerId: 9 }),
  usage("describeTransactions", ["Describe TransactionalId"]),
  listing("transactionStates", usage("listTransactions", ["Describe TransactionalId"])),
  usage("consumerGroupHeartbeat", ["Read Group", "Describe Topic"], {
    rebalanceTimeoutMs: 60_000,
    topicPartitions: [],
  }),
  usage("consumerGroupDescribe", ["Describe Group"]),
  usage("listConfigResources", ["DescribeConfigs Cluster"]),
  usage("describeTopicPartitions", ["Describe Topic"]),
  listing("topics", usage("describeTopicPartitions", ["Describe Topic"], { topics: [] })),
  usage("addRaftVoter", ["Alter Cluster"], { name: "CONTROLLER", host: "127.0.0.1", port: 1 }),
  usage("removeRaftVoter", ["Alter Cluster"]),
  usage("shareGroupHeartbeat", ["Read Group", "Describe Topic"]),
  usage("shareGroupDescribe", ["Describe Group"]),
  usage("shareFetch", ["Read Group", "Read Topic"], SHARE_MEMBER),
  usage("shareAcknowledge", ["Read Group"], { ...SHARE_MEMBER, shareSessionEpoch: 1 }),
  usage("describeShareGroupOffsets", ["Describe Group", "Describe Topic"]),
  // These two also need Read on each topic. The test's group is no share group, and that error hides those of the topics.
  usage("alterShareGroupOffsets", ["Read Group"]),
  usage("deleteShareGroupOffsets", ["Delete Group"]),
];

const COMMON_VALUES: Struct = {
  ...PRODUCER,
  acks: -1,
  records: BATCH,
  replicaId: -1,
  partitionMaxBytes: 1024,
  timeoutMs: 30_000,
  transactionTimeoutMs: 600_000,
  numPartitions: 1,
  replicationFactor: 1,
  clusterId: null,
  voterId: 9,
  voterDirectoryId: unknownIdOf("directory"),
  includeAuthorizedOperations: true,
  includeTopicAuthorizedOperations: true,
  includeClusterAuthorizedOperations: true,
};

/** The lists that get an entry for each name, and those that get one entry. Any other is empty. */
const LIST_OF_NAMES =
  /^(topic(s|Data|Names|Partitions)|v3AndBelowTopics|subscribedTopicNames|group(s|Ids|sNames)|resources|coordinatorKeys|transactionalIds)$/;
const LIST_OF_ONE =
  /^(partition.*|members|transactions|markers|dirs|entries|entity|ops|upsertions|featureUpdates|listeners)$/;

/** Builds requests of any API and version from its schema. A name stands for a resource of every type. */
export class Requests {
  readonly topicIds = new Map<string, Uuid>();

  /** Sends the request that `build` returns. */
  send(
    client: Client,
    usage: Pick<Usage, "api" | "values">,
    version: number,
    names: readonly string[],
  ): Promise<Struct> {
    return client.request(usage.api, version, this.build(usage, version, names));
  }

  /** Builds a request that lists all of `names`. Where it takes a single resource, that is the first. */
  build(
    { api, values }: Pick<Usage, "api" | "values">,
    version: number,
    names: readonly string[],
    /** The names of further lists that get an entry. */
    filledLists: readonly string[] = [],
  ): Struct {
    const given = { ...COMMON_VALUES, ...values };
    const structOf = (fields: Fields, name: string): Struct =>
      Object.fromEntries(
        Object.entries(fields)
          .filter(([, { options }]) => includesVersion(options.versions ?? "0+", version))
          .map(([key, field]) => [key, key in given ? given[key] : valueOf(key, field, name)]),
      );
    const valueOf = (
      key: string,
      { kind, element, fields, options }: Field,
      name: string,
    ): unknown => {
      if (element !== null) {
        const hasOne = LIST_OF_ONE.test(key) || filledLists.includes(key);
        const listed = LIST_OF_NAMES.test(key) ? names : hasOne ? [name] : [];
        return listed.map((each) => valueOf("", element, each));
      }
      if (key === "topicId") return this.topicIds.get(name) ?? unknownIdOf(name);
      if (options.default !== undefined && !/^(name|transactionalId)$/.test(key))
        return options.default;
      if (fields !== null) return structOf(fields, name);
      const byKind: Struct = {
        string: name,
        uuid: ZERO_UUID,
        bool: false,
        bytes: Buffer.alloc(32),
      };
      return byKind[kind] ?? 0;
    };
    return structOf(api.request.fields, names[0]!);
  }

  /**
   * Creates for each name a topic with one record, a group with one offset, and a transactional id.
   * `until` repeats a step while the broker is not ready for it.
   */
  async createResources(
    admin: Client,
    names: readonly string[],
    until: (isDone: () => Promise<boolean>, description: string) => Promise<void>,
  ): Promise<void> {
    const created = await this.send(admin, usage("createTopics", []), 7, names);
    for (const { name, topicId } of created["topics"] as { name: string; topicId: Uuid }[])
      this.topicIds.set(name, topicId);
    const steps = [
      usage("findCoordinator", []),
      usage("findCoordinator", [], { keyType: 1 }),
      usage("produce", [], { transactionalId: null }),
      usage("offsetCommit", [], { memberId: "" }),
      usage("initProducerId", [], { producerId: -1, producerEpoch: -1 }),
    ];
    for (const name of names) {
      for (const step of steps) {
        const succeeds = async () => errorsIn(await this.send(admin, step, 4, [name])).length === 0;
        await until(succeeds, `${step.api.name} succeeds`);
      }
    }
  }
}

/** Returns the versions of a usage that the broker serves. */
export async function servedVersions(
  client: Client,
  { api, versions = "0+" }: Usage,
): Promise<number[]> {
  const { apiKeys } = await client.request(APIS.apiVersions, 0, {});
  const { maxVersion } = apiKeys.find(({ apiKey }) => apiKey === api.key)!;
  return Array.from({ length: maxVersion + 1 }, (_, version) => version).filter(
    (version) => version >= api.minVersion && includesVersion(versions, version),
  );
}
