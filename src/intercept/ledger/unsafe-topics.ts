// Finds the requests with which a client makes a topic unsafe. The metadata has the result, but not who has asked for it.
import { errorName } from "../../protocol/errors/kafka-error.ts";
import type {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from "../../protocol/messages/19-create-topics.ts";
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
} from "../../protocol/messages/33-alter-configs.ts";
import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from "../../protocol/messages/45-alter-partition-reassignments.ts";
import { TOPIC_RESOURCE } from "../../protocol/requests/targets.ts";
import type { UnsafeTopic } from "./events.ts";

/** The `configOperation` of IncrementalAlterConfigs that sets a value. */
const SET = 0;

const UNSAFE_CONFIGS = new Map<string, UnsafeTopic["risk"]>([
  ["min.insync.replicas=1", "min-isr-1"],
  ["unclean.leader.election.enable=true", "unclean-election"],
]);

interface Config {
  readonly name: string;
  readonly value: string | null;
  readonly configOperation?: number;
}

export function describeCreateTopics({ topics, validateOnly }: CreateTopicsRequest) {
  const unsafe = topics.flatMap(({ name, replicationFactor, assignments, configs }) =>
    // With one replica, the configs of replication have no effect.
    replicationFactor === 1 || assignments.some(({ brokerIds }) => brokerIds.length === 1)
      ? ({ topic: name, risk: "single-replica" } as const)
      : unsafeConfigsOf(name, configs),
  );
  return (response: CreateTopicsResponse | null) =>
    eventOf(validateOnly ? [] : unsafe, (topic) =>
      response?.topics.find(({ name }) => name === topic),
    );
}

/** Describes AlterConfigs and IncrementalAlterConfigs. */
export function describeAlterConfigs({ resources, validateOnly }: AlterConfigsRequest) {
  const unsafe = resources.flatMap(({ resourceType, resourceName, configs }) =>
    resourceType === TOPIC_RESOURCE ? unsafeConfigsOf(resourceName, configs) : [],
  );
  return (response: AlterConfigsResponse | null) =>
    eventOf(validateOnly ? [] : unsafe, (topic) =>
      response?.responses.find(({ resourceName }) => resourceName === topic),
    );
}

export function describeReassignments({ topics }: AlterPartitionReassignmentsRequest) {
  const unsafe = topics
    .filter(({ partitions }) => partitions.some(({ replicas }) => replicas?.length === 1))
    .map(({ name }) => ({ topic: name, risk: "single-replica" }) as const);
  return (response: AlterPartitionReassignmentsResponse | null) =>
    eventOf(unsafe, (topic) => {
      const { partitions = [] } = response?.responses.find(({ name }) => name === topic) ?? {};
      return partitions.find(({ errorCode }) => errorCode === 0) ?? partitions[0] ?? response;
    });
}

function unsafeConfigsOf(topic: string, configs: readonly Config[]): UnsafeTopic[] {
  return configs.flatMap(({ name, value, configOperation = SET }) => {
    const risk = UNSAFE_CONFIGS.get(`${name}=${value?.trim().toLowerCase()}`);
    return risk === undefined || configOperation !== SET ? [] : { topic, risk };
  });
}

/** A request without a response, or with a timeout, may have taken effect, so only another error leaves a topic out. */
function eventOf(
  unsafe: readonly UnsafeTopic[],
  resultOf: (topic: string) => { readonly errorCode: number } | null | undefined,
) {
  const topics = unsafe.filter(({ topic }) =>
    ["NONE", "REQUEST_TIMED_OUT"].includes(errorName(resultOf(topic)?.errorCode ?? 0)),
  );
  return topics.length === 0 ? null : ({ kind: "unsafe-topics", topics } as const);
}
