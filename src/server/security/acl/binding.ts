import type { DescribeAclsRequest } from "../../../protocol/messages/29-describe-acls.ts";
import type { AclImage } from "../../metadata/image.ts";

/** An ACL: a resource pattern, and who may or may not perform which operation on it from where. */
export type AclBinding = Omit<AclImage, "id">;

/** Selects ACLs to describe or delete. A null text and the code ANY match every value. */
export type AclFilter = DescribeAclsRequest;

/** The wire codes of Kafka's AclOperation, by the names that `kafka-acls` uses. */
export const OPERATIONS = {
  All: 2,
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
  CreateTokens: 13,
  DescribeTokens: 14,
  TwoPhaseCommit: 15,
} as const;

/** The wire codes of Kafka's ResourceType. ACLs on the last two are stored, but no API checks them. */
export const RESOURCE_TYPES = {
  Topic: 2,
  Group: 3,
  Cluster: 4,
  TransactionalId: 5,
  DelegationToken: 6,
  User: 7,
} as const;

export const PATTERN_TYPES = { Literal: 3, Prefixed: 4 } as const;
export const PERMISSION_TYPES = { Deny: 2, Allow: 3 } as const;

/** An operation that a request can perform. `All` appears only in ACLs. */
export type Operation = Exclude<keyof typeof OPERATIONS, "All">;
export type ResourceType = keyof typeof RESOURCE_TYPES;

/** The name of the only resource of type Cluster. */
export const CLUSTER_NAME = "kafka-cluster";
/** The host or literal resource name that matches every host or resource. */
export const WILDCARD = "*";

/** The code that matches every value in a filter. All four enums share it. */
export const ANY = 1;
/** The pattern type with which a filter selects every ACL that applies to its resource name. */
const MATCH = 2;

/** Returns why an ACL cannot be created, or null if it is valid. */
export function validateBinding(acl: AclBinding): string | null {
  const { resourceType, resourceName, patternType, operation, permissionType, principal } = acl;
  if (resourceType === RESOURCE_TYPES.Cluster && resourceName !== CLUSTER_NAME) {
    return `The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`;
  }
  if (resourceName === "") return "Invalid empty resource name";
  if (acl.host === "") return "Host pattern cannot be null or empty";
  if (!principal.includes(":")) return "The principal must include its type, as in User:alice";
  return findInvalidCode({ resourceType, patternType, operation, permissionType }, () => false);
}

/** Returns why a filter is invalid, or null if it is valid. */
export function validateFilter(filter: AclFilter): string | null {
  const { resourceTypeFilter: resourceType, operation, permissionType } = filter;
  const patternType = filter.patternTypeFilter === MATCH ? ANY : filter.patternTypeFilter;
  return findInvalidCode(
    { resourceType, patternType, operation, permissionType },
    (code) => code === ANY,
  );
}

/** Whether a filter selects an ACL. Wildcard principals and hosts are compared as plain text. */
export function matchesFilter(filter: AclFilter, acl: AclBinding): boolean {
  return (
    matches(filter.resourceTypeFilter, acl.resourceType) &&
    matches(filter.principalFilter, acl.principal) &&
    matches(filter.hostFilter, acl.host) &&
    matches(filter.operation, acl.operation) &&
    matches(filter.permissionType, acl.permissionType) &&
    matchesPattern(filter, acl)
  );
}

/** Whether an ACL's resource pattern includes the resource with this name. */
export function coversName({ patternType, resourceName }: AclBinding, name: string): boolean {
  if (patternType === PATTERN_TYPES.Prefixed) return name.startsWith(resourceName);
  return resourceName === name || resourceName === WILDCARD;
}

/** Returns a text that identifies a resource pattern. */
export function patternKey(
  pattern: Pick<AclBinding, "resourceType" | "patternType" | "resourceName">,
): string {
  return `${pattern.resourceType}:${pattern.patternType}:${pattern.resourceName}`;
}

function matchesPattern(
  { patternTypeFilter, resourceNameFilter: name }: AclFilter,
  acl: AclBinding,
): boolean {
  if (patternTypeFilter === MATCH) return name === null || coversName(acl, name);
  return matches(patternTypeFilter, acl.patternType) && matches(name, acl.resourceName);
}

function matches(wanted: string | number | null, value: string | number): boolean {
  return wanted === null || wanted === ANY || wanted === value;
}

const CODED_FIELDS = [
  ["resourceType", RESOURCE_TYPES],
  ["patternType", PATTERN_TYPES],
  ["operation", OPERATIONS],
  ["permissionType", PERMISSION_TYPES],
] as const;

function findInvalidCode(
  codes: Pick<AclBinding, (typeof CODED_FIELDS)[number][0]>,
  isAlsoValid: (code: number) => boolean,
): string | null {
  for (const [field, table] of CODED_FIELDS) {
    const code = codes[field];
    const isValid = Object.values<number>(table).includes(code) || isAlsoValid(code);
    if (!isValid) return `Invalid ${field} ${code}`;
  }
  return null;
}
