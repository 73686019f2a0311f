// Does at once what the coordinators would do when the timeouts of a dead, frozen or slow client have passed.
import type { RequestRecord } from "../../../../intercept/faults/rules.ts";
import { Pending } from "../../../../client/wait.ts";
import { APIS } from "../../../../protocol/apis.ts";
import { errorName } from "../../../../protocol/errors/kafka-error.ts";
import type { DescribeTransactionsResponse } from "../../../../protocol/messages/65-describe-transactions.ts";
import { type Admin, type Coordinator, pendingIfFailed } from "./admin.ts";
import { describeGroup } from "./describe-group.ts";

/**
 * The default of `transaction.timeout.ms`. A producer that announces more, as Flink's does, may mean to
 * commit its open transaction after a restart, so aborting that would lose records.
 */
const MAX_ABORTED_TIMEOUT_MS = 60_000;
/** The timeout for the fencing producer's transactions, of which there are none. */
const FENCING_TIMEOUT_MS = 1_000;

const SOFTWARE = { clientSoftwareName: "holdfast", clientSoftwareVersion: "1" };

type Transaction = DescribeTransactionsResponse["transactionStates"][number];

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
    transactionalIds: [...transactionalIds.difference(longLived)],
  };
}

/** Finds the groups that have had a member, and that a request from one of the ports has named, if only in a lookup. */
export function groupsAt(
  ports: readonly number[],
  requests: readonly Pick<RequestRecord, "groups" | "sender">[],
): string[] {
  const own = requests.filter(({ sender }) => ports.includes(sender.port));
  const named = new Set(own.flatMap(({ groups }) => groups));
  return groupsWithMembers(requests).filter((group) => named.has(group));
}

/** Finds the groups whose members have sent one of the requests. */
export function groupsWithMembers(
  requests: readonly Pick<RequestRecord, "groups" | "sender">[],
): string[] {
  const ofMembers = requests.filter(({ sender }) => sender.memberId !== undefined);
  return [...new Set(ofMembers.flatMap(({ groups }) => groups))];
}

/**
 * Removes members with LeaveGroup, as `Admin.removeMembersFromConsumerGroup` does. That works for both
 * protocols of consumer groups and for static members. A member that has already left is not an error. Resolves with
 * whether any was still a member.
 */
export async function removeMembers(
  admin: Admin,
  groupId: string,
  memberIds: readonly string[],
): Promise<boolean> {
  const members = memberIds.map((memberId) => ({ memberId, groupInstanceId: null, reason: null }));
  return await admin.withCoordinator<boolean>(
    `members to leave group ${groupId}`,
    { group: groupId },
    async (coordinator) => {
      const { send } = coordinator;
      const group = await describeGroup(coordinator, groupId);
      if (group instanceof Pending) return group;
      if (group.kind === "share") return leaveShareGroup(send, groupId, memberIds);
      const response = await send(APIS.leaveGroup, 4, { groupId, memberId: "", members });
      if (response instanceof Pending) return response;
      return (
        pendingIfFailed(response) ??
        response.members.some(({ errorCode }) => errorName(errorCode) === "NONE")
      );
    },
  );
}

/** A share group knows no LeaveGroup, so its members leave with a heartbeat in their names. */
async function leaveShareGroup(
  send: Coordinator["send"],
  groupId: string,
  memberIds: readonly string[],
): Promise<boolean | Pending> {
  let wasMember = false;
  for (const memberId of memberIds) {
    const response = await send(APIS.shareGroupHeartbeat, 1, {
      groupId,
      memberId,
      memberEpoch: -1,
    });
    if (response instanceof Pending) return response;
    wasMember ||= response.errorCode === 0;
  }
  return wasMember;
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

/**
 * Aborts a producer's open transaction as its timeout would, and waits for the markers. Resolves with false
 * if none is open, or if its timeout is too long to pass by accident.
 *
 * With `transaction.version=2`, a timeout bumps the epoch once and remembers the old one, with which the producer
 * can recover by InitProducerId. An EndTxn v5 request in its name does the same, whereas `fenceProducer` would
 * bump the epoch twice, like a new instance. Before that version, a timeout fences the producer for good.
 */
export async function timeOutTransaction(admin: Admin, transactionalId: string): Promise<boolean> {
  const withTransaction = <T>(
    attempt: (
      transaction: Transaction,
      coordinator: Coordinator,
    ) => T | Pending | Promise<T | Pending>,
  ): Promise<T> =>
    admin.withCoordinator<T>(
      `the transaction of ${transactionalId} to time out`,
      { transactionalId },
      async (coordinator) => {
        const transaction = await describeSettledTransaction(coordinator, transactionalId);
        return transaction instanceof Pending ? transaction : attempt(transaction, coordinator);
      },
    );
  const isAborted = await withTransaction<boolean>(async (transaction, { send }) => {
    const { transactionState, transactionTimeoutMs, producerId, producerEpoch } = transaction;
    if (transactionState !== "Ongoing" || transactionTimeoutMs > MAX_ABORTED_TIMEOUT_MS)
      return false;
    const versions = await send(APIS.apiVersions, 3, SOFTWARE);
    if (versions instanceof Pending) return versions;
    const bumpsEpochs = versions.finalizedFeatures.some(
      ({ name, maxVersionLevel }) => name === "transaction.version" && maxVersionLevel >= 2,
    );
    if (!bumpsEpochs) return fenceProducer(admin, transactionalId).then(() => true);
    const abort = { transactionalId, producerId, producerEpoch, committed: false };
    return pendingIfFailed(await send(APIS.endTxn, 5, abort)) ?? true;
  });
  return isAborted && (await withTransaction(() => true));
}

/** Describes a transaction. It is Pending while its markers are being written. */
async function describeSettledTransaction(
  { send }: Coordinator,
  transactionalId: string,
): Promise<Transaction | Pending> {
  const response = await send(APIS.describeTransactions, 0, {
    transactionalIds: [transactionalId],
  });
  if (response instanceof Pending) return response;
  const [transaction] = response.transactionStates;
  if (transaction === undefined || transaction.transactionState.startsWith("Prepare"))
    return new Pending("The transaction has not completed.");
  const isUnknown = errorName(transaction.errorCode) === "TRANSACTIONAL_ID_NOT_FOUND";
  return isUnknown ? transaction : (pendingIfFailed(transaction) ?? transaction);
}

/** Makes the coordinator forget a transactional id, as soon as that has no open transaction. */
export async function expireTransactionalId(admin: Admin, transactionalId: string): Promise<void> {
  await admin.withCoordinator(
    `the transactional id ${transactionalId} to expire`,
    { transactionalId },
    async ({ node, send }) => {
      await node.call("expireTransactionalId", { transactionalId });
      const request = { transactionalIds: [transactionalId] };
      const response = await send(APIS.describeTransactions, 0, request);
      if (response instanceof Pending) return response;
      const { errorCode = -1, transactionState } = response.transactionStates[0] ?? {};
      if (errorName(errorCode) === "TRANSACTIONAL_ID_NOT_FOUND") return null;
      return pendingIfFailed({ errorCode }) ?? new Pending(`Its state is ${transactionState}.`);
    },
  );
}

function withMembership(set: Set<string>, value: string, isMember: boolean): Set<string> {
  if (isMember) set.add(value);
  else set.delete(value);
  return set;
}
