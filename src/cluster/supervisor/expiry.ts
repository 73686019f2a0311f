// Does at once what the coordinators would do when the timeouts of a dead or frozen client have passed.
import type { RequestRecord } from "../../intercept/faults/rules.ts";
import { Pending } from "../../client/wait.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName } from "../../protocol/errors/kafka-error.ts";
import { type Admin, pendingIfFailed } from "./admin.ts";

/**
 * The default of `transaction.timeout.ms`. A producer that announces more, as Flink's does, may mean to
 * commit its open transaction after a restart, so aborting that would lose records.
 */
const MAX_ABORTED_TIMEOUT_MS = 60_000;
/** The timeout for the fencing producer's transactions, of which there are none. */
const FENCING_TIMEOUT_MS = 1_000;

/** The identities that a process has at the coordinators. */
export interface ClientIdentities {
  readonly memberIdsByGroup: ReadonlyMap<string, readonly string[]>;
  readonly transactionalIds: readonly string[];
}

/** Finds the members and transactional ids whose last request came from one of the ports. `requests` are oldest first. */
export function identitiesAt(
  ports: readonly number[],
  requests: readonly Pick<RequestRecord, "api" | "groups" | "transactionalIds" | "sender">[],
): ClientIdentities {
  const members = new Map<string, Set<string>>();
  const transactionalIds = new Set<string>();
  const longLived = new Set<string>();
  for (const { api, groups, transactionalIds: ids, sender } of requests) {
    const isOwn = ports.includes(sender.port);
    const [group] = groups;
    if (group !== undefined && sender.memberId !== undefined)
      members.set(group, withMembership(members.get(group) ?? new Set(), sender.memberId, isOwn));
    // Any client may look up a coordinator or describe a transaction.
    for (const id of /^(InitProducerId|Produce|\w+Txn|TxnOffsetCommit)$/.test(api) ? ids : []) {
      withMembership(transactionalIds, id, isOwn);
      if (api === "InitProducerId")
        withMembership(longLived, id, sender.timeoutMs > MAX_ABORTED_TIMEOUT_MS);
    }
  }
  return {
    memberIdsByGroup: new Map(
      [...members].filter(([, ids]) => ids.size > 0).map(([group, ids]) => [group, [...ids]]),
    ),
    transactionalIds: [...transactionalIds].filter((id) => !longLived.has(id)),
  };
}

/**
 * Removes members with LeaveGroup, as `Admin.removeMembersFromConsumerGroup` does. That works for both
 * group protocols and for static members. A member that has already left is not an error.
 */
export async function removeMembers(
  admin: Admin,
  groupId: string,
  memberIds: readonly string[],
): Promise<void> {
  const members = memberIds.map((memberId) => ({ memberId, groupInstanceId: null, reason: null }));
  await admin.withCoordinator(
    `members to leave group ${groupId}`,
    { group: groupId },
    async ({ send }) => {
      const response = await send(APIS.leaveGroup, 4, { groupId, memberId: "", members });
      const isGone =
        !(response instanceof Pending) && errorName(response.errorCode) === "UNKNOWN_MEMBER_ID";
      return isGone ? null : pendingIfFailed(response);
    },
  );
}

/** Aborts a producer's open transaction, if any, with InitProducerId, as `Admin.fenceProducers` does. */
export async function fenceProducer(admin: Admin, transactionalId: string): Promise<void> {
  const request = { transactionalId, transactionTimeoutMs: FENCING_TIMEOUT_MS };
  await admin.withCoordinator(
    `the transaction of ${transactionalId} to end`,
    { transactionalId },
    async ({ send }) => pendingIfFailed(await send(APIS.initProducerId, 2, request)),
  );
}

function withMembership(set: Set<string>, value: string, isMember: boolean): Set<string> {
  if (isMember) set.add(value);
  else set.delete(value);
  return set;
}
