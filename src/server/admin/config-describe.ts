import { type ErrorName, errorCode } from "../../protocol/errors/kafka-error.ts";
import type {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
} from "../../protocol/messages/32-describe-configs.ts";
import { allKeys, specOf } from "../config/keys.ts";
import { isSensitiveKey, withoutListenerPrefix } from "../config/key-support.ts";
import { type LayeredConfig, CONFIG_SOURCES, type Synonym } from "../config/layers.ts";
import type { ConfigKind, ConfigType } from "../config/types.ts";
import type { LogLevels } from "../../base/log-levels.ts";
import { CLIENT_METRICS_CONFIGS } from "../controller/client-metrics.ts";
import { brokerKeyOf, GROUP_CONFIGS } from "../controller/group-configs.ts";
import {
  BROKER_LOGGER_RESOURCE,
  BROKER_RESOURCE,
  CLIENT_METRICS_RESOURCE,
  configOf,
  GROUP_RESOURCE,
  type MetadataImage,
  TOPIC_RESOURCE,
  topicOverrides,
} from "../metadata/image.ts";
import { listedKeys, TOPIC_CONFIGS } from "../config/topic-config-keys.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import { validateTopicName } from "../../protocol/topic-names.ts";

/** The snapshot of state from which one DescribeConfigs request is served. */
export interface DescribedState {
  readonly image: MetadataImage;
  readonly nodeId: number;
  /** This broker's config, consistent with `image`. */
  readonly layers: LayeredConfig;
  /** The config of a topic without overrides, keyed by topic config name. */
  readonly inherited: ReadonlyMap<string, string>;
  readonly logLevels: LogLevels | null;
}

/** Builds the snapshot, resolving the topic defaults once for the whole request. */
export function describedState({
  topicConfigs,
  ...state
}: Omit<DescribedState, "inherited"> & { readonly topicConfigs: TopicConfigs }): DescribedState {
  const entries = topicConfigs.entries(new Map());
  return { ...state, inherited: new Map(entries.map(({ name, value }) => [name, value])) };
}

type Result = DescribeConfigsResponse["results"][number];
type Resource = DescribeConfigsRequest["resources"][number];

/** One config entry, with the fields of all DescribeConfigs response versions. */
export interface ConfigEntry {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
  readonly isReadOnly: boolean;
  readonly isSensitive: boolean;
  readonly synonyms: readonly Synonym[];
  readonly kind: ConfigKind | null;
  readonly doc: string | null;
}

/** Kafka's ConfigSource ids for resources other than brokers. */
const TOPIC_CONFIG = 1;
const BROKER_LOGGER_CONFIG = 6;
const CLIENT_METRICS_CONFIG = 7;
const GROUP_CONFIG = 8;

/**
 * Max non-topic resources per request. Any group or subscription name has a config, whether or not
 * it exists, so nothing else bounds the response.
 */
const MAX_NON_TOPIC_RESOURCES = 1000;

/** Kafka's ConfigType ids. */
const KIND_IDS: Readonly<Record<ConfigKind, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
};

/** Describes one resource. Error codes and messages match Kafka's ConfigHelper. */
export function describeConfigs(
  state: DescribedState,
  resource: Resource,
  options: { readonly includeSynonyms: boolean; readonly includeDocumentation: boolean },
): Result {
  const { resourceType, resourceName, configurationKeys } = resource;
  const lookup = entriesOf(state, resourceType, resourceName);
  if (lookup.kind === "rejected") return errorResult(resource, lookup);
  const wanted = new Set(configurationKeys);
  const isWanted = ({ name }: ConfigEntry): boolean => wanted.size === 0 || wanted.has(name);
  return {
    resourceType,
    resourceName,
    errorCode: 0,
    errorMessage: "",
    configs: lookup.entries.filter(isWanted).map((entry) => ({
      name: entry.name,
      value: entry.value,
      readOnly: entry.isReadOnly,
      configSource: entry.source,
      isSensitive: entry.isSensitive,
      synonyms: options.includeSynonyms ? [...entry.synonyms] : [],
      configType: entry.kind === null ? 0 : KIND_IDS[entry.kind],
      documentation: options.includeDocumentation ? entry.doc : null,
    })),
  };
}

interface Rejection {
  readonly kind: "rejected";
  readonly name: ErrorName;
  readonly message: string;
}

type Found = Rejection | { readonly kind: "found"; readonly entries: readonly ConfigEntry[] };

function found(entries: readonly ConfigEntry[]): Found {
  return { kind: "found", entries };
}

/** Builds the DescribeConfigs result for a resource that failed. */
export function errorResult(
  { resourceType, resourceName }: Resource,
  rejection: Omit<Rejection, "kind">,
): Result {
  return {
    resourceType,
    resourceName,
    errorCode: errorCode(rejection.name),
    errorMessage: rejection.message,
    configs: [],
  };
}

/**
 * Returns a function that gives the error result for a duplicate resource or one over the limit,
 * and null for any other. Call it once per resource, in request order.
 *
 * A result is far larger than the name that requests it. These checks bound the response by the
 * size of the cluster, not by what a client sends.
 */
export function resourceLimiter(
  resources: readonly Resource[],
): (resource: Resource, index: number) => Result | null {
  const first = new Map<string, number>();
  const keyOf = ({ resourceType, resourceName }: Resource): string =>
    `${resourceType}:${resourceName}`;
  let nonTopicCount = 0;
  for (const [index, resource] of resources.entries()) {
    if (!first.has(keyOf(resource))) first.set(keyOf(resource), index);
  }
  return (resource, index) => {
    const isTopic = resource.resourceType === TOPIC_RESOURCE;
    if (!isTopic) nonTopicCount += 1;
    if (!isTopic && nonTopicCount > MAX_NON_TOPIC_RESOURCES) {
      const message = `A request may contain at most ${MAX_NON_TOPIC_RESOURCES} resources other than topics.`;
      return errorResult(resource, invalidRequest(message));
    }
    return first.get(keyOf(resource)) === index
      ? null
      : errorResult(resource, invalidRequest("Each resource must appear at most once."));
  };
}

function entriesOf(state: DescribedState, resourceType: number, name: string): Found {
  switch (resourceType) {
    case TOPIC_RESOURCE:
      return topicEntries(state, name);
    case BROKER_RESOURCE:
      if (name === "") return found(clusterEntries(state.layers));
      return checkBrokerId(state, name, " or empty string,") ?? found(brokerEntries(state.layers));
    case BROKER_LOGGER_RESOURCE:
      if (name === "") return invalidRequest("Broker id must not be empty");
      return checkBrokerId(state, name, "") ?? found(loggerEntries(state.logLevels));
    case CLIENT_METRICS_RESOURCE:
      if (name === "") return invalidRequest("Client metrics subscription name must not be empty");
      return found(clientMetricsEntries(state, name));
    case GROUP_RESOURCE:
      if (name === "") return invalidRequest("Group name must not be empty");
      return found(groupEntries(state, name));
    default:
      return invalidRequest(`Unexpected resource type ${resourceType} for resource ${name}`);
  }
}

function invalidRequest(message: string): Rejection {
  return { kind: "rejected", name: "INVALID_REQUEST", message };
}

/** Rejects a broker resource that names another node: a broker can only describe itself. */
function checkBrokerId({ nodeId }: DescribedState, name: string, or: string): Rejection | null {
  if (!/^[+-]?\d+$/.test(name)) {
    return invalidRequest(`Broker id must be an integer, but it is: ${name}`);
  }
  if (Number(name) === nodeId) return null;
  return invalidRequest(`Unexpected broker id, expected ${nodeId}${or} but received ${name}`);
}

function topicEntries({ image, layers, inherited }: DescribedState, topic: string): Found {
  const problem = validateTopicName(topic);
  if (problem !== null) {
    return { kind: "rejected", name: "INVALID_TOPIC_EXCEPTION", message: problem };
  }
  if (!image.topicsByName.has(topic)) {
    return { kind: "rejected", name: "UNKNOWN_TOPIC_OR_PARTITION", message: "" };
  }
  const overrides = topicOverrides(image, topic);
  const entries = listedKeys(overrides).map((name) => {
    const { type, synonyms, doc } = TOPIC_CONFIGS[name];
    const [first] = synonyms;
    const brokerKey = typeof first === "string" ? first : (first?.[0] ?? null);
    return entry({
      name,
      type,
      doc,
      own: { text: overrides.get(name), source: TOPIC_CONFIG },
      inherited: inherited.get(name) ?? null,
      synonyms: brokerKey === null ? [] : layers.synonyms(brokerKey),
    });
  });
  return found(entries);
}

function groupEntries({ image, layers }: DescribedState, group: string): readonly ConfigEntry[] {
  const overrides = configOf(image, GROUP_RESOURCE, group);
  return Object.entries(GROUP_CONFIGS).flatMap(([name, { type, defaultText, doc }]) => {
    const brokerKey = brokerKeyOf(name);
    const isSet = overrides.has(name) || layers.config.given.has(brokerKey);
    if (specOf(brokerKey)?.isInternal === true && !isSet) return [];
    const synonyms =
      defaultText === undefined
        ? layers.synonyms(brokerKey)
        : [{ name, value: defaultText, source: CONFIG_SOURCES.default }];
    return entry({
      name,
      type,
      doc,
      synonyms,
      own: { text: overrides.get(name), source: GROUP_CONFIG },
      inherited: defaultText ?? layers.formatted(brokerKey),
    });
  });
}

function clientMetricsEntries({ image }: DescribedState, name: string): readonly ConfigEntry[] {
  const overrides = configOf(image, CLIENT_METRICS_RESOURCE, name);
  return Object.entries(CLIENT_METRICS_CONFIGS).map(([key, { type, defaultText, doc }]) =>
    entry({
      name: key,
      type,
      doc,
      synonyms: [],
      inherited: defaultText,
      own: { text: overrides.get(key), source: CLIENT_METRICS_CONFIG },
    }),
  );
}

/**
 * Builds the entry of a topic, group or client metrics config: its override if it has one,
 * otherwise the inherited value.
 */
function entry(about: {
  readonly name: string;
  readonly type: ConfigType<unknown>;
  readonly doc: string;
  readonly own: { readonly text: string | undefined; readonly source: number };
  readonly inherited: string | null;
  readonly synonyms: readonly Synonym[];
}): ConfigEntry {
  const { name, type, own, doc } = about;
  const value = own.text === undefined ? null : type.format(type.parse(name, own.text));
  const synonyms =
    value === null ? about.synonyms : [{ name, value, source: own.source }, ...about.synonyms];
  return {
    name,
    synonyms,
    doc,
    value: value ?? about.inherited,
    source: synonyms[0]?.source ?? CONFIG_SOURCES.default,
    isReadOnly: false,
    isSensitive: false,
    kind: type.kind,
  };
}

function brokerEntries(layers: LayeredConfig): readonly ConfigEntry[] {
  const publicKeys = [...allKeys()].flatMap(([key, { isInternal }]) => (isInternal ? [] : [key]));
  return [...new Set([...publicKeys, ...layers.given.keys()])].map((key) =>
    brokerEntry(key, layers.formatted(key), layers.synonyms(key)),
  );
}

/** Lists the cluster-wide dynamic defaults, with their values exactly as they were set. */
function clusterEntries(layers: LayeredConfig): readonly ConfigEntry[] {
  return [...layers.dynamic.cluster].map(([key, value]) => {
    const clusterSynonyms = layers
      .synonyms(key)
      .filter(({ source }) => source === CONFIG_SOURCES.dynamicDefault);
    return brokerEntry(key, value, clusterSynonyms);
  });
}

function brokerEntry(
  name: string,
  value: string | null,
  synonyms: readonly Synonym[],
): ConfigEntry {
  const spec = specOf(withoutListenerPrefix(name));
  const isSensitive = isSensitiveKey(name);
  return {
    name,
    value: isSensitive ? null : value,
    source: synonyms[0]?.source ?? CONFIG_SOURCES.default,
    isReadOnly: (spec?.updateMode ?? "read-only") === "read-only",
    isSensitive,
    synonyms: isSensitive ? synonyms.map((synonym) => ({ ...synonym, value: null })) : synonyms,
    kind: spec?.type.kind ?? null,
    doc: spec?.doc ?? null,
  };
}

function loggerEntries(logLevels: LogLevels | null): readonly ConfigEntry[] {
  return [...(logLevels?.all() ?? [])].map(([name, value]) => ({
    name,
    value,
    source: BROKER_LOGGER_CONFIG,
    synonyms: [],
    kind: null,
    doc: null,
    isReadOnly: false,
    isSensitive: false,
  }));
}
