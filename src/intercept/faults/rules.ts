import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { TargetName } from "../../protocol/requests/targets.ts";
import type { RequestAction } from "./action-types.ts";

/** The conditions that select requests. A request matches if it meets all that are given. */
export interface RequestConditions {
  readonly api?: string | undefined;
  readonly clientId?: string | undefined;
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  readonly group?: string | undefined;
  readonly transactionalId?: string | undefined;
}

/** A request fault as a node sees it. actions.ts defines the actions. */
export type RequestRule = { readonly id: number } & RequestConditions &
  (Exclude<RequestAction, ErrorAction> | (ErrorAction & { readonly error: ErrorName }));

type ErrorAction = Extract<RequestAction, { readonly error: string }>;

export type ErrorRule = Extract<RequestRule, { readonly error: ErrorName }>;

/** A request as the request log describes it. */
export interface RequestRecord {
  readonly api: string;
  readonly apiVersion: number;
  readonly clientId: string | null;
  readonly correlationId: number;
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[];
  readonly groups: readonly string[];
  readonly transactionalIds: readonly string[];
  readonly fault: Pick<RequestRule, "id" | "action"> | null;
  readonly sender: Sender;
}

/** The properties of its sender that a request shows. */
export interface Sender {
  /** The client's end of the connection. */
  readonly port: number;
  /** The `acks` of a Produce request, which is -1 for all. Null for any other API. */
  readonly acks: number | null;
  /** Whether it is a Produce request with a producer id. */
  readonly isIdempotent?: boolean | undefined;
  /** The request, session or transaction timeout that the request announces, or 0. For ShareFetch, the duration of a lock. */
  readonly timeoutMs: number;
  /** The rebalance timeout that a member of a group announces. Most clients send their max poll interval. */
  readonly pollIntervalMs?: number | undefined;
  /** The max bytes that a Fetch request asks for from one partition. An incremental one that lists no partition has 0. */
  readonly fetchBytes?: number | undefined;
  /** Whether it is a Fetch request with the isolation level `read_committed`. */
  readonly isReadCommitted?: boolean | undefined;
  /** Whether it is a Fetch request that lists partitions, and asks for offset 0 in each, or a ShareFetch of a group that starts there. */
  readonly isFromStart?: boolean | undefined;
  /** The member id in a request to a group coordinator, if it has one. */
  readonly memberId?: string | undefined;
  /** Whether it is a heartbeat with a negative member epoch, with which a member leaves (KIP-848). */
  readonly isLeaving?: boolean | undefined;
  /** The other APIs whose work a share consumer's request does. */
  readonly roles?: readonly string[] | undefined;
}

/** Whether a request is one of an API, or does that API's work for a share consumer, as ShareFetch does that of Fetch. */
export function actsAs(
  request: { readonly api: string; readonly sender: Pick<Sender, "roles"> },
  api: string,
): boolean {
  return request.api === api || request.sender.roles?.includes(api) === true;
}

/** The services that the program which hosts a broker supplies to enable request faults. */
export interface RequestFaultHost {
  /** The rules that are in force on this node, oldest first. */
  readonly rules: readonly RequestRule[];
  /** The client id whose requests get no faults and are not logged. */
  readonly exemptClientId: string;
  /** The APIs whose requests must pass `hold` first. */
  readonly heldApis: readonly string[];
  /**
   * Resolves when a request may proceed, with the fault that the host has chosen for exactly this request,
   * if any, and the function to call once it has been served. Never rejects.
   */
  hold(
    request: RequestRecord,
  ): Promise<{ readonly rule: RequestRule | null; readonly onServed: () => void }>;
  /**
   * Counts a request against the rules that it matches, and resolves with the one whose fault it
   * gets, if any. The host counts across all nodes. Never rejects.
   */
  claim(rules: readonly RequestRule[]): Promise<RequestRule | null>;
  /** Reports that a claimed fault is in force. It is not called for a fault that ends in `crash`. */
  confirm(rule: RequestRule): void;
  /** Kills the process for a `kill` rule, or freezes it for a `power-off` rule. */
  crash(rule: RequestRule): void;
  /**
   * Adds a request to the request log. Returns the function that adds the errors of its response,
   * which is called before the response is sent.
   */
  log(request: RequestRecord): (errors: readonly ErrorName[]) => void;
}

/** Whether a target meets the conditions on topic, partition, group and transactional id. */
export function matchesTarget(conditions: RequestConditions, target: Partial<TargetName>): boolean {
  return (
    (conditions.topic === undefined || conditions.topic === target.topic) &&
    (conditions.partition === undefined || conditions.partition === target.partition) &&
    (conditions.group === undefined || conditions.group === target.group) &&
    (conditions.transactionalId === undefined ||
      conditions.transactionalId === target.transactionalId)
  );
}
