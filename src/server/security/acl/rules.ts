import {
  type AclBinding,
  coversName,
  type Operation,
  OPERATIONS,
  PATTERN_TYPES,
  patternKey,
  PERMISSION_TYPES,
  RESOURCE_TYPES,
  type ResourceType,
  WILDCARD,
} from "./binding.ts";
import { isInSubnet } from "./subnets.ts";

/** A client to which the ACLs apply, that is, any but a super user. */
export interface AclSubject {
  /** The principal with its type, such as `User:alice`. */
  readonly principal: string;
  /** The client's IP address as Java prints it. */
  readonly host: string;
  /** The `allow.everyone.if.no.acl.found` of the broker that the client is connected to. */
  readonly isAllowedIfNoAclFound: boolean;
}

const { Literal, Prefixed } = PATTERN_TYPES;
const EVERY_USER = "User:*";

/** The other operations whose Allow ACLs also allow an operation. A Deny ACL implies nothing. */
const IMPLIED_BY: Partial<Record<Operation, readonly number[]>> = {
  Describe: [OPERATIONS.Read, OPERATIONS.Write, OPERATIONS.Delete, OPERATIONS.Alter],
  DescribeConfigs: [OPERATIONS.AlterConfigs],
};

/** The resource name that Kafka's `authorizeByResourceType` tries first. ACLs on it affect the result. */
const SAMPLE_NAME = "hardcode";

type ByPrincipal = ReadonlyMap<string, readonly AclBinding[]>;

/**
 * A set of ACLs that decides like Kafka's StandardAuthorizer. It is indexed so that a decision reads
 * only the ACLs of one principal on one resource.
 */
export class AclRules {
  readonly #byPattern = new Map<string, ByPrincipal>();
  readonly #byPrincipal: ByPrincipal;
  /** The distinct lengths of the prefixed patterns. No other prefix of a name can have ACLs. */
  readonly #prefixLengths: readonly number[];

  constructor(acls: readonly AclBinding[]) {
    for (const [key, each] of Map.groupBy(acls, patternKey))
      this.#byPattern.set(key, byPrincipal(each));
    this.#byPrincipal = byPrincipal(acls);
    const prefixed = acls.filter(({ patternType }) => patternType === Prefixed);
    this.#prefixLengths = [...new Set(prefixed.map(({ resourceName }) => resourceName.length))];
  }

  /**
   * Whether an ACL allows the operation and none denies it. The subject's default applies only if the
   * resource has no ACL at all, for any principal or operation.
   */
  allows(subject: AclSubject, operation: Operation, type: ResourceType, name: string): boolean {
    const patterns = this.#patternsCovering(RESOURCE_TYPES[type], name);
    if (patterns.length === 0) return subject.isAllowedIfNoAclFound;
    const acls = patterns.flatMap((pattern) => aclsOf(subject, pattern));
    const direct = acls.filter((acl) => coversOperation(acl, operation));
    if (direct.length > 0) return direct.every(isAllow);
    const implying = IMPLIED_BY[operation] ?? [];
    return acls.some((acl) => isAllow(acl) && implying.includes(acl.operation));
  }

  /**
   * Whether the operation is allowed on at least one resource of a type, existing or not (Kafka's
   * `authorizeByResourceType`, KIP-679).
   */
  allowsSome(subject: AclSubject, operation: Operation, type: ResourceType): boolean {
    if (this.allows(subject, operation, type, SAMPLE_NAME)) return true;
    const acls = aclsOf(subject, this.#byPrincipal).filter(
      (acl) => acl.resourceType === RESOURCE_TYPES[type] && coversOperation(acl, operation),
    );
    const denials = acls.filter((acl) => !isAllow(acl));
    return acls.some(
      (acl) => isAllow(acl) && !denials.some((denial) => coversPattern(denial, acl)),
    );
  }

  #patternsCovering(resourceType: number, name: string): ByPrincipal[] {
    const find = (patternType: number, resourceName: string) =>
      this.#byPattern.get(patternKey({ resourceType, patternType, resourceName }));
    const found = [find(Literal, name)];
    // StandardAuthorizer does not apply the wildcard to a longer name that starts with "*".
    if (!name.startsWith(WILDCARD)) found.push(find(Literal, WILDCARD));
    for (const length of this.#prefixLengths) {
      if (length <= name.length) found.push(find(Prefixed, name.slice(0, length)));
    }
    return found.filter((pattern) => pattern !== undefined);
  }
}

function byPrincipal(acls: readonly AclBinding[]): ByPrincipal {
  return Map.groupBy(acls, ({ principal }) => principal);
}

function aclsOf({ principal, host }: AclSubject, acls: ByPrincipal): AclBinding[] {
  const candidates = [...(acls.get(principal) ?? []), ...(acls.get(EVERY_USER) ?? [])];
  // CreateAcls rejects a subnet, but an older data directory may have one. Kafka enforces it too.
  return candidates.filter(
    (acl) => acl.host === WILDCARD || acl.host === host || isInSubnet(host, acl.host),
  );
}

function isAllow({ permissionType }: AclBinding): boolean {
  return permissionType === PERMISSION_TYPES.Allow;
}

function coversOperation(acl: AclBinding, operation: Operation): boolean {
  return acl.operation === OPERATIONS[operation] || acl.operation === OPERATIONS.All;
}

/** Whether the pattern of `outer` includes every name that the pattern of `inner` includes. */
function coversPattern(outer: AclBinding, inner: AclBinding): boolean {
  if (isWildcard(outer) || isWildcard(inner)) return isWildcard(outer);
  if (outer.patternType === Literal && inner.patternType === Prefixed) return false;
  return coversName(outer, inner.resourceName);
}

function isWildcard({ patternType, resourceName }: AclBinding): boolean {
  return patternType === Literal && resourceName === WILDCARD;
}
