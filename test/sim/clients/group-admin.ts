import { randomBelow } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { ConnectionLostError, type SimClient } from "../../../src/sim/clients/client.ts";
import type { ResolvedTopic } from "../../../src/sim/clients/cluster-client.ts";
import {
  commitOnce,
  COORDINATOR_RETRY_ERRORS,
  fetchCommitted,
  findCoordinator,
  type GroupWorld,
  registerOf,
  recordOutcome,
} from "./group-requests.ts";

export interface GroupAdminWorld extends GroupWorld {
  isOver(): boolean;
}

export interface GroupAdminOptions {
  readonly name: string;
  /**
   * The group for which this client commits. It has no members, and other standalone clients share
   * it.
   */
  readonly groupId: string;
  /** A group that this client only reads. It has committed offsets, which never expire. */
  readonly otherGroupId: string;
}

/**
 * A client that uses group APIs without joining a group. It commits random offsets, deletes offsets
 * and the group itself, and fetches, lists and describes groups.
 */
export class SimGroupAdmin {
  readonly #world: GroupAdminWorld;
  readonly #options: GroupAdminOptions;
  #client: SimClient | null = null;
  #serial = 0;

  constructor(world: GroupAdminWorld, options: GroupAdminOptions) {
    this.#world = world;
    this.#options = options;
  }

  /** Runs until the workload ends. */
  async run(): Promise<void> {
    while (!this.#world.isOver()) {
      try {
        await this.#act(await this.#connected());
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      }
      await this.#world.sleep(1 + randomBelow(this.#world.random, 40));
    }
    this.#client?.close();
  }

  /** Commits offsets for the group, retrying until a commit is acknowledged. */
  async commitFirst(groupId: string): Promise<void> {
    for (let error = ""; error !== "NONE";) {
      try {
        const client = await this.#connected();
        error = await this.#commit(client, groupId, this.#someTopic());
      } catch (problem) {
        if (!(problem instanceof ConnectionLostError)) throw problem;
      }
      if (error !== "NONE") await this.#world.sleep(20);
    }
  }

  /** Commits offsets and deletes the first. Resolves with null unless both were acknowledged. */
  async commitAndDelete(client: SimClient): Promise<true | null> {
    const topic = this.#someTopic();
    if ((await this.#commit(client, this.#options.groupId, topic)) !== "NONE") return null;
    return (await this.#deleteOffset(client, topic, 0)) === "NONE" ? true : null;
  }

  async #connected(): Promise<SimClient> {
    if (this.#client?.isOpen === true) return this.#client;
    const client = await this.#world.connect(this.#options.name);
    const { groupId } = this.#options;
    if (await findCoordinator(this.#world, client, groupId)) {
      this.#client = client;
      return client;
    }
    client.close();
    throw new ConnectionLostError("the coordinator is not available yet");
  }

  async #act(client: SimClient): Promise<void> {
    const { random } = this.#world;
    const { groupId, otherGroupId } = this.#options;
    const topic = this.#someTopic();
    const draw = randomBelow(random, 12);
    if (draw < 5) {
      await this.#commit(client, groupId, topic);
    } else if (draw < 9) {
      const isOther = draw === 8;
      const query = { groupId: isOther ? otherGroupId : groupId, topic, mayExpire: !isOther };
      await fetchCommitted(this.#world, client, query);
    } else if (draw < 10) {
      await this.#deleteOffset(client, topic, randomBelow(random, topic.partitionCount));
    } else if (draw < 11) {
      await this.#deleteGroup(client);
    } else {
      await this.#list(client);
    }
  }

  #someTopic(): ResolvedTopic {
    const { topics, random } = this.#world;
    const topic = topics[randomBelow(random, topics.length)];
    if (topic === undefined) throw new Error("The scenario has no topics");
    return topic;
  }

  #commit(client: SimClient, groupId: string, topic: ResolvedTopic): Promise<string> {
    const { random } = this.#world;
    this.#serial += 1;
    const partitions = Array.from({ length: topic.partitionCount }, (_, index) => index);
    const chosen = partitions.filter((index) => index === 0 || randomBelow(random, 2) === 0);
    return commitOnce(this.#world, client, {
      groupId,
      generationId: -1,
      memberId: "",
      groupInstanceId: null,
      topic,
      offsets: new Map(chosen.map((partitionIndex) => [partitionIndex, randomBelow(random, 100)])),
      id: `${this.#options.name}:${this.#serial}`,
    });
  }

  async #deleteOffset(
    client: SimClient,
    topic: ResolvedTopic,
    partitionIndex: number,
  ): Promise<string> {
    const { groups } = this.#world;
    const { groupId } = this.#options;
    const write = groups.startWrite(registerOf(groupId, topic.name, partitionIndex), null);
    const response = await client.request(APIS.offsetDelete, client.version(APIS.offsetDelete, 0), {
      groupId,
      topics: [{ name: topic.name, partitions: [{ partitionIndex }] }],
    });
    const partition = response.topics[0]?.partitions[0];
    const code = response.errorCode === 0 ? (partition?.errorCode ?? 0) : response.errorCode;
    recordOutcome(this.#world, write, errorName(code), `OffsetDelete for ${groupId}`);
    return errorName(code);
  }

  async #deleteGroup(client: SimClient): Promise<void> {
    const { groups, topics, random } = this.#world;
    const { groupId } = this.#options;
    const writes = topics.flatMap(({ name, partitionCount }) =>
      Array.from({ length: partitionCount }, (_, partitionIndex) =>
        groups.startWrite(registerOf(groupId, name, partitionIndex), null),
      ),
    );
    const version = client.version(APIS.deleteGroups, randomBelow(random, 4));
    const response = await client.request(APIS.deleteGroups, version, { groupsNames: [groupId] });
    const error = errorName(response.results[0]?.errorCode ?? 0);
    for (const write of writes) recordOutcome(this.#world, write, error, `DeleteGroups ${groupId}`);
  }

  /**
   * Checks that ListGroups includes the other group, which must exist because it has committed
   * offsets.
   */
  async #list(client: SimClient): Promise<void> {
    const { groups, result, random } = this.#world;
    const { otherGroupId } = this.#options;
    const version = client.version(APIS.listGroups, randomBelow(random, 6));
    const filter = { statesFilter: [], typesFilter: version >= 5 ? ["classic"] : [] };
    const listed = await client.request(APIS.listGroups, version, filter);
    const error = errorName(listed.errorCode);
    if (COORDINATOR_RETRY_ERRORS.has(error)) return;
    const isThere = listed.groups.some(({ groupId }) => groupId === otherGroupId);
    if (error !== "NONE")
      result.report("unexpected-error", `ListGroups failed with the unexpected error ${error}`);
    else if (!isThere && groups.keepsAll) {
      result.report(
        "acked-commit-survives",
        `ListGroups omits ${otherGroupId}, which has committed offsets`,
      );
    }
    await this.#describe(client);
  }

  async #describe(client: SimClient): Promise<void> {
    const { groups, result, random } = this.#world;
    const { otherGroupId } = this.#options;
    const version = client.version(APIS.describeGroups, randomBelow(random, 7));
    const response = await client.request(APIS.describeGroups, version, {
      groups: [otherGroupId],
      includeAuthorizedOperations: false,
    });
    const [group] = response.groups;
    const error = errorName(group?.errorCode ?? 0);
    if (COORDINATOR_RETRY_ERRORS.has(error) || !groups.keepsAll) return;
    const { groupState = "", members = [] } = group ?? {};
    const isRight = groupState !== "Dead" && (groupState === "Empty") === (members.length === 0);
    if (error === "NONE" && isRight) return;
    const text = `${groupState} with ${members.length} members, ${error}`;
    result.report("acked-commit-survives", `DescribeGroups reports ${otherGroupId} as ${text}`);
  }
}
