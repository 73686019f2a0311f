import type { Api } from "../../protocol/apis.ts";
import type { Encodable, Message } from "../../protocol/codec/schema.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { Access } from "../security/acl/access.ts";
import type { Operation } from "../security/acl/binding.ts";
import { errorResponse } from "../../protocol/requests/error-response.ts";
import { requestLayout, responseLayout, type Struct } from "../../protocol/requests/layout.ts";
import { targetsOf } from "../../protocol/requests/targets.ts";

/** Authorization of an API that every client may use. */
export const PUBLIC = "public";

/**
 * Authorization of an API that the active controller authorizes, because a broker may not have
 * learned of a revocation yet. See `ControllerCommand.requires`.
 */
export const ON_CONTROLLER = "on-controller";

/**
 * The rights that a request needs. `handlerFor` checks the first three in this order, and rejects the
 * whole request without calling the handler.
 */
interface Rights<Request> {
  readonly cluster: Operation;
  readonly transactionalId: Request extends { transactionalId: string } ? Operation : never;
  readonly group: Request extends { groupId: string } ? Operation : never;
  /**
   * Describes what the handler checks itself through `context.access`, usually because each topic or
   * group succeeds or fails on its own. It must do so before it reveals whether the resource exists.
   */
  readonly inHandler: string;
}

type AtLeastOneOf<T> = { [Key in keyof T]: Pick<T, Key> & Partial<T> }[keyof T];

/** The rights that a handler requires. The list has no default and cannot be empty. */
export type Authorization<Request> =
  | typeof PUBLIC
  | typeof ON_CONTROLLER
  | AtLeastOneOf<Rights<Request>>;

type AnyRights = Partial<Rights<{ transactionalId: string; groupId: string }>>;

/** Returns the error for the first declared right that the client lacks, or null if it has them all. */
export function denialOf(
  { cluster, transactionalId, group }: AnyRights,
  request: Struct,
  access: Access,
): ErrorName | null {
  if (cluster && !access.authorize(cluster, "Cluster")) return "CLUSTER_AUTHORIZATION_FAILED";
  if (
    transactionalId &&
    !access.authorize(transactionalId, "TransactionalId", String(request["transactionalId"]))
  ) {
    return "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
  }
  if (group && !access.authorize(group, "Group", String(request["groupId"]))) {
    return "GROUP_AUTHORIZATION_FAILED";
  }
  return null;
}

/** Builds the response to a request that is denied as a whole. */
export function deniedResponse<Res extends Message>(
  api: Api<Message, Res>,
  apiVersion: number,
  request: Struct,
  error: ErrorName,
): Encodable<Res> {
  const targets = targetsOf(request, requestLayout(api.request, apiVersion));
  const layout = responseLayout(api.response, apiVersion);
  // The layout comes from the schema of the response.
  return errorResponse(layout, {
    error,
    apiVersion,
    targets,
    level: "outermost",
  }) as Encodable<Res>;
}
