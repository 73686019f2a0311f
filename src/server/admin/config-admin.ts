import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import { errorCode } from "../../protocol/errors/kafka-error.ts";
import type {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
} from "../../protocol/messages/32-describe-configs.ts";
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
} from "../../protocol/messages/33-alter-configs.ts";
import type { IncrementalAlterConfigsRequest } from "../../protocol/messages/44-incremental-alter-configs.ts";
import { validateBrokerConfigChange } from "./config-broker-changes.ts";
import {
  describeConfigs,
  describedState,
  errorResult,
  resourceLimiter,
} from "./config-describe.ts";
import { specOf } from "../config/keys.ts";
import { ignoredKeysMessage } from "../config/kafka-keys.ts";
import { noEffectReasonOf } from "../config/notices.ts";
import type { LayeredConfig } from "../config/layers.ts";
import { alterLoggers, checkNodeId } from "./config-loggers.ts";
import { describeDurability, durabilityOf } from "../config/durability.ts";
import type { LogLevels } from "../../base/log-levels.ts";
import {
  applyConfigChange,
  type ConfigChange,
  operationOf,
} from "../controller/config-operations.ts";
import { type ApiError, apiError } from "../controller/core/controller.ts";
import { ALTER_CONFIGS, INCREMENTAL_ALTER_CONFIGS } from "../controller/commands.ts";
import {
  BROKER_LOGGER_RESOURCE,
  BROKER_RESOURCE,
  CLIENT_METRICS_RESOURCE,
  configOf,
  GROUP_RESOURCE,
  TOPIC_RESOURCE,
} from "../metadata/image.ts";
import type { MetadataManager } from "../lifecycle/metadata-manager.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import { type Access, configDenial } from "../security/acl/access.ts";
import type { TlsManager } from "../security/tls/manager.ts";
import type { Requester } from "../lifecycle/controller-client.ts";

type Metadata = Pick<MetadataManager, "image" | "execute">;

export interface ConfigAdminDependencies {
  readonly metadata: Metadata;
  /**
   * Returns this broker's config, including the dynamic overrides in the current metadata image.
   */
  readonly layers: () => LayeredConfig;
  readonly topicConfigs: TopicConfigs;
  readonly clock: Pick<Clock, "nowMs" | "afterPoll">;
  /** The process's log levels, or null if clients cannot change them (an embedded broker). */
  readonly logLevels: LogLevels | null;
  /** Absent if no listener uses TLS. */
  readonly tls?: Pick<TlsManager, "validate" | "update"> | null;
  readonly logger: Logger;
}

type IncrementalResource = IncrementalAlterConfigsRequest["resources"][number];
type LegacyResource = AlterConfigsRequest["resources"][number];
type Alteration = AlterConfigsResponse["responses"][number];

/**
 * The result of validating one resource locally: either its response is already known (it was
 * rejected, or it is a logger change, which is local), or it must be forwarded to the controller.
 */
type Prepared =
  | { readonly kind: "local"; readonly error: ApiError | null }
  | { readonly kind: "forward" };

/**
 * Timeout for the controller's response. The request carries none; Kafka's forwarding uses the same
 * value.
 */
const TIMEOUT_MS = 60_000;

const PERSISTENT_RESOURCES: ReadonlySet<number> = new Set([
  TOPIC_RESOURCE,
  BROKER_RESOURCE,
  CLIENT_METRICS_RESOURCE,
  GROUP_RESOURCE,
]);

/**
 * Implements DescribeConfigs, AlterConfigs and IncrementalAlterConfigs.
 *
 * This broker validates its own config and changes its own log levels. Everything else is validated
 * and committed by the active controller. An alter request completes once the change has been
 * applied on this node.
 */
export class ConfigAdmin {
  readonly #dependencies: ConfigAdminDependencies;
  readonly #nodeId: number;

  constructor(dependencies: ConfigAdminDependencies) {
    this.#dependencies = dependencies;
    this.#nodeId = dependencies.layers().config["node.id"];
  }

  /**
   * Describes each requested resource from a single metadata image. Errors are per resource; the
   * promise never rejects.
   */
  async describe(
    request: DescribeConfigsRequest,
    access: Access,
  ): Promise<DescribeConfigsResponse["results"]> {
    const { metadata, topicConfigs, logLevels, clock, layers } = this.#dependencies;
    const { image } = metadata;
    const state = describedState({
      image,
      logLevels,
      nodeId: this.#nodeId,
      layers: layers(),
      topicConfigs: topicConfigs.forImage(image),
    });
    const checkLimits = resourceLimiter(request.resources);
    const results = [];
    const slice = new TimeSlice(clock);
    for (const [index, resource] of request.resources.entries()) {
      const denial = configDenial(access, "DescribeConfigs", resource);
      if (denial !== null) results.push(errorResult(resource, apiError(denial)));
      else results.push(checkLimits(resource, index) ?? describeConfigs(state, resource, request));
      if (slice.isOver) await slice.next();
    }
    return results;
  }

  /** Handles IncrementalAlterConfigs. Returns one result per resource, in request order. */
  alterIncrementally(
    request: IncrementalAlterConfigsRequest,
    requester: Requester,
  ): Promise<Alteration[]> {
    const { validateOnly } = request;
    return this.#alter(request, requester.access, {
      prepare: (resource) => this.#prepareIncremental(resource, validateOnly),
      commit: (metadata, resources) =>
        metadata.execute(
          INCREMENTAL_ALTER_CONFIGS,
          { ...request, resources },
          TIMEOUT_MS,
          requester,
        ),
    });
  }

  /**
   * Handles the legacy AlterConfigs, which replaces all of a resource's overrides: keys that are
   * not listed are removed.
   */
  replace(request: AlterConfigsRequest, requester: Requester): Promise<Alteration[]> {
    return this.#alter(request, requester.access, {
      prepare: (resource) => this.#prepareLegacy(resource),
      commit: (metadata, resources) =>
        metadata.execute(ALTER_CONFIGS, { ...request, resources }, TIMEOUT_MS, requester),
    });
  }

  async #alter<R extends LegacyResource | IncrementalResource>(
    { resources, validateOnly }: { readonly resources: R[]; readonly validateOnly: boolean },
    access: Access,
    {
      prepare,
      commit,
    }: {
      readonly prepare: (resource: R) => Prepared;
      readonly commit: (metadata: Metadata, forwarded: R[]) => Promise<AlterConfigsResponse>;
    },
  ): Promise<Alteration[]> {
    const duplicates = duplicateResources(resources);
    const prepared = resources.map((resource): Prepared => {
      if (duplicates.has(keyOf(resource))) {
        return rejected("Each resource must appear at most once.");
      }
      return (
        checkDuplicateKeys(resource) ?? checkLocalAccess(resource, access) ?? prepare(resource)
      );
    });
    const forwarded = resources.filter((_resource, index) => prepared[index]?.kind === "forward");
    const committed = forwarded.length === 0 ? [] : await this.#commit(forwarded, commit);
    if (!validateOnly) {
      const altered = forwarded.filter((_resource, index) => committed[index]?.errorCode === 0);
      this.#logChanges(altered);
      this.#reloadTlsStores(altered);
    }
    const results = committed.values();
    return resources.map(({ resourceType, resourceName }, index) => {
      const item = prepared[index];
      if (item?.kind !== "local")
        return must(
          results.next().value,
          "the controller must return one result per forwarded resource",
        );
      return {
        resourceType,
        resourceName,
        errorCode: errorCode(item.error?.name ?? "NONE"),
        errorMessage: item.error?.message ?? null,
      };
    });
  }

  async #commit<R>(
    resources: R[],
    commit: (metadata: Metadata, resources: R[]) => Promise<AlterConfigsResponse>,
  ): Promise<readonly Alteration[]> {
    const { metadata, layers, logger } = this.#dependencies;
    const before = describeDurability(durabilityOf(layers().values));
    const { responses } = await commit(metadata, resources);
    const after = describeDurability(durabilityOf(layers().values));
    if (after !== before) logger.info({}, after);
    return responses;
  }

  #prepareIncremental(resource: IncrementalResource, validateOnly: boolean): Prepared {
    const { resourceType, configs } = resource;
    const missing = configs.filter(
      ({ configOperation, value }) => value === null && operationOf(configOperation) !== "DELETE",
    );
    if (missing.length > 0) return nullValues(missing);
    if (resourceType === BROKER_LOGGER_RESOURCE) {
      const { logLevels, logger } = this.#dependencies;
      const options = { nodeId: this.#nodeId, validateOnly };
      const error = alterLoggers(logLevels, resource, options);
      if (error === null && !validateOnly) {
        logger.warn({ levels: Object.fromEntries(logLevels?.all() ?? []) }, "Log levels changed");
      }
      return { kind: "local", error };
    }
    const operations = [];
    for (const { name, configOperation, value } of configs) {
      const operation = operationOf(configOperation);
      if (operation === null) return rejected(`Unknown operations type ${configOperation}`);
      operations.push({ name, operation, value: value ?? "" });
    }
    return this.#validateForForwarding(resource, { kind: "incremental", operations });
  }

  #prepareLegacy(resource: LegacyResource): Prepared {
    const missing = resource.configs.filter(({ value }) => value === null);
    if (missing.length > 0) return nullValues(missing);
    const values = new Map(resource.configs.map(({ name, value }) => [name, value ?? ""]));
    return this.#validateForForwarding(resource, { kind: "replace", values });
  }

  /**
   * Decides whether a change is forwarded to the controller. As in Kafka, the broker validates
   * broker configs itself first.
   */
  #validateForForwarding(
    { resourceType, resourceName, configs }: LegacyResource | IncrementalResource,
    change: ConfigChange,
  ): Prepared {
    if (!PERSISTENT_RESOURCES.has(resourceType)) {
      return rejected(`Unknown resource type ${resourceType}`);
    }
    if (resourceType !== BROKER_RESOURCE) return { kind: "forward" };
    if (resourceName !== "") {
      const problem = checkNodeId(resourceName, this.#nodeId, "broker id, expected");
      if (problem !== null) return rejected(problem);
    }
    const current = configOf(this.#dependencies.metadata.image, resourceType, resourceName);
    const next = applyConfigChange(current, change, brokerListDefault);
    if (next.kind === "rejected") return { kind: "local", error: next.error };
    const isCluster = resourceName === "";
    const problem = validateBrokerConfigChange(
      this.#dependencies.layers(),
      next.configs,
      isCluster,
    );
    if (problem !== null) return rejected(problem);
    const keys = configs.map(({ name }) => name);
    const tlsProblem = isCluster ? null : this.#dependencies.tls?.validate(next.configs, keys);
    return typeof tlsProblem === "string" ? rejected(tlsProblem) : { kind: "forward" };
  }

  /** Reloads stores whose files were replaced in place, which changes nothing in the metadata. */
  #reloadTlsStores(resources: readonly (LegacyResource | IncrementalResource)[]): void {
    const { tls, layers } = this.#dependencies;
    const keys = resources
      .filter(
        ({ resourceType, resourceName }) => resourceType === BROKER_RESOURCE && resourceName !== "",
      )
      .flatMap(({ configs }) => configs.map(({ name }) => name));
    tls?.update(layers().dynamic.broker, keys);
  }

  /**
   * Logs committed changes, and warns about keys that have no effect in Holdfast, because the
   * response has no field for warnings.
   */
  #logChanges(resources: readonly (LegacyResource | IncrementalResource)[]): void {
    const { logger } = this.#dependencies;
    for (const { resourceType, resourceName, configs } of resources) {
      const keys = configs.map(({ name }) => name);
      logger.info({ resourceType, resourceName, keys }, "Config altered by a client");
      if (resourceType !== BROKER_RESOURCE) continue;
      for (const key of keys) {
        const reason = noEffectReasonOf(key, this.#dependencies.layers().config);
        if (reason !== null) logger.warn({}, ignoredKeysMessage([key], reason));
      }
    }
  }
}

/** Returns the default value of a list-typed broker config, or null if the key is not a list. */
export function brokerListDefault(key: string): string | null {
  const spec = specOf(key);
  return spec?.type.kind === "list" ? (spec.defaultText ?? "") : null;
}

function keyOf({ resourceType, resourceName }: LegacyResource | IncrementalResource): string {
  return `${resourceType}:${resourceName}`;
}

function duplicateResources(
  resources: readonly (LegacyResource | IncrementalResource)[],
): ReadonlySet<string> {
  const seen = new Set<string>();
  const duplicates = new Set<string>();
  for (const key of resources.map(keyOf)) (seen.has(key) ? duplicates : seen).add(key);
  return duplicates;
}

function checkDuplicateKeys({ configs }: LegacyResource | IncrementalResource): Prepared | null {
  const names = configs.map(({ name }) => name);
  return new Set(names).size === names.length
    ? null
    : rejected("Error due to duplicate config keys");
}

/**
 * Authorizes the resources that this broker acts on before the controller sees them: it changes its
 * own log levels, and validates broker configs.
 */
function checkLocalAccess(
  resource: LegacyResource | IncrementalResource,
  access: Access,
): Prepared | null {
  const isLocal = [BROKER_RESOURCE, BROKER_LOGGER_RESOURCE].includes(resource.resourceType);
  const denial = isLocal ? configDenial(access, "AlterConfigs", resource) : null;
  return denial === null ? null : { kind: "local", error: apiError(denial) };
}

function nullValues(missing: readonly { readonly name: string }[]): Prepared {
  return rejected(`Null value not supported for : ${missing.map(({ name }) => name).join(", ")}`);
}

function rejected(message: string): Prepared {
  return { kind: "local", error: apiError("INVALID_REQUEST", message) };
}
