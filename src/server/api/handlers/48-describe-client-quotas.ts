import { APIS } from "../../../protocol/apis.ts";
import type { DescribeClientQuotasRequest } from "../../../protocol/messages/48-describe-client-quotas.ts";
import { QUOTA_ENTITY_TYPES } from "../../controller/client-quotas.ts";
import { type ApiError, apiError, errorFields } from "../../controller/core/controller.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import type { QuotaEntity } from "../../metadata/image.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

// DescribeClientQuotas, versions 0-1 (KIP-546): lists the entities that match every component of a
// filter. A strict filter excludes entities that have further parts. v1 has the flexible encoding.

type Component = DescribeClientQuotasRequest["components"][number];

/** The entities that a filter component matches, indexed by its match type: one name, the default, or either. */
const MATCH_TYPES = ["EXACT", "DEFAULT", "SPECIFIED"] as const;

export function describeClientQuotasHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "image">;
}): TypedApiHandler<
  typeof APIS.describeClientQuotas.request,
  typeof APIS.describeClientQuotas.response
> {
  return handlerFor(APIS.describeClientQuotas, { cluster: "DescribeConfigs" }, (filter) => {
    const error = validateFilter(filter.components);
    if (error !== null) return { throttleTimeMs: 0, entries: null, ...errorFields(error) };
    const entries = [...metadata.image.clientQuotas.values()]
      .filter(({ entity }) => matches(entity, filter))
      .map(({ entity, values }) => ({
        entity,
        values: Array.from(values, ([key, value]) => ({ key, value })),
      }));
    return { throttleTimeMs: 0, entries, ...errorFields() };
  });
}

function matches(
  entity: QuotaEntity,
  { components, strict }: DescribeClientQuotasRequest,
): boolean {
  if (strict && entity.length !== components.length) return false;
  return components.every(({ entityType, matchType, match }) => {
    const name = entity.find((part) => part.entityType === entityType)?.entityName;
    return MATCH_TYPES[matchType] === "SPECIFIED" ? name !== undefined : name === match;
  });
}

function validateFilter(components: readonly Component[]): ApiError | null {
  const types = new Set<string>();
  for (const component of components) {
    const type = component.entityType;
    if (types.has(type))
      return invalid(`Entity type ${type} cannot appear more than once in the filter.`);
    types.add(type);
    const error = validateComponent(component);
    if (error !== null) return error;
  }
  if (!types.has("ip") || types.size === 1) return null;
  return invalid(
    "Invalid entity filter component combination. IP filter component should not be used with " +
      "user or clientId filter component.",
  );
}

function validateComponent({ entityType, matchType, match }: Component): ApiError | null {
  if (entityType === "") return invalid("Invalid empty entity type.");
  if (!QUOTA_ENTITY_TYPES.has(entityType)) {
    return apiError("UNSUPPORTED_VERSION", `Unsupported entity type ${entityType}`);
  }
  const name = MATCH_TYPES[matchType];
  if (name === undefined) return invalid(`Unknown match type ${matchType}`);
  if ((name === "EXACT") === (match !== null)) return null;
  const mistake = match === null ? "set match string to null" : "also specified a match string";
  return invalid(`Request specified MATCH_TYPE_${name}, but ${mistake}.`);
}

function invalid(message: string): ApiError {
  return apiError("INVALID_REQUEST", message);
}
