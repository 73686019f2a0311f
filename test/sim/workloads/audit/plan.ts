import { must } from "../../../../src/base/assert.ts";
import { type Random, randomBelow } from "../../../../src/base/random.ts";
import {
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import {
  failureHandlingOf,
  type Profile,
  PROFILES,
} from "../../../../src/server/config/profiles.ts";
import {
  type ClientTopic,
  DEFAULT_CLIENT_CONFIG,
  pick,
} from "../../../../src/sim/clients/cluster-client.ts";
import type { TransactionalOptions } from "../../../../src/sim/clients/transactional-producer.ts";
import {
  type ClusterPlan,
  DEFAULT_PLAN,
  type PlannedTopic,
} from "../../../../src/sim/cluster/plan.ts";
import type { ConsumerOptions } from "./consumer.ts";
import type { ProducerOptions } from "./producer.ts";
import { type Behavior, BEHAVIORS, INPUT_TOPIC } from "./sink-application.ts";

/** The cluster and the applications of one run of the audit workload. */
export interface AuditPlan extends ClusterPlan {
  /** Whether the cluster and every application are configured safely, so that any finding is false. */
  readonly isSafe: boolean;
  /** Whether an admin client sends DeleteRecords requests. */
  readonly deletesRecords: boolean;
  readonly profile: Profile;
  readonly producers: readonly ProducerOptions[];
  readonly writer: TransactionalOptions;
  readonly consumers: readonly ConsumerOptions[];
  /** Whether the audit waits until an open transaction counts as hanging. */
  readonly waitsForOpenTransactions: boolean;
}

/** The cluster and the application of a seed's trial. Only the application can lose a record. */
export interface TrialPlan extends AuditPlan {
  readonly behavior: Behavior;
}

/** The topic of the producers without transactions. */
export const ORDERS = { name: "orders", partitionCount: 2 };
/** The topic of the transactional producer. */
export const PAYMENTS = { name: "payments", partitionCount: 1 };
export const TRANSACTION_TIMEOUT_MS = 1_000;
export const REQUEST_TIMEOUT_MS = 600;
export const SESSION_TIMEOUT_MS = 2_500;
export const LAG_MAX_MS = 800;
/** No fault hits the controller: the other workloads test the quorum. */
const CONTROLLER_ID = 4;
const SAFE_SEED = 0;

/** Draws a plan. Of every four seeds, one is safe and one has careless clients on a durable cluster. */
export function auditPlanOf(seed: number, random: Random): AuditPlan {
  const isSafe = seed % 4 === 0;
  const mayLose = seed % 2 === 1;
  const profile = pick(random, PROFILES);
  // A coordinator that does not look for expired transactions leaves abandoned ones hanging.
  const abortsExpired = isSafe || randomBelow(random, 5) > 0;
  return {
    ...DEFAULT_PLAN,
    isSafe,
    deletesRecords: seed % 8 === 0,
    mayLose,
    profile,
    nodes: [1, 2, 3, CONTROLLER_ID].map((nodeId) => ({
      nodeId,
      isBroker: nodeId !== CONTROLLER_ID,
      isController: nodeId === CONTROLLER_ID,
    })),
    config: {
      "holdfast.recovery.wait.ms": "500",
      "holdfast.failure.handling": failureHandlingOf(profile),
      "replica.lag.time.max.ms": String(LAG_MAX_MS),
      "broker.session.timeout.ms": String(SESSION_TIMEOUT_MS),
      "broker.heartbeat.interval.ms": "200",
      "group.initial.rebalance.delay.ms": "0",
      "transaction.abort.timed.out.transaction.cleanup.interval.ms": abortsExpired
        ? "500"
        : "3600000",
    },
    topics: topicsOf([ORDERS, PAYMENTS], random, mayLose),
    clients: {
      ...DEFAULT_CLIENT_CONFIG,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      retryBackoffMs: 50,
      readsCommittedMetadata: true,
    },
    producers: ["checkout", "import"].map((name) => producerOf(random, name, isSafe)),
    writer: {
      transactionalId: "payer",
      protocol: pick(random, ["classic", "v2"]),
      timeoutMs: TRANSACTION_TIMEOUT_MS,
      strayOneIn: null,
      fencesStrays: true,
      hasUniqueKeys: true,
    },
    consumers: [
      consumerOf(random, { name: "billing", topic: ORDERS, isMember: true }, isSafe),
      consumerOf(random, { name: "shipping", topic: ORDERS, isMember: true }, isSafe),
      // The audit credits a group without members with all fetches, so it is the topic's only reader.
      consumerOf(
        random,
        { name: "accounting", topic: PAYMENTS, isMember: randomBelow(random, 2) === 0 },
        isSafe,
      ),
    ],
    waitsForOpenTransactions: randomBelow(random, 3) > 0,
    mayFailToStart: false,
    splitOneIn: 20,
    writebackAgeMs: pick(random, [1_000, 30_000]),
    stallOneIn: null,
  };
}

/** Draws the plan of a trial. Consecutive seeds take the behaviors in turn. */
export function trialPlanOf(seed: number, random: Random): TrialPlan {
  const plan = auditPlanOf(SAFE_SEED, random);
  const behavior = must(BEHAVIORS[seed % BEHAVIORS.length], "the index is in range");
  return {
    ...plan,
    behavior,
    deletesRecords: false,
    topics: topicsOf([INPUT_TOPIC], random, false),
  };
}

function topicsOf(own: readonly ClientTopic[], random: Random, mayLose: boolean): PlannedTopic[] {
  const internal = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC];
  const topics = [...own, ...internal.map((name) => ({ name, partitionCount: 1 }))];
  const isUnsafe = (): boolean => mayLose && randomBelow(random, 3) > 0;
  return topics.map((topic) => ({
    ...topic,
    replicationFactor: 3,
    config: {
      "min.insync.replicas": isUnsafe() ? "1" : "2",
      "unclean.leader.election.enable": String(isUnsafe()),
      ...(!isUnsafe() && { "flush.messages": "1" }),
    },
  }));
}

function producerOf(random: Random, name: string, isSafe: boolean): ProducerOptions {
  const common = { name, maxInFlight: pick(random, [1, 5, 5]), retriesWholeRequest: false };
  if (isSafe || randomBelow(random, 5) === 0) {
    const sendsHeartbeats = isSafe && randomBelow(random, 2) === 0;
    return { ...common, acks: -1, isIdempotent: true, retries: Infinity, sendsHeartbeats };
  }
  const acks = pick(random, [0, 1, 1, -1, -1] as const);
  const retries = pick(random, [0, 2, Infinity, Infinity]);
  const retriesWholeRequest = randomBelow(random, 3) === 0;
  return {
    ...common,
    acks,
    isIdempotent: false,
    retries,
    retriesWholeRequest,
    sendsHeartbeats: false,
  };
}

function consumerOf(
  random: Random,
  identity: Pick<ConsumerOptions, "name" | "topic" | "isMember">,
  isSafe: boolean,
): ConsumerOptions {
  const isCareless = (oneIn: number): boolean => !isSafe && randomBelow(random, oneIn) === 0;
  return {
    ...identity,
    isReadCommitted: !isCareless(2),
    autoOffsetReset: isCareless(3) ? "latest" : "earliest",
    commitsBeforeProcessing: isCareless(2),
    commitsAhead: isCareless(4),
    commitsInTransaction: identity.topic === PAYMENTS && randomBelow(random, 3) === 0,
    stopsEarly: randomBelow(random, 3) === 0,
  };
}
