import { APIS } from "../../protocol/apis.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { AlterClientQuotasRequest } from "../../protocol/messages/49-alter-client-quotas.ts";
import { type MetadataImage, type QuotaEntity, quotaEntityKey } from "../metadata/image.ts";
import { command } from "./commands.ts";
import {
  apiError,
  errorFields,
  MAX_RECORDS_PER_REQUEST,
  metadataRecord,
} from "./core/controller.ts";

type Alteration = AlterClientQuotasRequest["entries"][number];

/** The entity types that Kafka defines. */
export const QUOTA_ENTITY_TYPES: ReadonlySet<string> = new Set(["user", "client-id", "ip"]);

const ENFORCED_KEYS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage"];

/** The AlterClientQuotas command. Each entity gets all of its changes or none. */
export const ALTER_CLIENT_QUOTAS = command(APIS.alterClientQuotas, {
  requires: "AlterConfigs",
  decide:
    ({ entries, validateOnly }) =>
    (image) => {
      const byEntity = Map.groupBy(entries, ({ entity }) => quotaEntityKey(entity));
      const records: Buffer[] = [];
      const results = entries.map((alteration) => {
        const { entity } = alteration;
        const isDuplicate = byEntity.get(quotaEntityKey(entity))?.length !== 1;
        const problem = isDuplicate
          ? "Ignoring duplicate entity"
          : (validateEntity(entity) ?? validateOps(alteration));
        if (problem !== null)
          return { entity, ...errorFields(apiError("INVALID_REQUEST", problem)) };
        records.push(...changeRecords(image, alteration));
        return { entity, ...errorFields() };
      });
      if (records.length > MAX_RECORDS_PER_REQUEST) {
        throw new KafkaError(
          "POLICY_VIOLATION",
          "Unable to perform excessively large batch operation.",
        );
      }
      return {
        records: validateOnly ? [] : records,
        response: { throttleTimeMs: 0, entries: results },
      };
    },
  errorResponse: ({ entries }, response, error) => ({
    throttleTimeMs: 0,
    entries: entries.map(({ entity }, index) => {
      const own = response?.entries[index];
      return own === undefined || own.errorCode === 0 ? { entity, ...errorFields(error) } : own;
    }),
  }),
});

function changeRecords(image: MetadataImage, { entity, ops }: Alteration): Buffer[] {
  const values = image.clientQuotas.get(quotaEntityKey(entity))?.values;
  return ops
    .filter(({ key, value, remove }) => values?.get(key) !== (remove ? undefined : value))
    .map((op) => metadataRecord("clientQuota", { entity, ...op }));
}

function validateEntity(entity: QuotaEntity): string | null {
  if (entity.length === 0) return "Invalid empty client quota entity";
  const types = new Set<string>();
  for (const { entityType: type, entityName: name } of entity) {
    if (!QUOTA_ENTITY_TYPES.has(type)) return `Unhandled client quota entity type: ${type}`;
    if (types.has(type)) return `Invalid client quota entity, duplicate entity entry ${type}`;
    if (name === "") return `Empty ${type} not supported`;
    types.add(type);
  }
  return types.has("ip")
    ? "Quotas for IP addresses are not supported. Set max.connection.creation.rate or max.connections.per.ip instead."
    : null;
}

function validateOps({ ops }: Alteration): string | null {
  const keys = new Set<string>();
  for (const { key, value, remove } of ops) {
    if (keys.has(key)) return `Duplicate quota key ${key}`;
    keys.add(key);
    const problem = remove ? null : validateQuota(key, value);
    if (problem !== null) return problem;
  }
  return null;
}

function validateQuota(key: string, value: number): string | null {
  if (key === "controller_mutation_rate") {
    return `Quota ${key} is not supported. The supported quotas are ${ENFORCED_KEYS.join(", ")}.`;
  }
  if (!ENFORCED_KEYS.includes(key)) return `Invalid configuration key ${key}`;
  if (value <= 0) return `Quota ${key} must be greater than 0`;
  if (!Number.isFinite(value)) return `Quota ${key} must be a finite number`;
  if (key === "request_percentage") return null;
  if (value > 2 ** 63) return `Proposed value for ${key} is too large for a LONG.`;
  return Number.isInteger(value) ? null : `${key} cannot be a fractional value.`;
}
