import type { RateLimitedLogger } from "../../../base/rate-limited-logger.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import { GROUP_RESOURCE, type MetadataImage, TOPIC_RESOURCE } from "../../metadata/image.ts";
import { CLUSTER_NAME, type Operation, OPERATIONS, type ResourceType } from "./binding.ts";
import { AclRules, type AclSubject } from "./rules.ts";

/** The arguments that identify a resource: its type and, except for the cluster, its name. */
type Resource<Type = ResourceType> = [type: "Cluster"] | [type: Type, name: string];

/** The rights of one client. Every call reads the current ACLs, so it is safe to keep while a request waits. */
export interface Access {
  /** The client as the ACLs see it, or null if nothing restricts it. */
  readonly subject: AclSubject | null;
  /** Whether the client may perform an operation that it has requested. Logs a denial. */
  authorize(operation: Operation, ...resource: Resource): boolean;
  /** Like `authorize`, but silent: for filtering a listing, or if another right would also do. */
  allows(operation: Operation, ...resource: Resource): boolean;
  /** Whether the client may perform the operation on at least one resource of a type. */
  allowsSome(operation: Operation, type: ResourceType): boolean;
  /** Returns the bit set for an authorized-operations field of a response (KIP-430). */
  authorizedOperations(...resource: Resource<ReportedType>): number;
}

/** The access of a super user, of the broker itself, and of every client if there is no authorizer. */
export const UNRESTRICTED: Access = {
  subject: null,
  authorize: () => true,
  allows: () => true,
  allowsSome: () => true,
  authorizedOperations: (...[type]) => bitSetOf(REPORTED_OPERATIONS[type]),
};

/** Kafka's value for an authorized-operations field that the client did not request. */
export const AUTHORIZED_OPERATIONS_OMITTED = -(2 ** 31);

const REPORTED_OPERATIONS = {
  Topic: [
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "DescribeConfigs",
    "AlterConfigs",
  ],
  Group: ["Read", "Delete", "Describe", "DescribeConfigs", "AlterConfigs"],
  Cluster: [
    "Create",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
  ],
} as const;

type ReportedType = keyof typeof REPORTED_OPERATIONS;

/** Max characters of a resource name in the log. The client chooses the name, and its length. */
const MAX_LOGGED_NAME_LENGTH = 256;

/** Images share their `acls` until an ACL changes, so the index is rebuilt only then. */
const rulesByAcls = new WeakMap<MetadataImage["acls"], AclRules>();

export interface AclAccessDependencies {
  readonly acls: () => MetadataImage["acls"];
  readonly denialLogger: Pick<RateLimitedLogger, "warn">;
}

/** The access of a client to which the ACLs apply. */
export class AclAccess implements Access {
  readonly subject: AclSubject;
  readonly #dependencies: AclAccessDependencies;

  constructor(dependencies: AclAccessDependencies, subject: AclSubject) {
    this.#dependencies = dependencies;
    this.subject = subject;
  }

  authorize(operation: Operation, resourceType: ResourceType, name = CLUSTER_NAME): boolean {
    if (this.allows(operation, resourceType, name)) return true;
    const { principal, host } = this.subject;
    const resourceName = name.slice(0, MAX_LOGGED_NAME_LENGTH);
    this.#dependencies.denialLogger.warn(
      { principal, clientHost: host, operation, resourceType, resourceName },
      `Denied operation ${operation} on ${resourceType} ${JSON.stringify(resourceName)} to ${JSON.stringify(principal)} from host ${host}`,
    );
    return false;
  }

  allows(operation: Operation, type: ResourceType, name = CLUSTER_NAME): boolean {
    return this.#rules().allows(this.subject, operation, type, name);
  }

  allowsSome(operation: Operation, type: ResourceType): boolean {
    return this.#rules().allowsSome(this.subject, operation, type);
  }

  authorizedOperations(type: ReportedType, name = CLUSTER_NAME): number {
    if (type === "Cluster" && !this.allows("Describe", type)) return 0;
    return bitSetOf(REPORTED_OPERATIONS[type].filter((each) => this.allows(each, type, name)));
  }

  #rules(): AclRules {
    const acls = this.#dependencies.acls();
    let rules = rulesByAcls.get(acls);
    if (rules === undefined) {
      rules = new AclRules([...acls.values()]);
      rulesByAcls.set(acls, rules);
    }
    return rules;
  }
}

/** Whether the client may create a topic, explicitly or automatically. */
export function authorizeTopicCreation(access: Access, name: string): boolean {
  return access.allows("Create", "Cluster") || access.authorize("Create", "Topic", name);
}

/**
 * Returns the error for a config resource that the client may not describe or alter, or null if it
 * may. Brokers, loggers and client metrics subscriptions count as the cluster.
 */
export function configDenial(
  access: Access,
  operation: "DescribeConfigs" | "AlterConfigs",
  { resourceType, resourceName }: { readonly resourceType: number; readonly resourceName: string },
): ErrorName | null {
  switch (resourceType) {
    case TOPIC_RESOURCE:
      return access.authorize(operation, "Topic", resourceName)
        ? null
        : "TOPIC_AUTHORIZATION_FAILED";
    case GROUP_RESOURCE:
      return access.authorize(operation, "Group", resourceName)
        ? null
        : "GROUP_AUTHORIZATION_FAILED";
    default:
      return access.authorize(operation, "Cluster") ? null : "CLUSTER_AUTHORIZATION_FAILED";
  }
}

function bitSetOf(operations: readonly Operation[]): number {
  return operations.reduce((bits, operation) => bits | (1 << OPERATIONS[operation]), 0);
}
