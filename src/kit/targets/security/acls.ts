import {
  ANY,
  type AclBinding,
  type AclFilter,
  CLUSTER_NAME,
  OPERATIONS,
  PATTERN_TYPES,
  PERMISSION_TYPES,
  RESOURCE_TYPES,
  WILDCARD,
} from "../../../server/security/acl/binding.ts";
import type { Acl } from "../../control/api/security.ts";

export const ANY_ACL: AclFilter = {
  resourceTypeFilter: ANY,
  resourceNameFilter: null,
  patternTypeFilter: ANY,
  principalFilter: null,
  hostFilter: null,
  operation: ANY,
  permissionType: ANY,
};

/** Expands an ACL of the test kit into Kafka's: one for each operation on each resource. */
export function bindingsOf(acl: Acl): readonly AclBinding[] {
  const { user, operations, cluster = false, prefixed = false, deny = false } = acl;
  const resources = [
    ["Topic", acl.topic],
    ["Group", acl.group],
    ["TransactionalId", acl.transactionalId],
    ["Cluster", cluster ? CLUSTER_NAME : undefined],
  ] as const;
  return resources.flatMap(([type, resourceName]) => {
    if (resourceName === undefined) return [];
    return operations.map((operation) => ({
      resourceType: RESOURCE_TYPES[type],
      resourceName,
      patternType: PATTERN_TYPES[prefixed && type !== "Cluster" ? "Prefixed" : "Literal"],
      principal: `User:${user}`,
      host: WILDCARD,
      operation: OPERATIONS[operation],
      permissionType: PERMISSION_TYPES[deny ? "Deny" : "Allow"],
    }));
  });
}

/** Returns the filter that matches only this ACL. */
export function filterOf(binding: AclBinding): AclFilter {
  return {
    resourceTypeFilter: binding.resourceType,
    resourceNameFilter: binding.resourceName,
    patternTypeFilter: binding.patternType,
    principalFilter: binding.principal,
    hostFilter: binding.host,
    operation: binding.operation,
    permissionType: binding.permissionType,
  };
}

/** Returns a text that identifies an ACL, such as "Allow User:shop Write on Topic orders". */
export function textOf(binding: AclBinding): string {
  return [
    nameOf(PERMISSION_TYPES, binding.permissionType),
    binding.principal,
    nameOf(OPERATIONS, binding.operation),
    binding.host === WILDCARD ? "on" : `from ${binding.host} on`,
    ...(binding.patternType === PATTERN_TYPES.Prefixed ? ["prefixed"] : []),
    nameOf(RESOURCE_TYPES, binding.resourceType),
    binding.resourceName,
  ].join(" ");
}

function nameOf(codes: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(codes).find((name) => codes[name] === code) ?? String(code);
}
