import { randomBelow } from "../../../../src/base/random.ts";
import { pick } from "../../../../src/sim/clients/cluster-client.ts";
import { RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import { ClassicMembership } from "./classic-membership.ts";
import { Committer } from "./committer.ts";
import { ConsumerMembership } from "./consumer-membership.ts";
import { type Membership, type MemberWorld, misbehaves } from "./membership.ts";
import type { Owner, Subscription } from "./ownership.ts";
import { MEMBER_TIMEOUT_MS, SUBSCRIBED_TOPICS } from "./plan.ts";

const ALL_TOPICS: Subscription = { topics: SUBSCRIBED_TOPICS.map(({ name }) => name), regex: "" };
const SUBSCRIPTIONS: readonly Subscription[] = [
  ALL_TOPICS,
  { topics: ["orders"], regex: "" },
  { topics: ["events", "orders-retry"], regex: "" },
  { topics: ["orders", "orders-retry", "orders-late"], regex: "orders.*" },
  { topics: ["orders", "orders-late", "events"], regex: "orders(-late)?|ev.+" },
];
const MEMBERSHIPS = { classic: ClassicMembership, consumer: ConsumerMembership };

/**
 * Runs one replica of the consuming application: one consumer process after another, each with the
 * protocol that is deployed when it starts.
 */
export async function runApplication(world: MemberWorld, index: number): Promise<void> {
  const { plan, random, ownership, result, sleep } = world;
  const committer = new Committer(world, `app-${index}`);
  const committing = committer.run();
  for (let serial = 1; !world.isOver(); serial += 1) {
    const protocol = world.protocol();
    const owner: Owner = {
      name: `${protocol}-${index}.${serial}`,
      protocol,
      instanceId: index < plan.staticCount ? `static-${index}` : null,
      subscription: plan.variesSubscriptions ? pick(random, SUBSCRIPTIONS) : ALL_TOPICS,
      partitions: [],
      leaseEndMs: 0,
    };
    const client = new RetryingClient(world, owner.name);
    const membership = new MEMBERSHIPS[protocol](world, client, owner);
    ownership.owners.add(owner);
    await consume(world, owner, membership, committer);
    ownership.owners.delete(owner);
    const crashes = misbehaves(world, 4);
    result.logEvent(`${owner.name} ${crashes ? "crashes" : "closes"}`);
    if (!crashes) await membership.leave();
    await client.close();
    await sleep(randomBelow(random, 500));
  }
  await committing;
}

/** Polls until the process is to exit. At random it stalls or changes its subscription. */
async function consume(
  world: MemberWorld,
  owner: Owner,
  membership: Membership,
  committer: Committer,
): Promise<void> {
  const { plan, random, coverage, sleep } = world;
  do {
    const pauseMs = await membership.poll();
    committer.onPolled(owner, membership);
    await sleep(misbehaves(world, 50) ? randomBelow(random, 2 * MEMBER_TIMEOUT_MS) : pauseMs);
    if (plan.variesSubscriptions && misbehaves(world, 20)) {
      owner.subscription = pick(
        random,
        SUBSCRIPTIONS.filter((each) => each !== owner.subscription),
      );
      coverage["subscription changed"] += 1;
    }
  } while (!world.isOver() && !misbehaves(world, owner.protocol === world.protocol() ? 25 : 4));
}
