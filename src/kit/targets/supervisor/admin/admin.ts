import { ignore } from "../../../../base/ignore.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../../intercept/call.ts";
import { type Api, APIS } from "../../../../protocol/apis.ts";
import { MAX_ENTRIES } from "../../../../protocol/codec/limits.ts";
import type { Encodable, Infer, Message } from "../../../../protocol/codec/schema.ts";
import { errorName, KafkaError } from "../../../../protocol/errors/kafka-error.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../../protocol/topic-names.ts";
import type { PartitionLeader } from "../../../../faults/model/fault-target.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import { ClusterError } from "../../../../client/errors.ts";
import { describeCoordinator } from "../../../control/api/coordinator-key.ts";
import type { CoordinatorKey, TopicOptions } from "../../../control/api/types.ts";
import { ClusterClient } from "../../../../client/cluster-client.ts";
import type { SendRequest } from "../../../../client/send-request.ts";
import type { PartitionId, SupervisedNode } from "../../nodes/node.ts";
import { isLive } from "../state/quorum.ts";
import type { Snapshot } from "../state/snapshot.ts";
import { nameOf } from "../../../../client/topic-problems.ts";
import { Blocked, type Deadline, Pending } from "../../../../client/wait.ts";

/** The time limits of one request. A broker that takes longer may be paused, so another is tried. */
const MIN_REQUEST_MS = 1_000;
const MAX_REQUEST_MS = 5_000;
const PREFERRED_ELECTION = 0;

/** The internal topics, each with the FindCoordinator key type that makes a broker create it. */
const COORDINATOR_TOPICS = [
  { topic: GROUP_METADATA_TOPIC, keyType: 0 },
  { topic: TRANSACTION_STATE_TOPIC, keyType: 1 },
];

/** A group coordinator or transaction coordinator. A request is Pending if the node does not respond. */
export interface Coordinator {
  readonly node: SupervisedNode;
  readonly send: <Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ) => Promise<Infer<Res> | Pending>;
}

/** One admin operation, carried out with Kafka requests and retried until its deadline. */
export class Admin {
  /** The operation calls this when a broker has accepted its change. The change stands even if a later wait rejects. */
  readonly onAccepted: () => void;
  readonly #takeSnapshot: () => Promise<Snapshot>;
  readonly #deadline: Deadline;

  constructor(
    takeSnapshot: () => Promise<Snapshot>,
    deadline: Deadline,
    onAccepted: () => void = ignore,
  ) {
    this.onAccepted = onAccepted;
    this.#takeSnapshot = takeSnapshot;
    this.#deadline = deadline;
  }

  /** Creates a topic, and resolves when its partitions have leaders that all brokers know. */
  async createTopic(topic: string, options: TopicOptions): Promise<void> {
    const { config = {} } = options;
    const configs = Object.entries(config).map(([name, value]) => ({ name, value: String(value) }));
    const topics = [{ name: topic, configs, ...placementOf(topic, options) }];
    const goal = `the creation of topic ${topic}`;
    let attemptCount = 0;
    await this.#withBroker(goal, async (broker) => {
      attemptCount += 1;
      const request = { topics, timeoutMs: MAX_REQUEST_MS, validateOnly: false };
      const response = await this.#request(broker, APIS.createTopics, 7, request);
      if (response instanceof Pending) return response;
      const error = errorIn(response.topics[0]);
      if (error === null) return null;
      if (error.retriable) return new Pending(error.message);
      // An earlier attempt that got no response may have created the topic.
      if (error.errorName === "TOPIC_ALREADY_EXISTS" && attemptCount > 1) return null;
      throw createTopicError(topic, error);
    });
    await this.until(goal, (snapshot) => snapshot.checkTopic(topic));
  }

  /**
   * Creates `__consumer_offsets` and `__transaction_state` if they do not exist. Left to the first
   * client, their creation would depend on which brokers the test has killed by then.
   */
  async createInternalTopics(): Promise<void> {
    await Promise.all(
      COORDINATOR_TOPICS.map(async ({ topic, keyType }) => {
        const goal = `the creation of topic ${topic}`;
        await this.#withBroker(goal, async (broker) => {
          const request = { key: SUPERVISOR_CLIENT_ID, keyType, coordinatorKeys: [] };
          return pendingIfFailed(await this.#request(broker, APIS.findCoordinator, 3, request));
        });
        await this.until(goal, (snapshot) => snapshot.checkTopic(topic));
      }),
    );
  }

  /**
   * Moves a partition's leadership to `to`, by default to another running replica. That replica
   * becomes the preferred one, so that automatic leader rebalancing does not undo the move.
   */
  async moveLeader(id: PartitionId, to: SupervisedNode | undefined): Promise<SupervisedNode> {
    const goal = `the leader of ${id.topic}-${id.partition} to move`;
    const targetId = await this.until(goal, (snapshot) => {
      const partition = snapshot.findPartition(id);
      return partition instanceof Pending ? partition : chooseLeader(snapshot, partition, to);
    });
    return this.#withBroker(goal, async (broker, snapshot) => {
      const partition = snapshot.findPartition(id);
      if (partition instanceof Pending) return partition;
      if (!partition.isr.includes(targetId)) {
        return new Pending(`Node ${targetId} is not in the partition's ISR.`);
      }
      if (partition.replicas[0] !== targetId)
        return this.#prefer(broker, [{ ...partition, to: targetId }]);
      return partition.leader === targetId ? snapshot.findLeader(id) : this.#elect(broker, [id]);
    });
  }

  /** Like `moveLeader` for several partitions, but in one election, so that the brokers see a single change. */
  async moveLeaders(leaders: readonly PartitionLeader[]): Promise<void> {
    await this.#withBroker("the leaders to move", async (broker, snapshot) => {
      const moves = leaders.flatMap(({ leader: to, ...id }) => {
        const view = snapshot.findPartition(id);
        return view instanceof Pending || view.leader === to ? [] : { ...view, to };
      });
      const reorders = moves.filter(({ replicas, to }) => replicas[0] !== to);
      if (reorders.length > 0) return this.#prefer(broker, reorders);
      if (moves.length > 0) return this.#elect(broker, moves);
      const found = leaders.map((id) => snapshot.findLeader(id));
      return found.find((each) => each instanceof Pending) ?? null;
    });
  }

  async moveCoordinator(
    key: CoordinatorKey,
    to: SupervisedNode | undefined,
  ): Promise<SupervisedNode> {
    const goal = `the ${describeCoordinator(key)}`;
    const id = await this.until(goal, (snapshot) => snapshot.findCoordinatorPartition(key));
    return this.moveLeader(id, to);
  }

  /** Repeats `attempt` with the current coordinator. */
  withCoordinator<T>(
    goal: string,
    key: CoordinatorKey,
    attempt: (coordinator: Coordinator) => Promise<T | Pending>,
  ): Promise<T> {
    return this.until<T>(goal, (snapshot) => {
      const node = snapshot.findCoordinator(key);
      if (node instanceof Pending) return node;
      return attempt({
        node,
        send: (api, version, body) => this.#request(node, api, version, body),
      });
    });
  }

  /**
   * Sends an idempotent request to a broker until none of its response's outcomes is an error. Rejects
   * with INVALID_STATE if an error is not retriable.
   */
  call<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
    outcomesOf: (response: Infer<Res>) => readonly Outcome[],
  ): Promise<Infer<Res>> {
    return this.#withBroker<Infer<Res>>(`${api.name} to succeed`, async (broker) => {
      const response = await this.#request(broker, api, version, body);
      if (response instanceof Pending) return response;
      const error = errorIn(outcomesOf(response).find(({ errorCode }) => errorCode !== 0));
      if (error === null) return response;
      if (error.retriable) return new Pending(error.message);
      throw new ClusterError("INVALID_STATE", `${api.name} failed: ${error.message}`);
    });
  }

  /** Resolves when the brokers that reach the active controller have all metadata that any node has now. */
  async waitForMetadata(): Promise<void> {
    let offset: number | undefined;
    await this.until("the brokers to apply the latest metadata", (snapshot) => {
      const controller = snapshot.findController();
      return controller instanceof Pending
        ? controller
        : snapshot.checkApplied((offset ??= snapshot.offset));
    });
  }

  /** Repeats `attempt` with a new snapshot. */
  until<T>(
    goal: string,
    attempt: (snapshot: Snapshot) => T | Pending | Promise<T | Pending>,
  ): Promise<T> {
    return this.#deadline.until(goal, async () => attempt(await this.#takeSnapshot()));
  }

  /** Returns a client of one broker, which neither the ledger nor a request fault sees. The caller closes it. */
  connect(broker: SupervisedNode): { client: ClusterClient; send: SendRequest } {
    const timeoutMs = Math.max(
      MIN_REQUEST_MS,
      Math.min(this.#deadline.remainingMs, MAX_REQUEST_MS),
    );
    const { security, ...address } = broker.endpoint;
    const client = new ClusterClient({ clientId: SUPERVISOR_CLIENT_ID, security, timeoutMs });
    return { client, send: client.senderTo(address) };
  }

  /** Makes the replica `to` the first in each partition's replica list. */
  async #prefer(
    broker: SupervisedNode,
    moves: readonly (PartitionView & { readonly to: number })[],
  ): Promise<Pending> {
    const topics = Array.from(
      Map.groupBy(moves, ({ topic }) => topic),
      ([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition, replicas, to }) => ({
          partitionIndex: partition,
          replicas: [to, ...replicas.filter((id) => id !== to)],
        })),
      }),
    );
    const response = await this.#request(broker, APIS.alterPartitionReassignments, 0, {
      timeoutMs: MAX_REQUEST_MS,
      allowReplicationFactorChange: true,
      topics,
    });
    if (response instanceof Pending) return response;
    const failure = errorIn(response) ?? errorIn(response.responses[0]?.partitions[0]);
    return new Pending(failure?.message ?? "The preferred replica has not changed yet.");
  }

  async #elect(broker: SupervisedNode, ids: readonly PartitionId[]): Promise<Pending> {
    const response = await this.#request(broker, APIS.electLeaders, 2, {
      electionType: PREFERRED_ELECTION,
      topicPartitions: Array.from(
        Map.groupBy(ids, ({ topic }) => topic),
        ([topic, ofTopic]) => ({ topic, partitions: ofTopic.map(({ partition }) => partition) }),
      ),
      timeoutMs: MAX_REQUEST_MS,
    });
    if (response instanceof Pending) return response;
    const [result] = response.replicaElectionResults;
    const failure = errorIn(response) ?? errorIn(result?.partitionResult[0]);
    if (failure === null) this.onAccepted();
    return new Pending(failure?.message ?? "The preferred replica has not been elected yet.");
  }

  /** Repeats `attempt` with a broker that reaches the active controller. */
  #withBroker<T>(
    goal: string,
    attempt: (broker: SupervisedNode, snapshot: Snapshot) => Promise<T | Pending>,
  ): Promise<T> {
    return this.until<T>(goal, (snapshot) => {
      const broker = snapshot.findBroker();
      return broker instanceof Pending ? broker : attempt(broker, snapshot);
    });
  }

  /** Sends one request on a new connection. It is Pending if the broker does not respond. */
  async #request<Req extends Message, Res extends Message>(
    broker: SupervisedNode,
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res> | Pending> {
    const { client, send } = this.connect(broker);
    try {
      return await send(api, version, body);
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === "TIMEOUT")) throw error;
      return new Pending(`Node ${broker.id} did not respond. ${error.message}`);
    } finally {
      client.close();
    }
  }
}

/** Returns the id of the replica that is to become the leader. Throws if there can be none. */
function chooseLeader(
  snapshot: Snapshot,
  partition: PartitionView,
  to: SupervisedNode | undefined,
): number | Pending {
  const { replicas, isr } = partition;
  if (to !== undefined && replicas.includes(to.id)) {
    // The controller would elect a dead replica, as long as its session lasts.
    return isLive(to) ? to.id : new Blocked(`${to.describeState()} Start or resume it first.`);
  }
  if (to !== undefined || replicas.length === 1) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${nameOf(partition)} has no replica on ${to === undefined ? "another node" : `node ${to.id}`}; ` +
        `its replicas are ${replicas.join(", ")}`,
    );
  }
  const leader = snapshot.findLeader(partition);
  if (leader instanceof Pending) return leader;
  const candidate = snapshot.connectedBrokers.find(
    ({ id }) => id !== leader.id && isr.includes(id),
  );
  return candidate?.id ?? new Pending("No other replica is running and in the ISR.");
}

interface Outcome {
  readonly errorCode: number;
  readonly errorMessage?: string | null;
}

function errorIn(outcome: Outcome | undefined): KafkaError | null {
  if (outcome === undefined || outcome.errorCode === 0) return null;
  return new KafkaError(errorName(outcome.errorCode), outcome.errorMessage ?? undefined);
}

export function pendingIfFailed(outcome: Outcome | Pending): Pending | null {
  if (outcome instanceof Pending) return outcome;
  const error = errorIn(outcome);
  return error === null ? null : new Pending(error.message);
}

/** CreateTopics takes either the two counts or an assignment. A count of -1 is the brokers' default. */
function placementOf(topic: string, options: TopicOptions) {
  const { partitions, replicationFactor, replicas, config = {} } = options;
  if (replicas === undefined) {
    return {
      numPartitions: partitions ?? -1,
      replicationFactor: replicationFactor ?? -1,
      assignments: [],
    };
  }
  if (replicationFactor !== undefined) {
    const message = "give either replicas or replicationFactor, not both";
    throw createTopicError(topic, new KafkaError("INVALID_REQUEST", message));
  }
  // A broker closes the connection instead of responding, so the request would be repeated until the deadline.
  const entryCount = 1 + Object.keys(config).length + (partitions ?? 1) * (1 + replicas.length);
  if (entryCount > MAX_ENTRIES) {
    const message = `its partitions, replicas and configs exceed the limit of ${MAX_ENTRIES} entries in a request`;
    throw createTopicError(topic, new KafkaError("POLICY_VIOLATION", message));
  }
  const assignments = Array.from({ length: partitions ?? 1 }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds: replicas,
  }));
  return { numPartitions: -1, replicationFactor: -1, assignments };
}

function createTopicError(topic: string, { errorName: name, message }: KafkaError): ClusterError {
  const text = `Cannot create topic ${JSON.stringify(topic)}: ${message}`;
  if (name === "TOPIC_ALREADY_EXISTS") return new ClusterError("INVALID_STATE", text);
  return new ClusterError(name === "INVALID_CONFIG" ? name : "INVALID_ARGUMENT", text);
}
