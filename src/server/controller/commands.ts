import { type Random, randomUuid } from "../../base/random.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Infer, Message } from "../../protocol/codec/schema.ts";
import {
  type AlteredResource,
  alterConfigs,
  type ConfigValidationContext,
} from "./alter-configs.ts";
import type { QuorumDescription } from "../../raft/raft-client.ts";
import type { BrokerHeartbeatManager } from "./fencing/heartbeat-manager.ts";
import type { BestLogElections } from "./best-log-elections.ts";
import { operationOf } from "./config-operations.ts";
import { type ApiError, apiError, type ControllerResult, errorFields } from "./core/controller.ts";
import { createPartitions, createPartitionsError } from "./create-partitions.ts";
import { createTopics, type CreateTopicsDefaults, createTopicError } from "./create-topics.ts";
import { deleteTopics, deleteTopicError } from "./delete-topics.ts";
import {
  type BestAvailable,
  electLeaders,
  type ElectionType,
  electionErrors,
} from "./elect-leaders.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { updateFeatures, type UpgradeType, withoutFormerVoters } from "./update-features.ts";
import type { Access } from "../security/acl/access.ts";
import type { Operation } from "../security/acl/binding.ts";

/**
 * The controller state and services that a command can use in addition to the image and the
 * request.
 */
export interface ControllerContext {
  /** Node id of this controller. */
  readonly nodeId: number;
  readonly random: Random;
  readonly defaults: CreateTopicsDefaults;
  readonly configRules: ConfigValidationContext;
  /** The value of delete.topic.enable. */
  readonly isTopicDeletionEnabled: boolean;
  /** The broker sessions that this node tracks while it is the active controller. */
  readonly heartbeatManager: BrokerHeartbeatManager;
  /** Reads the monotonic clock. */
  readonly nowMs: () => number;
  readonly wallMs: () => number;
  /** Returns the current state of the Raft quorum that replicates the metadata log. */
  readonly quorum: () => QuorumDescription;
  readonly bestAvailable: BestAvailable;
  readonly awaitLogEnds: BestLogElections["awaitLogEnds"];
  /** The rights of the request's sender, according to the controller's latest ACLs. */
  readonly access: Access;
}

/**
 * The controller's handler for one Kafka API. Commands take and return Kafka messages, so a broker
 * can forward a request to the active controller or run it locally in the same way (KIP-590).
 */
export interface ControllerCommand<Req extends Message = Message, Res extends Message = Message> {
  readonly api: Api<Req, Res>;
  /**
   * The operation on the cluster that a client needs, or "per-resource" if `decide` checks each resource
   * through `context.access`. The default is ClusterAction, the right to act as a broker.
   */
  readonly requires?: Operation | "per-resource";
  /** Gathers what `decide` needs from other nodes. Other commands run in the meantime. */
  prepare?(request: Infer<Req>, context: ControllerContext): Promise<void>;
  /**
   * Returns the operation that computes this request's records and response from the image.
   * Deterministic except for generated ids.
   */
  decide(
    request: Infer<Req>,
    context: ControllerContext,
  ): (image: MetadataImage, nextOffset: number) => ControllerResult<Infer<Res>>;
  /**
   * Called on the active controller after the command's records have been appended. `image`
   * includes them.
   */
  onAppended?(
    request: Infer<Req>,
    response: Infer<Res>,
    image: MetadataImage,
    context: ControllerContext,
  ): void;
  /**
   * Builds the response for a request that failed or whose outcome is unknown, for example after a
   * timeout. `response` is the command's own response, if it ran. Items that it had already
   * rejected keep their original error.
   */
  errorResponse(request: Infer<Req>, response: Infer<Res> | null, error: ApiError): Infer<Res>;
}

export function command<Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  rest: Omit<ControllerCommand<Req, Res>, "api">,
): ControllerCommand<Req, Res> {
  return { api, ...rest };
}

/** Wraps an operation so that a thrown KafkaError becomes an error response with no records. */
export function withErrorResponse<A>(
  decide: (image: MetadataImage, nextOffset: number) => ControllerResult<A>,
  errorResponse: (error: ApiError) => A,
): (image: MetadataImage, nextOffset: number) => ControllerResult<A> {
  return (image, nextOffset) => {
    try {
      return decide(image, nextOffset);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return {
        records: [],
        response: errorResponse({ name: error.errorName, message: error.message }),
      };
    }
  };
}

export const CREATE_TOPICS = command(APIS.createTopics, {
  requires: "per-resource",
  decide: ({ topics, validateOnly }, { random, defaults, access }) => {
    const topicIds = topics.map(() => randomUuid(random));
    return (image) => {
      const decided = createTopics(image, { topics, topicIds, validateOnly }, defaults, access);
      return withResponse(decided, { throttleTimeMs: 0, topics: [...decided.response] });
    };
  },
  errorResponse: ({ topics }, response, error) => ({
    throttleTimeMs: 0,
    topics:
      response?.topics.map((each) =>
        each.errorCode === 0 ? createTopicError(each.name, error) : each,
      ) ?? topics.map(({ name }) => createTopicError(name, error)),
  }),
});

export const CREATE_PARTITIONS = command(APIS.createPartitions, {
  requires: "per-resource",
  decide:
    ({ topics, validateOnly }, { access }) =>
    (image) => {
      const decided = createPartitions(image, { topics, validateOnly }, access);
      return withResponse(decided, { throttleTimeMs: 0, results: [...decided.response] });
    },
  errorResponse: ({ topics }, response, error) => ({
    throttleTimeMs: 0,
    results:
      response?.results.map((each) =>
        each.errorCode === 0 ? createPartitionsError(each.name, error) : each,
      ) ?? topics.map(({ name }) => createPartitionsError(name, error)),
  }),
});

/** The DeleteTopics command. It reads the `topics` field of version 6 and later. */
export const DELETE_TOPICS = command(APIS.deleteTopics, {
  requires: "per-resource",
  decide:
    ({ topics }, { access, isTopicDeletionEnabled }) =>
    (image) => {
      if (!isTopicDeletionEnabled) {
        const error = apiError("TOPIC_DELETION_DISABLED");
        const responses = topics.map((reference) => deleteTopicError(reference, error));
        return { records: [], response: { throttleTimeMs: 0, responses } };
      }
      const decided = deleteTopics(image, topics, access);
      return withResponse(decided, { throttleTimeMs: 0, responses: [...decided.response] });
    },
  errorResponse: ({ topics }, response, error) => ({
    throttleTimeMs: 0,
    responses:
      response?.responses.map((each) =>
        each.errorCode === 0 ? deleteTopicError(each, error) : each,
      ) ?? topics.map((reference) => deleteTopicError(reference, error)),
  }),
});

/** Kafka's ElectionType values, indexed by id. */
const ELECTION_TYPES: readonly ElectionType[] = ["preferred", "unclean"];

/** Max time for which a forced election waits for log ends (rule `best-log-election`). */
const MAX_LOG_ENDS_WAIT_MS = 5_000;

export const ELECT_LEADERS = command(APIS.electLeaders, {
  requires: "Alter",
  // A replica that has just started has not reported its log yet, and may have the best one or an empty one.
  async prepare({ electionType, topicPartitions, timeoutMs }, { awaitLogEnds }) {
    if (ELECTION_TYPES[electionType] !== "unclean") return;
    const requested = new Set(
      topicPartitions?.flatMap(({ topic, partitions }) => partitions.map((id) => `${topic}-${id}`)),
    );
    await awaitLogEnds(
      ({ topic, partition }) =>
        topicPartitions === null || requested.has(`${topic.name}-${partition.partitionIndex}`),
      // The other half of the timeout is for the commit.
      Math.min(timeoutMs / 2, MAX_LOG_ENDS_WAIT_MS),
    );
  },
  decide:
    ({ electionType: id, topicPartitions }, { bestAvailable, defaults: { topicConfigs } }) =>
    (image) => {
      const electionType = ELECTION_TYPES[id];
      if (electionType === undefined) {
        const error = apiError("INVALID_REQUEST", `Unknown election type ${id}`);
        return { records: [], response: elections(electionErrors(topicPartitions, error), error) };
      }
      const requested = { electionType, topicPartitions, bestAvailable };
      const decided = electLeaders(image, requested, topicConfigs);
      return withResponse(decided, elections(decided.response));
    },
  errorResponse: ({ topicPartitions }, _response, error) =>
    elections(
      electionErrors(topicPartitions, error),
      error.name === "CLUSTER_AUTHORIZATION_FAILED" ? error : null,
    ),
});

function elections(
  results: Infer<typeof APIS.electLeaders.response>["replicaElectionResults"],
  error: ApiError | null = null,
): Infer<typeof APIS.electLeaders.response> {
  const code = errorCode(error?.name ?? "NONE");
  return { throttleTimeMs: 0, errorCode: code, replicaElectionResults: results };
}

/** Kafka's FeatureUpdate.UpgradeType values, keyed by id. */
const UPGRADE_TYPES: ReadonlyMap<number, UpgradeType> = new Map([
  [1, "upgrade"],
  [2, "safe downgrade"],
  [3, "unsafe downgrade"],
]);

/**
 * The UpdateFeatures command. It reads the `upgradeType` field of version 1 and later. The
 * forwarding broker fills in the per-feature results.
 */
export const UPDATE_FEATURES = command(APIS.updateFeatures, {
  requires: "Alter",
  decide:
    ({ featureUpdates, validateOnly }, { nodeId, quorum }) =>
    (image) => {
      const updates = featureUpdates.map(({ feature, maxVersionLevel, upgradeType }) => ({
        feature,
        maxVersionLevel,
        upgradeType: UPGRADE_TYPES.get(upgradeType) ?? ("unknown" as const),
      }));
      const current = withoutFormerVoters(image, quorum());
      const decided = updateFeatures(current, { nodeId, updates, validateOnly });
      return withResponse(decided, featuresResponse(decided.response));
    },
  errorResponse: (_request, _response, error) => featuresResponse(error),
});

function featuresResponse(error: ApiError | null): Infer<typeof APIS.updateFeatures.response> {
  return { throttleTimeMs: 0, ...errorFields(error), results: [] };
}

export const INCREMENTAL_ALTER_CONFIGS = command(APIS.incrementalAlterConfigs, {
  requires: "per-resource",
  decide: ({ resources, validateOnly }, context) => {
    const altered = resources.map(({ resourceType, resourceName, configs }): AlteredResource => {
      const operations = configs.flatMap(({ name, configOperation, value }) => {
        // The forwarding broker has already rejected unknown operations.
        const operation = operationOf(configOperation);
        return operation === null ? [] : [{ name, operation, value: value ?? "" }];
      });
      return { resourceType, resourceName, change: { kind: "incremental", operations } };
    });
    return alteration(altered, validateOnly, context);
  },
  errorResponse: ({ resources }, response, error) =>
    alterConfigsErrorResponse(resources, response, error),
});

export const ALTER_CONFIGS = command(APIS.alterConfigs, {
  requires: "per-resource",
  decide: ({ resources, validateOnly }, context) => {
    const altered = resources.map(({ resourceType, resourceName, configs }): AlteredResource => {
      const values = new Map(configs.map(({ name, value }) => [name, value ?? ""]));
      return { resourceType, resourceName, change: { kind: "replace", values } };
    });
    return alteration(altered, validateOnly, context);
  },
  errorResponse: ({ resources }, response, error) =>
    alterConfigsErrorResponse(resources, response, error),
});

type Alterations = Infer<typeof APIS.alterConfigs.response>;
type Resource = Pick<AlteredResource, "resourceType" | "resourceName">;

function alteration(
  resources: readonly AlteredResource[],
  validateOnly: boolean,
  { configRules, access }: ControllerContext,
): (image: MetadataImage) => ControllerResult<Alterations> {
  return (image) => {
    const decided = alterConfigs(image, { resources, validateOnly }, configRules, access);
    const responses = resources.map((resource, index) =>
      resourceResponse(resource, decided.response[index] ?? null),
    );
    return withResponse(decided, { throttleTimeMs: 0, responses });
  };
}

function alterConfigsErrorResponse(
  resources: readonly Resource[],
  response: Alterations | null,
  error: ApiError,
): Alterations {
  const responses = resources.map((resource, index) => {
    const own = response?.responses[index];
    return own === undefined || own.errorCode === 0 ? resourceResponse(resource, error) : own;
  });
  return { throttleTimeMs: 0, responses };
}

function resourceResponse({ resourceType, resourceName }: Resource, error: ApiError | null) {
  return { resourceType, resourceName, ...errorFields(error) };
}

function withResponse<A>({ records }: ControllerResult<unknown>, response: A): ControllerResult<A> {
  return { records, response };
}
