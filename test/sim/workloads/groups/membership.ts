import { randomBelow } from "../../../../src/base/random.ts";
import type { Message } from "../../../../src/protocol/codec/schema.ts";
import type { GroupHistory } from "../../clients/group-history.ts";
import type { Call, Outcome, RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import type { TransactionWorld } from "../../../../src/sim/clients/transactional-producer.ts";
import type { Coverage } from "./coverage.ts";
import type { GroupLog } from "./group-log.ts";
import type { Owner, Ownership } from "./ownership.ts";
import { type ConsumerGroupPlan, GROUP_ID } from "./plan.ts";

/** The environment of a member. */
export interface MemberWorld extends TransactionWorld {
  readonly plan: ConsumerGroupPlan;
  readonly groups: GroupHistory;
  readonly log: GroupLog;
  readonly ownership: Ownership;
  readonly coverage: Coverage;
  /** The group.protocol that the application is currently deployed with. */
  readonly protocol: () => Owner["protocol"];
  /** Whether members should stop misbehaving, so that the group converges. */
  readonly isCalm: () => boolean;
  readonly isOver: () => boolean;
}

/** The part of a consumer that differs between the two group protocols. */
export interface Membership {
  readonly memberId: string;
  /** The member epoch or the generation. It is positive while the consumer regards itself as a member. */
  readonly epoch: number;
  /** Sends the next heartbeat or rejoins, and updates the owner's partitions. Returns the pause to follow, in ms. */
  poll(): Promise<number>;
  leave(): Promise<void>;
}

export const TO_COORDINATOR = { kind: "group", key: GROUP_ID } as const;

/** Returns true once in `oneIn` calls on average, and never after the faults have ended. */
export function misbehaves({ isCalm, random }: MemberWorld, oneIn: number): boolean {
  return !isCalm() && randomBelow(random, oneIn) === 0;
}

/** Sends a request to the coordinator like `RetryingClient.attempt`, and sometimes loses the response. */
export async function sendToCoordinator<Req extends Message, Res extends Message>(
  world: MemberWorld,
  client: RetryingClient,
  call: Omit<Call<Req, Res>, "to">,
): Promise<Outcome<Res> | null> {
  const outcome = await client.attempt({ to: TO_COORDINATOR, ...call });
  if (outcome === null || !misbehaves(world, 10)) return outcome;
  world.coverage["response lost"] += 1;
  return null;
}
